package engine

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/request"
	"github.com/redlatch/redlatch/lua"
)

// fairHeld is a fair lock that this client holds. Each owner hands it to the next one in the queue,
// if that is one of this client, too. So its waiters here, which have their places in the queue,
// need neither ask again nor listen, as long as this goes on. That saves one of three scripts for a
// section, and a subscription for each waiter.
type fairHeld struct {
	holder *holding
	first  int64         // the thread that has waited longest here since it got the lock; 0: none
	over   chan struct{} // closed when the waiters must listen
	timer  *time.Timer   // ends it when one owner has the lock for a shortHold
}

func (e *Engine) holdFairLocked(h *holding) {
	key := h.lock.Key
	held := e.fairHeld[key]
	if held == nil {
		held = &fairHeld{over: make(chan struct{})}
		e.fairHeld[key] = held
		held.timer = time.AfterFunc(shortHold, func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.endFairLocked(key, held)
		})
	} else {
		held.timer.Reset(shortHold)
	}
	held.holder, held.first = h, 0
	delete(e.queueHeads, key)
}

// leaveFairLocked is called when the client forgets an owner. It does nothing if that one has
// handed the lock on, or if it was no fair lock.
func (e *Engine) leaveFairLocked(h *holding) {
	if held := e.fairHeld[h.lock.Key]; held != nil && held.holder == h {
		held.timer.Stop()
		e.endFairLocked(h.lock.Key, held)
	}
}

func (e *Engine) endFairLocked(key string, held *fairHeld) {
	if e.fairHeld[key] == held {
		close(held.over)
		delete(e.fairHeld, key)
	}
}

// elsewhere as Hold.next is a waiter of another client.
const elsewhere = -1

// nextLocked is the thread that is the next in a fair lock's queue. If nobody waited when the lock
// was acquired, it is the one that came first since in this client. Somebody elsewhere can have
// been faster: then the hand-off changes nothing, and the lock is released.
func (e *Engine) nextLocked(hold *Hold) int64 {
	if held := e.fairHeld[hold.lock.Key]; hold.next == 0 && held != nil && held.holder == hold.holding {
		return held.first
	}
	return hold.next
}

// awaitFairHandOff returns true when a hand-off has brought the lock. Otherwise the waiter must
// listen, and then ask: the lock has left this client, an owner has it for long, it is time to ask,
// or something else has woken the waiter, such as a hand-off that failed.
func (a *acquisition) awaitFairHandOff(ask time.Duration) (acquired bool, err error) {
	e := a.engine
	for waited := false; ; waited = true {
		e.mu.Lock()
		held := e.fairHeld[a.lock.Key]
		acquired = a.handedOff != nil
		pause := ask - e.now()
		if held == nil || a.woken || e.Config.HandOffLimit <= 0 {
			pause = 0
		} else {
			held.first = cmp.Or(held.first, a.holding.thread)
		}
		if a.woken && waited {
			notify(a.awake) // the pause has taken the wake-up, which must also end the listening
		}
		a.woken = false
		e.mu.Unlock()
		if acquired || pause <= 0 {
			return acquired, nil
		}
		if err := a.pause(pause, held.over); err != nil {
			return false, err
		}
	}
}

// headTakes is how long a waiter sleeps at most while a fair lock is free (fair_acquire.lua). The
// head of the queue takes the lock in a moment.
const headTakes = time.Second

// queueHead is what a client knows of the first waiter in a fair queue. Its calls share it, so that
// one at a time looks.
type queueHead struct {
	free   time.Duration // since when the lock has been free whenever one asked
	looked time.Duration // when one has looked last
	silent string        // that waiter, if it did not listen then
}

// remembered is for how long a look counts. Calls with short waits come one after the other.
const remembered = time.Minute

