package wait

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// Call is what a waiter does its work for.
type Call interface {
	// Attempt asks the server at most once. Before it sends, it must call Waiter.AdmitLocked, and
	// return that outcome if it is refused.
	Attempt() Outcome
	// AfterRefusal is called after each Busy, and says whether to ask again at once.
	AfterRefusal() (again bool)
	// RightLocked says whether the call may pass those before it.
	PriorityLocked() Priority
	// ExpectsOfferLocked returns nil, unless an offer is so likely that the waiter need not listen.
	// The channel is closed when that is over.
	ExpectsHandOffLocked() (over <-chan struct{})
	// Standing says which end of the client ends the call. It is called without the mutex.
	DrainClass() session.DrainClass
	// Channel is where the waiter listens.
	Channel() string
	// Report reports an event of the call.
	Report(event.Kind)
}

// Right says when a call may ask the server.
type Priority uint8

// The rights of a call.
const (
	InOrder  Priority = iota // as the first of its queue
	TryFirst                 // also until the server has refused it once
	Invited                  // also beside the first one: there may be enough for both
	Reenters                 // at any time: its owner has what it asks for
)

// Result is the kind of an Outcome.
type Result uint8

// The results of an attempt.
const (
	Done      Result = iota // the call has what it wanted
	Busy                    // somebody else has it
	Failed                  // the request has failed, or the call must end
	Again                   // something has changed, so the call must ask once more
	Behind                  // it was not sent: others of this client are before the call
	Early                   // it was not sent: the first waiter must not ask yet
	Throttled               // it was not sent: the master's window is full
)

// Outcome is what an attempt has brought.
type Outcome struct {
	Result Result
	Err    error         // with Failed
	TTL    time.Duration // with Busy: from Sent until it may be free; -1 ms: there is no such time
	Sent   clock.Instant // with Busy: when the server was asked
	Place  lua.LinePlace // with Busy, after an attempt that has respected the line
}

// Failure is the outcome of an attempt that has ended with an error.
func Failure(err error) Outcome { return Outcome{Result: Failed, Err: err} }

// ttlLeft is the TTL, less the time since the request. The first session.Overrun is not counted:
// otherwise each waiter would ask a moment too early.
func (o Outcome) ttlLeft(now clock.Instant) time.Duration {
	if o.TTL <= 0 { // there is none
		return o.TTL
	}
	return max(o.TTL-max(now.Sub(o.Sent)-session.CancelGrace, 0), 0)
}
