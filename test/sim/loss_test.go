package sim_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/memredis"
)

// flushNotice is how soon a holder learns of a flush while nothing else is wrong.
const flushNotice = 100 * time.Millisecond

// flushServer is an operator who clears a cache on a master.
func (s *simulation) flushServer(time.Duration) {
	g := s.groups[s.rnd.IntN(len(s.groups))]
	if g.busy || s.moving != nil || s.ledger != nil { // nothing would be left of what a ledger promises
		return
	}
	h := g.master
	s.log("%s is flushed", h.name)
	s.excuseLoss(h) // a client that gets no announcement reads one of its holds every 2 s
	_, _ = h.server.Do("FLUSHALL")
	for _, name := range s.names { // nobody wakes the waiters
		s.vacancies[name] = &vacancy{wanted: time.Now()}
	}
	s.endedSilently = time.Now()
	s.refill()
}

// excuseLoss is called before a server loses all its data. The holders notice a flush, and the end
// of their connections, so their excuse ends soon after the last fault. That is not so for a red
// lock, whose holder goes on counting a fixed lease.
func (s *simulation) excuseLoss(h *host) {
	before := maps.Clone(s.excused)
	for _, name := range s.names {
		s.excuse(h, name, everybody)
		s.shaken[name] = time.Now()
	}
	if noticed := latest(time.Now(), s.faultsEnd()).Add(noticeWithin); !s.isRed() {
		for thread, until := range s.excused {
			if until.After(noticed) {
				s.excused[thread] = latest(noticed, before[thread])
			}
		}
	}
	s.excusePermits(h, nil)
	s.lastLoss = time.Now()
	for _, key := range h.server.Keys() {
		if strings.HasPrefix(key, config.UnlockLatchPrefix) {
			s.lostTombstones = append(s.lostTombstones, key)
		}
	}
}

// noteUnblocked records the lost tombstones that would have blocked an arriving request.
func (w *world) noteUnblocked(sent time.Time, request []byte) {
	if !sent.Before(w.lastLoss) {
		return
	}
	for _, key := range w.lostTombstones {
		if bytes.Contains(request, []byte(key)) {
			w.unblocked = append(w.unblocked, key)
		}
	}
}

// wasUnblocked reports whether a late request for the lock ran because its tombstone was lost. Such
// a lock stays for its lease, as "Late requests" in docs/guarantees.md says.
func (w *world) wasUnblocked(lock string) bool {
	prefix := config.Prefixed(config.UnlockLatchPrefix, lock) + ":"
	return slices.ContainsFunc(w.unblocked, func(key string) bool { return strings.HasPrefix(key, prefix) })
}

// locksAreLost: a master is flushed, or restarts without its data, while a running client keeps
// trying a lock that has a long fixed lease. Nothing else goes wrong. So a flush excuses a second
// holder for a moment, and a restart excuses none.
func (s *simulation) locksAreLost() {
	servers := s.buildServers(false)
	name := oneOf(s.world, "order:plain", "order:fair", "order:fenced", "order:read-write")
	s.peaceful, s.planned, s.told, s.names = true, false, true, []string{name}
	lossAt, down := 3*time.Second+s.upTo(time.Second), time.Second+s.upTo(3*time.Second)
	s.extendFaults(lossAt + down + 5*time.Second)
	if s.rnd.IntN(2) == 0 {
		s.after(lossAt, func() { s.flushUnder(name) })
	} else {
		s.after(lossAt, func() { s.restartEmpty(s.groupOf(name).master, down) })
	}
	holder := s.cast(1, func(w *worker) { w.tryUntilLost(name, time.Minute) })
	rival := s.cast(1, func(w *worker) {
		time.Sleep(2 * time.Second)
		w.tryUntilLost(name, time.Second)
	})
	holder.servers, rival.servers = servers(holder), servers(rival)
}

func (s *simulation) flushUnder(name string) {
	h := s.groupOf(name).master
	s.log("%s is flushed", h.name)
	for _, one := range s.inside {
		s.excused[one.thread] = time.Now().Add(flushNotice)
	}
	_, _ = h.server.Do("FLUSHALL")
}

// restartEmpty is over before anybody replaces the master, so its replicas copy its empty data.
func (s *simulation) restartEmpty(h *host, down time.Duration) {
	s.stop(h, down)
	s.after(down, func() {
		s.log("%s has restarted without its data", h.name)
		if s.replicated() { // these clients read no run id
			_, _ = h.server.Do("FLUSHALL")
		} else {
			h.server = memredis.New(h.clock)
		}
		h.server.SetStarted(h.clock.Now())
	})
}

// tryUntilLost tries a lock until it is free, and keeps it for a fixed lease or until its loss.
func (w *worker) tryUntilLost(name string, lease time.Duration) {
	l := lock{name: name}.of(w.p)
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		hold, err := l.TryLock(w.p.life, redlatch.WithLease(lease))
		if err != nil {
			continue
		}
		w.set(func() { w.inside = []*section{{w, name, false, hold, thread(hold.Owner().String()), false}} })
		<-hold.Lost()
		w.set(func() { w.inside = nil })
		_ = hold.Unlock(w.p.life) // it reports the loss
		return
	}
	w.p.s.surprise("%s has not got %s", w.name, name)
}
