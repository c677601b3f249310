package engine

import (
	"cmp"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// leaveFairQueueLater has the resolver take an owner out of the fair queue, if it may be in one,
// and neither holds nor waits.
func (e *Engine) leaveFairQueueLater(o *ownerState, l *Lock) (leaves bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if leaves = o.aliveFor > 0 && len(o.holds) == 0 && !o.waiters.WaitsLocked(); leaves {
		e.markInDoubtLocked(o, unresolved{lock: l, aliveFor: o.aliveFor}, nil)
	}
	return leaves
}

// awaitLeaving gives a distant server the time to take the owner out of the fair queue. The process
// may be frozen as soon as the call returns, as a serverless function is, and its place would then
// block the lock.
func (a *acquisition) awaitLeaving() {
	// An open attempt, the release of what it may bring, the leaving, and the message to the next
	// waiter. The server may not know the two scripts yet.
	const trips = 6
	limit := session.WithTimeout(a.engine.session.Life, min(trips*a.waiter.RoundTrip(), time.Second))
	defer limit.End()
	_ = a.engine.awaitResolved(limit, a.ownerState) // the resolver goes on
}

// leaveQueues takes owners that neither hold nor wait out of the fair queues. All owners that leave
// one queue share a script, because many can leave at the same time.
func (r *resolver) leaveQueues(all []*resolution) {
	e, leaving := r.engine, make(map[string][]*resolution) // by the lock's key
	var queues []string
	for _, s := range all {
		if s.err == nil {
			s.findQueue()
		}
		if s.queue != nil {
			if leaving[s.lock.Key] == nil {
				queues = append(queues, s.lock.Key)
			}
			leaving[s.lock.Key] = append(leaving[s.lock.Key], s)
		}
	}
	calls, requests := make([]lua.Call[lua.Leaving], len(queues)), make([]uint64, len(queues))
	for i, q := range queues {
		some := leaving[q]
		waiters := make([]lua.Waiter, len(some))
		for j, s := range some {
			waiters[j] = lua.Waiter{Owner: s.queue.Kind.Field(s.owner().String()), Wait: s.aliveThere}
		}
		requests[i] = e.requests.Add(1)
		c := change{engine: e, ownerState: some[0].ownerState, lock: some[0].queue, request: requests[i]}
		calls[i] = c.lock.Kind.Leave(c.target(), waiters)
	}
	for i, result := range session.All(e.session, calls) {
		e.mu.Lock()
		for _, s := range leaving[queues[i]] {
			if s.err = result.Err; s.err == nil {
				s.aliveFor = 0
			} else if !fault.RanNothing(s.err) { // it can still arrive, when the owner waits again
				s.unresolved.Load().list[s.at].request = requests[i]
			}
		}
		e.mu.Unlock()
	}
}

// findQueue finds the fair queue where the owner may still be, though it neither holds nor waits.
// That can also be an owner that has left it by getting the lock: a new master may not know.
// How long it waited is forgotten then, so those behind it are taken for alive for a bit longer.
// If a call of the owner waits, that call leaves the queue when it ends, also if it never asked.
func (s *resolution) findQueue() {
	e := s.lock.Engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(s.holds) > 0 {
		return
	}
	for i, d := range s.list {
		switch {
		case !d.lock.Kind.Queues():
		case s.waiters.WaitsLocked():
			s.aliveFor = cmp.Or(s.aliveFor, d.aliveFor, e.cfg.FairLockWaitTimeout)
		default:
			s.queue, s.at, s.aliveThere = d.lock, i, cmp.Or(s.aliveFor, d.aliveFor, time.Millisecond)
		}
	}
}
