package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/lifetime"
)

// order says who gets a lock next. It is all that a fair lock does differently in the engine: see
// fair.go. Every other kind has lineOrder.
type order interface {
	// askEvery is the longest sleep of a waiter; 0: the fallback poll is enough.
	maxSleep(a *acquisition) time.Duration
	// aliveForLocked is for how long the call's owner counts as alive in the queue in Redis.
	aliveForLocked(a *acquisition) time.Duration
	// afterRefusal and expectsOfferLocked are as in wait.Call.
	afterRefusal(a *acquisition) (again bool)
	expectsHandOffLocked(a *acquisition) (over <-chan struct{})
	// heldLocked is called when an owner has got a hold.
	heldLocked(o *ownerState)
	// nextLocked says for which thread's wait queue a hand-off is, if the release may try one.
	nextLocked(r *unlockCall) (thread int64, may bool)
	// turnGoesOnLocked says whether the hand-offs in a row are still within their bounds.
	turnGoesOnLocked(e *Engine, o *ownerState) bool
	// takesTurns says whether the waiters stand in a line, see package line.
	takesTurns() bool
	// repeatsReleases says that the answer to a release can name a waiter whom the client must
	// wake. So a release whose answer was lost is repeated, even if it has freed the lock.
	repeatsReleases() bool
}

func (l *Lock) order() order {
	if l.Kind.Queues() {
		return fairOrder{}
	}
	return waitListOrder{}
}

// lineOrder: the lock has no queue of Redisson. The line orders the waiting Go processes.
type waitListOrder struct{}

func (waitListOrder) maxSleep(*acquisition) time.Duration               { return 0 }
func (waitListOrder) aliveForLocked(*acquisition) time.Duration         { return 0 }
func (waitListOrder) afterRefusal(*acquisition) bool                    { return false }
func (waitListOrder) expectsHandOffLocked(*acquisition) <-chan struct{} { return nil }
func (waitListOrder) heldLocked(*ownerState)                            {}
func (waitListOrder) nextLocked(*unlockCall) (thread int64, may bool)   { return 0, true }
func (waitListOrder) takesTurns() bool                                  { return true }
func (waitListOrder) repeatsReleases() bool                             { return false }

// shortTurn is how long a lock's hand-offs may go on beyond HandOffLimit. Other clients would
// hardly notice the difference: a message and a request take them about as long. Permits have no
// short turn, because a request for several of them must wait until as many turns have ended.
const shortTurn = 2 * time.Millisecond

// shortTurnHandOffs is the most hand-offs that a short turn has. A real clock hardly allows so
// many, but that of testing/synctest stands still while goroutines are busy.
const shortTurnHandOffs = 2000

func (waitListOrder) turnGoesOnLocked(e *Engine, o *ownerState) bool {
	lasted, counted := e.now().Sub(o.turnBegan), int(o.handOffs)
	if lasted < shortTurn && counted < shortTurnHandOffs {
		counted = 0
	}
	return lifetime.TurnGoesOn(e.cfg, lasted, counted)
}
