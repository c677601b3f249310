package engine

import (
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// removeDeadWaiters is called after each answer to a call that did not get the lock, and says
// whether to ask again at once. If the lock stays free, because the head of the queue does not take
// it, that one may have missed its message. So the server asks one caller a second to wake it
// again. If it still does not listen after 1.2 fallback polls, its process has died: its waiters
// leave the queue. Otherwise they would keep the lock from all others for as long as they count as
// alive: 5 minutes for each. The times are kept in Redis, since each caller can be a new process.
//
// A shorter time would remove live waiters. One of Redlatch that can't listen asks only at its
// poll, and one in Java can need some seconds to listen again after a failover.
func (a *acquisition) removeDeadWaiters() (again bool) {
	if a.head == "" {
		return false
	}
	left := a.probeHead(a.head)
	if left < 0 {
		return false
	}
	// Also a single attempt waits for this moment: the next one can be hours away.
	if left > 0 && (a.waiter.Sleep(left+left/10) != nil || a.probeHead(a.head) != 0) {
		return a.waiter.Err() == nil // the pause can have taken a wake-up
	}
	e, before := a.engine, a.waitersBefore()
	if len(before) == 0 || before[0] != a.head {
		return true
	}
	// Others than its own client can be alive: Redisson can listen at a replica, where the server does
	// not count it.
	others := slices.DeleteFunc(before[1:], func(field string) bool { return clientOf(field) != clientOf(before[0]) })
	var leaving []lua.Waiter
	for _, field := range append([]string{before[0]}, a.unsubscribed(others[:min(len(others), maxPipelineScripts)])...) {
		leaving = append(leaving, lua.Waiter{Owner: field, Wait: config.MaxLease}) // it takes all that it had left of its wait with it
	}
	c := change{engine: e, ownerState: a.ownerState, lock: a.lock, request: e.requests.Add(1)}
	_, err := session.Call(&a.waiter.Requests, e.session, a.lock.Kind.Leave(c.target(), leaving))
	return err == nil // otherwise it is tried again after the next answer
}

// waitersBefore are those in the queue before this call, while nobody has the lock.
func (a *acquisition) waitersBefore() []string {
	l := a.lock
	state, err := session.Call(&a.waiter.Requests, a.engine.session, l.Kind.Inspect(l.Key))
	if err != nil || len(state.Fields) > 0 {
		return nil
	}
	if own := slices.Index(state.Queue, l.Kind.Field(a.ownerState.owner().String())); own >= 0 {
		return state.Queue[:own]
	}
	return state.Queue
}

// lookAt wakes the head of the queue, and returns the reply of lua.FairLook.
func (a *acquisition) probeHead(head string) time.Duration {
	e, l := a.engine, a.lock
	target := kinds.Target{Key: l.Key, Field: head, Publish: l.publishToAll(), Wait: e.cfg.FallbackPoll * 6 / 5}
	left, err := session.Call(&a.waiter.Requests, e.session, l.Kind.Look(target))
	if err != nil { // another caller looks in a second
		return -1
	}
	return left
}

// publishToAll is publish for messages that must be counted. Old services listen to plain messages
// only: they are slow, but not dead.
func (l *Lock) publishToAll() string {
	if publish := l.publish(); publish != "SPUBLISH" {
		return publish
	}
	return "SPUBLISH PUBLISH"
}

// silent returns the waiters that do not listen. Those of Redisson that do are not woken.
func (a *acquisition) unsubscribed(waiters []string) (unsubscribed []string) {
	l, publish := a.lock, a.lock.publishToAll()
	calls := make([]lua.Call[int], len(waiters))
	for i, field := range waiters {
		calls[i] = lua.Wake(l.Key, l.Kind.Channel(l.Key, field), publish, false)
	}
	for i, listeners := range session.AllWithin(&a.waiter.Requests, a.engine.session, calls) {
		if listeners.Err == nil && listeners.Value == 0 {
			unsubscribed = append(unsubscribed, waiters[i])
		}
	}
	return unsubscribed
}

// clientOf is what the fields of all owners of a client begin with.
func clientOf(field string) string { return field[:max(strings.LastIndexByte(field, ':'), 0)] }
