package wait

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// DeparturePause is the least time between two requests with which a client's waiters leave one
// fair queue. Each such request walks the whole queue, so the waiters of that time leave together.
const DeparturePause = 20 * time.Millisecond

// CouldUseGrant reports whether a call for which Wait has returned err has only stopped waiting for
// another owner, and could still do its work: its wait limit has expired, or it was shed.
func (w *Waiter[C]) CouldUseGrant(err error) bool {
	return (errors.Is(err, errShed) || errors.Is(err, fault.ErrNotAcquired)) && w.CallerErr() == nil
}

// Signals returns the channels that would interrupt the sleep of a waiter that is still queued:
// that of its messages, and that of the client's other calls. Either may be nil.
func (w *Waiter[C]) Signals() (message, awake <-chan struct{}) {
	if sub := w.subscription(); sub != nil {
		message = sub.Wake()
	}
	return message, w.awake
}
