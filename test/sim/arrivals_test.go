package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
)

const (
	// takenWithin is how long a lock can stay free while calls keep arriving. It counts from the end
	// of the faults, and of the calls that have met them.
	takenWithin = 2 * time.Second
	// longestStay is how long an arriving caller waits at most. It is below noticeWithin, so the calls
	// that have met a fault have ended when mustEnd begins to count.
	longestStay = 1500 * time.Millisecond
	// arrivalSeeds is the distance between two seeds of callsKeepArriving, and firstArrivals the
	// first.
	arrivalSeeds, firstArrivals = 64, 18
)

// arrivals are the calls of callsKeepArriving.
type arrivals struct {
	lock     string
	interval time.Duration // the mean time between two calls of a process
	stay     time.Duration // how long a caller waits
	ways     []giveUp      // how the callers give up
	about    string        // all that in words, for the report of a fault
	busyTill time.Time     // when the first holder releases, or dies
}

// giveUp is a way in which a caller ends its wait.
type giveUp string

const (
	byWaitLimit    giveUp = "WithWait"
	byDeadline     giveUp = "deadline"
	byCancellation giveUp = "cancellation"
)

// callsKeepArriving: one process keeps a lock busy for a while. Meanwhile and afterwards, calls
// keep arriving at one or two other processes, whether or not earlier calls have ended. So their
// queues are long, and each first waiter is about to leave. Half of these schedules have a slow
// route.
func (s *simulation) callsKeepArriving() {
	const ms = time.Millisecond
	a := &arrivals{
		lock: lockNames[s.rnd.IntN(len(lockNames))], interval: 20*ms + s.upTo(40*ms), stay: longestStay - s.upTo(longestStay/2),
		ways: [][]giveUp{{byWaitLimit}, {byDeadline}, {byCancellation}, {byWaitLimit, byDeadline, byCancellation}}[s.rnd.IntN(4)],
	}
	s.arrivals, s.names = a, []string{a.lock}
	servers := s.open(a.lock)
	// Among so many messages, some would always be late, and so the faults would never be over.
	s.onTime = func() bool { return time.Now().After(s.calm) } // only the driver changes calm
	var distance time.Duration
	if s.rnd.IntN(2) == 0 {
		distance, s.planned = 10*ms+s.upTo(50*ms), false
	}
	if len(s.sentinels) > 0 { // from further away, no client finds the master within commandTimeout
		distance = min(distance, 25*ms)
	}
	if a.lock == "order:fair" {
		// Each hold of a fair lock costs up to three round trips, and the manual promises no progress if
		// such a lock gets more calls than it can serve. There can be two processes.
		a.interval = max(a.interval, 2*3*2*distance)
	}
	busy := a.stay + s.upTo(2*time.Second)
	a.busyTill = time.Now().Add(busy)
	a.about = fmt.Sprintf("calls for %s arrive every %v, stay for %v, and give up by %v, %v away", a.lock, a.interval, a.stay, a.ways, 2*distance)
	holder := s.cast(1, func(w *worker) { w.visit(a.lock, byDeadline, noticeWithin, busy) })
	holder.servers = servers(holder)
	for range 1 + s.rnd.IntN(2) {
		p := s.cast(1, (*worker).receiveCalls)
		p.servers, p.distance = servers(p), distance
	}
}

// receiveCalls starts a worker for each call, until the judge has had time to see a stall.
func (w *worker) receiveCalls() {
	s, a := w.p.s, w.p.s.arrivals
	var calls sync.WaitGroup
	defer calls.Wait()
	for i := 0; w.p.life.Err() == nil; i++ {
		if time.Since(latest(a.busyTill, s.faultsEnd().Add(noticeWithin))) > 2*takenWithin {
			return
		}
		w.pause(2 * a.interval)
		caller := &worker{p: w.p, name: fmt.Sprintf("%s, call %d", w.name, i), rnd: rand.New(rand.NewPCG(w.rnd.Uint64(), 4))}
		caller.leads = caller
		w.set(func() { w.p.workers = append(slices.Clone(w.p.workers), caller) })
		calls.Go(func() {
			caller.visit(a.lock, a.ways[caller.rnd.IntN(len(a.ways))], a.stay, time.Millisecond)
			w.set(func() {
				w.p.workers = slices.DeleteFunc(slices.Clone(w.p.workers), func(other *worker) bool { return other == caller })
			})
		})
	}
}

// visit makes one call, and keeps the lock for the time work. Only the wait ends after stay.
func (w *worker) visit(name string, way giveUp, stay, work time.Duration) {
	limit, cancel := context.WithTimeout(w.p.life, stay)
	defer cancel()
	ctx, opts := limit, []redlatch.AcquireOption(nil)
	switch way {
	case byWaitLimit:
		ctx, opts = w.p.life, append(opts, redlatch.WithWait(stay))
	case byCancellation:
		ctx, cancel = context.WithCancel(w.p.life)
		defer cancel()
		defer time.AfterFunc(stay, cancel).Stop()
	case byDeadline:
	}
	w.set(func() { w.calls = name })
	defer w.set(func() { w.calls = "" })
	l := lock{name: name, values: []string{"a", "b"}}.of(w.p)
	var hold *redlatch.Hold
	err := w.call(limit, "arriving call", func() (err error) { hold, err = l.Lock(ctx, opts...); return err })
	if err != nil {
		return
	}
	w.set(func() { w.inside = []*section{{w, name, false, hold, thread(hold.Owner().String()), false}} })
	select {
	case <-time.After(work):
	case <-hold.Lost():
	case <-w.p.life.Done():
	}
	w.set(func() { w.inside = nil })
	w.p.s.result(w, "unlock", hold.Unlock(w.p.life))
}

// checkArrivals demands progress while calls still arrive. Only a caller that gets its hold counts:
// in a stall, Redis keeps granting the lock to callers that have just left.
func (s *simulation) checkArrivals() {
	a := s.arrivals
	if a == nil {
		return
	}
	wanted := slices.ContainsFunc(s.processes, func(p *process) bool {
		return p.worksLocked() && slices.ContainsFunc(p.workers, func(w *worker) bool { return w.calls == a.lock })
	})
	stalls := wanted && !slices.ContainsFunc(s.inside, func(one *section) bool { return one.lock == a.lock })
	s.mustEnd(a.about+"; none has got the free lock", takenWithin, stalls && !s.isKeptByTheDead(a.lock))
}

// isKeptByTheDead says whether a lock is held for, or a fair lock is promised to, an owner that no
// process takes care of any more. docs/guarantees.md says how long others wait behind such owners.
func (s *simulation) isKeptByTheDead(lock string) bool {
	return s.blocked(lock) || slices.ContainsFunc(s.homes(lock), func(h *host) bool { return s.forgotten(h, lock) })
}

// TestSchedulesBreakNoPromise has too few of these schedules to meet each kind and each way.
func TestCallsThatKeepArrivingGetAFreeLock(t *testing.T) {
	for i := range uint64(16) {
		runtime.GC() // these schedules need much memory
		seed := usualSchedules + firstArrivals + i*arrivalSeeds
		if o := runSeed(t, seed, simulate); len(o.faults) > 0 {
			t.Errorf("REDLATCH_SEED=%d REDLATCH_SCHEDULES=1 make simulate shows: %q", seed, o.faults)
		}
	}
}
