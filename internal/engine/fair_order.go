package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/lifetime"
)

// order is the policy that decides which waiter gets a lock next. It collects most of what the
// engine does differently for a fair lock. Fair locks use fairOrder (fair.go), and all other kinds
// use waitListOrder.
type order interface {
	// maxSleep returns the longest time that the call may sleep between two attempts. 0 means that
	// the usual bound, Config.FallbackPoll, is enough.
	maxSleep(a *acquisition) time.Duration
	// aliveForLocked returns how long the entry of the call's owner lasts in the fair queue in Redis,
	// or 0 if the lock has no fair queue.
	aliveForLocked(a *acquisition) time.Duration
	// afterRefusal runs after Redis has refused an attempt, and reports whether the call should try
	// again immediately.
	afterRefusal(a *acquisition) (again bool)
	// expectsHandOffLocked returns a channel if a hand-off is so likely that the waiter need not
	// subscribe, and nil otherwise. The channel is closed when the waiter must subscribe after all.
	expectsHandOffLocked(a *acquisition) (over <-chan struct{})
	// heldLocked tells the policy that the owner o has got a new hold.
	heldLocked(o *ownerState)
	// nextLocked returns the thread id of the waiter that should get the lock in a hand-off, and
	// whether this Unlock may try a hand-off at all. The id is 0 for a lock that is not fair, where
	// the first waiter of this client gets the lock.
	nextLocked(u *unlockCall) (thread int64, may bool)
	// turnGoesOnLocked reports whether this client may make another hand-off in a row, or must
	// release the lock so that other clients get a chance.
	turnGoesOnLocked(e *Engine, o *ownerState) bool
	// takesTurns reports whether Go clients take turns through the wait list in Redis. See package
	// waitlist.
	takesTurns() bool
	// repeatsReleases reports whether a release must be sent again after its reply was lost, even if
	// the lock is free by now. A fair lock needs that: the reply can name the next waiter, which this
	// client must wake.
	repeatsReleases() bool
}

// order returns the policy that orders the waiters of l.
func (l *Lock) order() order {
	if l.Kind.Queues() {
		return fairOrder{}
	}
	return waitListOrder{}
}

// waitListOrder is the order of all locks except fair locks. Redisson keeps no queue for them, so
// only the waiting Go processes are ordered, by Redlatch's own wait list in Redis.
type waitListOrder struct{}

func (waitListOrder) maxSleep(*acquisition) time.Duration               { return 0 }
func (waitListOrder) aliveForLocked(*acquisition) time.Duration         { return 0 }
func (waitListOrder) afterRefusal(*acquisition) bool                    { return false }
func (waitListOrder) expectsHandOffLocked(*acquisition) <-chan struct{} { return nil }
func (waitListOrder) heldLocked(*ownerState)                            {}
func (waitListOrder) nextLocked(*unlockCall) (thread int64, may bool)   { return 0, true }
func (waitListOrder) takesTurns() bool                                  { return true }
func (waitListOrder) repeatsReleases() bool                             { return false }

// shortTurn is how long a client may make hand-offs beyond Config.HandOffLimit, counted from when
// Redis granted it the lock. Other clients hardly notice this delay, because they need about as
// long to receive a release message and send an attempt.
const shortTurn = 2 * time.Millisecond

// shortTurnHandOffs bounds the number of hand-offs within shortTurn. A real clock hardly allows so
// many. But the clock of testing/synctest stands still while goroutines are busy, so without this
// bound the hand-offs could go on for ever in such a test.
const shortTurnHandOffs = 2000

// turnGoesOnLocked bounds the hand-offs in a row by Config.HandOffWindow and, once shortTurn has
// passed, by Config.HandOffLimit.
func (waitListOrder) turnGoesOnLocked(e *Engine, o *ownerState) bool {
	lasted := e.now().Sub(o.turnBegan)
	handOffs := int(o.handOffs)
	if lasted < shortTurn && handOffs < shortTurnHandOffs {
		handOffs = 0
	}
	return lifetime.TurnGoesOn(e.cfg, lasted, handOffs)
}
