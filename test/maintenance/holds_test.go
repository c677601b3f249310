package maintenance

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// mostMoments bounds the clients that open during one procedure.
const mostMoments = 6

// holds are those that last, and the calls at the worst moments.
type holds struct {
	*load
	keeper *redlatch.Client // has the long holds
	waiter *redlatch.Client // waits for all of them
	rare   *redlatch.Client // calls only at the worst moments

	moments int
	calls   sync.WaitGroup // of the worst moments
	early   []*longHold    // released at the first of them

	mu   sync.Mutex
	late []*longHold // guarded by mu: released after the work
}

// longHold is a hold, a ticket or a closed latch, with somebody who waits for its end.
type longHold struct {
	name     string
	hold     *redlatch.Hold // nil for a ticket and a latch
	release  func() error
	released atomic.Bool
	served   chan struct{} // closed when the waiter has finished
}

// held is false from the release on, or when the holder was told of the loss.
func (l *longHold) held() bool {
	return (l.hold == nil || l.hold.Err() == nil) && !l.released.Load()
}

func (r *run) startHolds(l *load) *holds {
	h := &holds{load: l, keeper: r.mustOpen("keeper"), waiter: r.mustOpen("waiter"), rare: r.mustOpen("rare")}
	r.t.Cleanup(h.calls.Wait)
	require.NoError(r.t, r.probe(h.rare))
	h.early, h.late = h.takeEachKind("early"), h.takeEachKind("late")
	return h
}

func (h *holds) takeEachKind(word string) (all []*longHold) {
	name := func(kind string, slot int) string { return nameIn(word+"-"+kind, slot) }
	keep := func(lock, rival redlatch.Locker) {
		hold, err := lock.Lock(h.ctx)
		require.NoError(h.t, err)
		all = append(all, h.keep(hold, rival))
	}
	plain, fair, shared, permit := name("plain", 0), name("fair", 1), name("read", 2), name("permit", 3)
	_, err := semaphore.NewExpirable(h.keeper, permit).TrySetPermits(h.ctx, 1)
	require.NoError(h.t, err)
	keep(rlock.New(h.keeper, plain), rlock.New(h.waiter, plain))
	keep(fairlock.New(h.keeper, fair), fairlock.New(h.waiter, fair))
	keep(rwlock.New(h.keeper, shared).Read(), rwlock.New(h.waiter, shared).Write())
	keep(semaphore.NewExpirable(h.keeper, permit), semaphore.NewExpirable(h.waiter, permit))

	passed := rlock.New(h.keeper, name("ticket", 4))
	hold, err := passed.Lock(h.ctx)
	require.NoError(h.t, err)
	ticket, err := hold.Detach(h.ctx, time.Hour)
	require.NoError(h.t, err)
	byTicket := &longHold{name: passed.Name(), release: func() error { return passed.Release(h.ctx, ticket) }}
	h.waitForLock(byTicket, rlock.New(h.waiter, passed.Name()), 0)

	latch := countdown.New(h.keeper, name("latch", 0))
	_, err = latch.TrySetCount(h.ctx, 1)
	require.NoError(h.t, err)
	closed := &longHold{name: latch.Name(), release: func() error { return latch.CountDown(h.ctx) }}
	h.waitFor(closed, func() (func(), error) { return func() {}, countdown.New(h.waiter, latch.Name()).Wait(h.ctx) })
	return append(all, byTicket, closed)
}

func (h *holds) keep(hold *redlatch.Hold, rival redlatch.Locker) *longHold {
	l := &longHold{name: rival.Name(), hold: hold, release: func() error {
		if err := hold.Err(); err != nil && h.mayFail < anyHold {
			h.t.Errorf("a long hold was lost: %v", err)
		}
		return hold.Unlock(h.ctx)
	}}
	h.waitForLock(l, rival, hold.Token())
	return l
}

func (h *holds) waitForLock(l *longHold, rival redlatch.Locker, token int64) {
	h.waitFor(l, func() (func(), error) {
		hold, err := rival.Lock(h.ctx)
		if err == nil && token != 0 && hold.Token() <= token {
			h.t.Errorf("%s: the token %d came after %d", l.name, hold.Token(), token)
		}
		return func() { h.unlock(hold) }, err
	})
}

// waitFor starts the waiter, which calls again after an error.
func (h *holds) waitFor(l *longHold, wait func() (leave func(), err error)) {
	l.served = make(chan struct{})
	h.workers.Go(func() {
		defer close(l.served)
		for ; h.ctx.Err() == nil; time.Sleep(rest) {
			if leave, err := wait(); h.ok(anyCall, "a long wait", err) {
				if l.held() {
					h.t.Errorf("%s %s: its waiter got in beside the holder", stamp(time.Now()), l.name)
				}
				leave()
				return
			}
		}
	})
}

// end releases the hold, and expects its waiter.
func (h *holds) end(l *longHold, limit time.Duration) {
	l.released.Store(true)
	began := time.Now()
	h.ok(callsThatLeave, "the end of a long hold", l.release())
	select {
	case <-l.served:
	case <-h.ctx.Done():
	case <-time.After(h.limit(limit)):
		h.t.Errorf("%s was released at %s, and its waiter did not get in within %v", l.name, stamp(began), limit)
	}
}

// worstMoment has a client that was idle and one that opens now take locks, and keep them.
func (h *holds) worstMoment() {
	h.moments++
	if h.moments > mostMoments {
		return
	}
	for _, l := range h.early {
		h.calls.Go(func() { h.end(l, h.outage+grace) })
	}
	h.early = nil
	name, servers, promoted := fmt.Sprint("moment", h.moments), h.servers(), h.promoted
	h.calls.Go(func() { h.countDown(h.rare) })
	h.calls.Go(func() { h.takeAndKeep(h.rare, nameIn(name+"-rare", 0)) })
	h.calls.Go(func() {
		if h.front != "" && promoted != nil { // a client that has only met the old master can't know
			h.ok(noCall, "the address", eventually(patience, func() error { return leadsTo(h.front, promoted) }))
		}
		c, err := h.open(name, config.Config{Servers: servers})
		if err != nil && h.noOpen {
			h.noteFailure(err.Error())
		} else if h.ok(callsThatLeave, "Open", err) {
			h.calls.Go(func() { h.countDown(c) })
			h.takeAndKeep(c, nameIn(name+"-new", 0))
		}
	})
}

func (h *holds) takeAndKeep(c *redlatch.Client, name string) {
	if hold, err := fencedlock.New(c, name).Lock(h.ctx); h.ok(anyCall, "Lock at the worst moment", err) {
		l := h.keep(hold, fencedlock.New(h.waiter, name))
		h.mu.Lock()
		defer h.mu.Unlock()
		h.late = append(h.late, l)
	}
}

// finish wants each hold to be renewed after the work, and then to be passed to its waiter.
func (h *holds) finish() {
	require.True(h.t, within(h.limit(45*time.Second), &h.calls), "a call of a worst moment has not returned")
	var all sync.WaitGroup
	for _, l := range h.late {
		all.Go(func() {
			if l.hold != nil && !h.quick {
				h.awaitRenewal(l)
			}
			h.end(l, grace/2)
		})
	}
	all.Wait()
}

func (h *holds) awaitRenewal(l *longHold) {
	before := l.hold.ValidUntil()
	err := eventually(config.DefaultLockWatchdogTimeout/3+grace, func() error {
		if l.hold.Err() == nil && !l.hold.ValidUntil().After(before) {
			return fmt.Errorf("%s is not renewed any more", l.name)
		}
		return nil
	})
	if err != nil {
		h.t.Error(err)
	}
}
