package wait

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// DeparturePause is the least time between two requests with which a client's waiters leave one
// fair queue. Each such request walks the whole queue, so the waiters that give up during the pause
// leave with one request.
const DeparturePause = 20 * time.Millisecond

// CouldUseGrant reports whether a call could still do its work after Wait has returned err. That is
// so if its wait limit has expired or it was shed, and the caller's context is still live.
func (w *Waiter[C]) CouldUseGrant(err error) bool {
	return (errors.Is(err, errShed) || errors.Is(err, fault.ErrNotAcquired)) && w.CallerErr() == nil
}

// WakeChannels returns the channels that would interrupt the sleep of a waiter that is still
// queued. message signals a message from Redis, and awake a wake-up by another call. Either may be
// nil.
func (w *Waiter[C]) WakeChannels() (message, awake <-chan struct{}) {
	if sub := w.subscription(); sub != nil {
		message = sub.Wake()
	}
	return message, w.wakeUp
}
