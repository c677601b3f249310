package engine

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/wait"
)

// fairOrder: the waiters stand in a queue in Redis, and the lock goes to the first one. See
// fair_leave.go for waiters that give up, and fair_dead.go for those that have died.
type fairOrder struct{}

// By asking, a waiter without a limit stays alive in the queue.
func (fairOrder) maxSleep(a *acquisition) time.Duration {
	if a.params.Wait == acquire.NoLimit {
		return a.engine.cfg.FairLockWaitTimeout / 3
	}
	return 0
}

// It is the same as when the owner joined the queue: leaving needs that time.
func (fairOrder) aliveForLocked(a *acquisition) time.Duration {
	return cmp.Or(a.ownerState.aliveFor, max(a.params.Wait, 0), a.engine.cfg.FairLockWaitTimeout)
}

func (fairOrder) afterRefusal(a *acquisition) bool { return a.removeDeadWaiters() }

// Redis keeps the order, so a hand-off skips nobody.
func (fairOrder) turnGoesOnLocked(*Engine, *ownerState) bool { return true }

func (fairOrder) takesTurns() bool { return false }

func (fairOrder) repeatsReleases() bool { return true }

// fairLocks are the fair locks that this client holds, by their keys.
type fairLocks map[string]*fairHeld

// fairHeld is a fair lock that this client holds. Each owner hands it to the next one in the queue,
// if that is one of this client, too. So its waiters here, which are in the queue already, need
// neither ask again nor listen, as long as this goes on. That saves one of three scripts for a
// section, and a subscription for each waiter.
type fairHeld struct {
	holder *ownerState
	first  int64         // the thread that has waited longest here since it got the lock; 0: none
	over   chan struct{} // closed when the waiters must listen
	timer  *time.Timer   // ends it when one owner has the lock for a wait.ShortHold
}

func (fairOrder) heldLocked(o *ownerState) {
	e, key := o.lock.Engine, o.lock.Key
	held := e.fairHeld[key]
	if held == nil {
		held = &fairHeld{over: make(chan struct{})}
		e.fairHeld[key] = held
		held.timer = time.AfterFunc(wait.ShortHold, func() {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.fairHeld.endLocked(key, held)
		})
	} else {
		held.timer.Reset(wait.ShortHold)
	}
	held.holder, held.first = o, 0
}

// forgetLocked is called when the client forgets an owner. It does nothing if that one has handed
// the lock on, or if it was no fair lock.
func (all fairLocks) forgetLocked(o *ownerState) {
	if held := all[o.lock.Key]; held != nil && held.holder == o {
		held.timer.Stop()
		all.endLocked(o.lock.Key, held)
	}
}

func (all fairLocks) endLocked(key string, held *fairHeld) {
	if all[key] == held {
		close(held.over)
		delete(all, key)
	}
}

func (fairOrder) expectsHandOffLocked(a *acquisition) <-chan struct{} {
	held := a.engine.fairHeld[a.lock.Key]
	if held == nil || a.engine.cfg.HandOffLimit <= 0 {
		return nil
	}
	held.first = cmp.Or(held.first, a.ownerState.thread)
	return held.over
}

// elsewhere as Hold.next is a waiter of another client.
const elsewhere = -1

// threadOf is Hold.next for the field of a waiter, which is empty if nobody waits.
func (e *Engine) threadOf(field string) (next int64) {
	if thread, own := strings.CutPrefix(field, e.session.ID); own && thread != "" {
		next, _ = strconv.ParseInt(thread[1:], 10, 64) // a colon is between the two
	} else if field != "" {
		next = elsewhere
	}
	return next
}

// If nobody waited when the lock was acquired, the next one is who came first since in this client.
// Somebody elsewhere can have been faster: then the hand-off changes nothing, and the lock is
// released. A release without time for an answer tries none, because the waiter would drop out of
// the queue.
func (fairOrder) nextLocked(r *unlockCall) (thread int64, may bool) {
	hold := r.hold
	if held := hold.lock.Engine.fairHeld[hold.lock.Key]; hold.next == 0 && held != nil && held.holder == hold.ownerState {
		return held.first, r.ctxWasLive
	}
	return hold.next, r.ctxWasLive
}
