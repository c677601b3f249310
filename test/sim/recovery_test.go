package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
)

// A story is a schedule about what follows a crash or a restart, or about a busy lock. Random work
// seldom gets there: it has few workers, ends after seconds, and has waits that are over before a
// dead waiter is removed. The seed still decides the numbers and the times.
type story func(s *simulation)

var stories = []story{(*simulation).readersDie, (*simulation).waitersDie, (*simulation).serversRestart}

// storyOf says which story a seed tells. Most tell none.
func storyOf(seed uint64) story {
	if seed%64 == 4 { // it has many more events than the others
		return (*simulation).lockIsBusy
	}
	if seed%256 == 100 {
		return (*simulation).javaIsBetween
	}
	if seed%arrivalSeeds == firstArrivals {
		return (*simulation).callsKeepArriving
	}
	if seed%16 == 6 {
		return (*simulation).setsOverlap
	}
	if seed%4 == 3 {
		return themes[seed/4%uint64(len(themes))]
	}
	if seed%16 == 12 {
		return (*simulation).locksAreLost
	}
	if seed%16 == 10 {
		return (*simulation).writersQueue
	}
	if seed%16 == 14 {
		return (*simulation).handOffsAreForced
	}
	if seed%8 != 0 {
		return nil
	}
	return stories[seed/8%uint64(len(stories))]
}

// cast adds a process with so many workers, who all play one part.
func (s *simulation) cast(workers int, part func(*worker)) *process {
	p := s.addProcess(s.singleServers)
	for i := range workers {
		w := &worker{p: p, name: fmt.Sprintf("worker %d.%d", p.number, i), rnd: rand.New(rand.NewPCG(s.rnd.Uint64(), 2)), part: part}
		w.leads = w
		p.workers = append(p.workers, w)
	}
	return p
}

// stage makes the servers of a story, and names its lock.
func (s *simulation) stage(servers int, lock string) {
	s.peaceful, s.told, s.names = true, true, []string{lock}
	for range servers {
		s.addGroup("redis", 1, s.newClock())
	}
}

func (s *simulation) upTo(most time.Duration) time.Duration {
	return time.Duration(s.rnd.Int64N(int64(most)))
}

// keep has a lock for a while, or until the process dies, and says whether it got it.
func (w *worker) keep(ctx context.Context, l lock, d time.Duration, opts ...redlatch.AcquireOption) bool {
	hold, err := l.Lock(ctx, opts...)
	w.p.s.result(w, "lock", err)
	if err != nil {
		return false
	}
	w.set(func() {
		w.inside = append(w.inside, &section{w, l.name, l.shared, hold, thread(hold.Owner().String()), false})
	})
	select {
	case <-time.After(d):
	case <-w.p.life.Done():
	case <-hold.Lost():
		if w.p.life.Err() == nil {
			w.p.s.surprise("%s has lost %s: %v", w.name, l.name, hold.Err())
		}
	}
	w.set(func() { w.inside = nil })
	w.p.s.result(w, "unlock", hold.Unlock(w.p.life))
	return true
}

// readersDie: processes die with many read holds. Somebody reads now and then, and a writer waits.
func (s *simulation) readersDie() {
	const name = "order:read-write"
	s.stage(1, name)
	for range 1 + s.rnd.IntN(2) {
		p := s.cast(1+s.rnd.IntN(24), func(w *worker) {
			w.keep(w.p.life, lock{name: name, shared: true}.of(w.p), time.Hour)
		})
		s.after(time.Second+s.upTo(watchdogTimeout), func() { s.kill(p) })
	}
	s.cast(1, func(w *worker) {
		for end := time.Now().Add(5 * watchdogTimeout); time.Now().Before(end); w.pause(watchdogTimeout / 2) {
			w.keep(w.p.life, lock{name: name, shared: true}.of(w.p), time.Millisecond)
		}
	})
	s.cast(1, func(w *worker) {
		time.Sleep(time.Second)
		w.pause(2 * watchdogTimeout)
		w.set(func() { w.needs = name })
		w.keep(w.p.life, lock{name: name}.of(w.p), time.Millisecond)
		w.set(func() { w.needs = "" })
	})
}

// askedWithin is the longest time between two requests of callers that come one after the other.
const askedWithin = 2 * time.Second

// waitersDie: processes die while they wait for a fair lock for hours. Those who come after them
// each live for one short call.
func (s *simulation) waitersDie() {
	const name = "order:fair"
	s.stage(1, name)
	s.cast(1, func(w *worker) { w.keep(w.p.life, lock{name: name}.of(w.p), 3*time.Second) })
	for range 1 + s.rnd.IntN(2) {
		p := s.cast(1+s.rnd.IntN(3), func(w *worker) {
			time.Sleep(time.Second)
			w.keep(w.p.life, lock{name: name}.of(w.p), 0, redlatch.WithWait(8*time.Hour))
		})
		s.after(2*time.Second+s.upTo(time.Second/2), func() { s.kill(p) })
	}
	wait := []time.Duration{0, 50 * time.Millisecond, 5 * time.Second}[s.rnd.IntN(3)]
	s.cast(1, func(w *worker) {
		time.Sleep(4 * time.Second)
		w.set(func() { w.needs = name })
		defer w.set(func() { w.needs = "" })
		for end := time.Now().Add(3 * fallbackPoll); time.Now().Before(end) && !w.callOnce(name, wait); {
			w.pause(askedWithin * 9 / 10)
		}
	})
}