// headToLookAt returns what the client knows of the first waiter, and for how long the lock has
// been free. It returns nil if it is not time to look again. ttl is what the server has answered.
func (e *Engine) headToLookAt(key string, ttl time.Duration) (known *queueHead, free time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ttl <= 0 || ttl > headTakes { // somebody has the lock
		delete(e.queueHeads, key)
		return nil, 0
	}
	now := e.now()
	known = e.queueHeads[key]
	if known == nil || now-known.looked > remembered {
		maps.DeleteFunc(e.queueHeads, func(_ string, old *queueHead) bool { return now-old.looked > remembered })
		known = &queueHead{free: now, looked: now}
		e.queueHeads[key] = known
	}
	if now-known.looked < headTakes*9/10 { // the call was woken, or another one has looked
		return nil, 0
	}
	known.looked = now
	return known, now - known.free
}

// removeDeadWaiters is called after each answer to a call that did not get the lock. If the lock
// stays free, because the head of the queue does not take it, that one may have missed its message,
// and gets another one each second. If it still does not listen after 1.2 fallback polls, its
// process has died: its waiters leave the queue. Otherwise they would keep the lock from all others
// for as long as they count as alive: 5 minutes for each.
//
// A shorter time would remove live waiters. One of Redlatch that can't listen asks only at its
// poll, and one in Java can need some seconds to listen again after a failover.
func (a *acquisition) removeDeadWaiters(last attemptResult) (removed bool) {
	e, key := a.engine, a.lock.Key
	known, free := e.headToLookAt(key, last.ttl)
	if known == nil {
		return false
	}
	before := a.waitersBefore()
	silent := len(before) > 0 && len(a.silent(true, before[:1])) > 0
	e.mu.Lock()
	dead := silent && before[0] == known.silent && e.queueHeads[key] == known && free > e.Config.FallbackPoll*6/5
	known.silent = ""
	if silent {
		known.silent = before[0]
	}
	if len(before) == 0 && e.queueHeads[key] == known { // somebody has the lock, for a short lease
		delete(e.queueHeads, key)
	}
	e.mu.Unlock()
	if !dead {
		return false
	}
	// Others than its own client can be alive: Redisson can listen at a replica, where the server does
	// not count it.
	others := slices.DeleteFunc(before[1:], func(field string) bool { return clientOf(field) != clientOf(before[0]) })
	var leaving []lua.Waiter
	for _, field := range append([]string{before[0]}, a.silent(false, others[:min(len(others), scriptsAtOnce)])...) {
		leaving = append(leaving, lua.Waiter{Owner: field, Wait: config.MaxLease}) // it takes all that it had left of its wait with it
	}
	c := change{engine: e, holding: a.holding, lock: a.lock, latch: e.latches.Add(1)}
	_, err := request.Call(&a.limit, e.Sender, a.lock.Kind.Leave(c.target(), leaving))
	return err == nil // otherwise it is tried again after the next answer
}

// waitersBefore are those in the queue before this call, while nobody has the lock.
func (a *acquisition) waitersBefore() []string {
	l := a.lock
	state, err := request.Call(&a.limit, a.engine.Sender, l.Kind.Inspect(l.Key))
	if err != nil || len(state.Fields) > 0 {
		return nil
	}
	if own := slices.Index(state.Queue, l.Kind.Field(a.holding.owner().String())); own >= 0 {
		return state.Queue[:own]
	}
	return state.Queue
}

// silent returns the waiters that do not listen. It wakes those that do, but those of Redisson only
// if it is their turn.
func (a *acquisition) silent(turn bool, waiters []string) (silent []string) {
	l, publish := a.lock, a.lock.publish()
	if publish == "SPUBLISH" { // old services listen to plain messages only: they are slow, but not dead
		publish = "SPUBLISH PUBLISH"
	}
	calls := make([]lua.Call[int], len(waiters))
	for i, field := range waiters {
		calls[i] = lua.Wake(l.Key, l.Kind.Channel(l.Key, field), publish, turn)
	}
	for i, listeners := range request.AllWithin(&a.limit, a.engine.Sender, calls) {
		if listeners.Err == nil && listeners.Value == 0 {
			silent = append(silent, waiters[i])
		}
	}
	return silent
}

// clientOf is what the fields of all owners of a client begin with.
func clientOf(field string) string { return field[:max(strings.LastIndexByte(field, ':'), 0)] }