// callOnce opens a client for one call, and says whether that got the lock.
func (w *worker) callOnce(name string, wait time.Duration) bool {
	client, err := w.p.open(w.p.servers[0])
	if err != nil {
		w.p.s.surprise("%s can't open a client: %v", w.name, err)
		return false
	}
	defer func() { _ = client.Close() }()
	hold, err := lock{name: name}.member(client).TryLock(w.p.life, redlatch.WithWait(wait))
	w.p.s.result(w, "lock", err)
	return err == nil && hold.Unlock(w.p.life) == nil
}

// healWithin is how long the holder of a red lock can lack a member whose server is well: it
// notices at its next renewal, and waiters can be in its way for a moment.
const healWithin = watchdogTimeout/3 + 3*time.Second

// serversRestart: the servers of a red lock restart without their data, one after the other, while
// others wait for it. The holder has time to heal in between, so nothing excuses a second one.
func (s *simulation) serversRestart() {
	const name = "order:plain"
	s.stage(3, name)
	at := 2 * time.Second
	for _, i := range s.rnd.Perm(len(s.hosts)) {
		h := s.hosts[i]
		s.after(at, func() {
			s.log("%s restarts without its data", h.name)
			s.resetAll(h)
			h.server.Clear()
		})
		at += healWithin + time.Second + s.upTo(time.Second)
	}
	s.cast(1, func(w *worker) { w.keep(w.p.life, lock{name: name}.of(w.p), at) })
	for range 1 + s.rnd.IntN(2) {
		s.cast(1+s.rnd.IntN(2), func(w *worker) {
			time.Sleep(time.Second)
			w.keep(w.p.life, lock{name: name}.of(w.p), time.Millisecond)
		})
	}
}

// checkRecovery looks, a few times a second, whether what a crash or a restart has left mends
// itself in time.
func (s *simulation) checkRecovery() {
	if time.Since(s.looked) < retryDelay {
		return
	}
	s.looked = time.Now()
	s.checkSets()
	// A fault can cost a reader the script that shortens the lock after its release.
	readersGone := time.Second + wakeWithin
	if !s.told {
		readersGone += longestLease
	}
	s.mustEnd("only dead readers keep a writer out", readersGone, s.onlyDeadReaders())
	s.mustEnd("dead waiters keep a free fair lock from others", fallbackPoll*6/5+4*askedWithin, s.onlyDeadWaiters())
	for _, h := range s.hosts {
		s.mustEnd("the holder of a red lock lacks its member on "+h.ip, healWithin, s.lacksMember(h))
	}
}

// mustEnd fails if something is so for too long after the last fault.
func (s *simulation) mustEnd(what string, within time.Duration, is bool) {
	since, was := s.lasting[what]
	switch {
	case !is:
		delete(s.lasting, what)
	case !was:
		s.lasting[what] = time.Now()
	case time.Since(latest(since, s.calm.Add(noticeWithin))) > within:
		s.fail("%s since %v", what, since.Sub(s.began))
		s.lasting[what] = time.Now().Add(time.Hour) // once is enough
	}
}

// isNeeded says whether a live process asks for a lock.
func (s *simulation) isNeeded(lock string) bool {
	return !s.isRed() && slices.ContainsFunc(s.processes, func(p *process) bool {
		return !p.killed && slices.ContainsFunc(p.workers, func(w *worker) bool { return w.waits == lock || w.needs == lock })
	})
}

// onlyDeadReaders says whether the lock is in mode read, and none of its readers has a marker. One
// that reads for a moment does not count: it would hide the others.
func (s *simulation) onlyDeadReaders() bool {
	const lock = "order:read-write"
	if !s.isNeeded(lock) {
		return false
	}
	h := s.homes(lock)[0]
	if mode, _ := h.server.Do("HGET", lock, "mode"); mode != "read" {
		return false
	}
	dead := false
	for _, owner := range s.owners(h, lock) {
		marker := config.Suffixed(lock, owner.(string)+":"+config.ReadTimeoutSuffix) + ":1"
		if there, _ := s.homes(marker)[0].server.Do("EXISTS", marker); there == int64(0) {
			dead = true
		} else if !s.told || s.isKilled(owner.(string)) {
			return false
		}
	}
	return dead
}

// onlyDeadWaiters says whether the fair lock is free, and the process of its next waiter is dead.
func (s *simulation) onlyDeadWaiters() bool {
	const lock = "order:fair"
	if !s.isNeeded(lock) {
		return false
	}
	queue := s.queue(s.homes(fairQueue)[0], fairQueue)
	return len(queue) > 0 && s.isKilled(queue[0].(string)) && len(s.owners(s.homes(lock)[0], lock)) == 0
}

func (s *simulation) isKilled(owner string) bool {
	return slices.ContainsFunc(s.processes, func(p *process) bool {
		return p.killed && slices.ContainsFunc(p.clients, func(c *redlatch.Client) bool { return strings.HasPrefix(owner, c.ID()) })
	})
}

// lacksMember says whether a server does not have the holder of a red lock. Outside of stories,
// holds have fixed leases and end soon.
func (s *simulation) lacksMember(h *host) bool {
	return s.told && s.isRed() && slices.ContainsFunc(s.inside, func(one *section) bool {
		client := one.worker.p.clients[slices.Index(s.hosts, h)].ID()
		return !slices.ContainsFunc(s.owners(h, one.lock), func(owner any) bool { return strings.HasPrefix(owner.(string), client) })
	})
}
