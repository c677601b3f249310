package wait

import (
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/chans"
)

// promptCancel is the time after Lock returns within which a cancellation is not a hang-up. A
// program whose context only limits the wait cancels that context in the next statement.
const promptCancel = time.Millisecond

// promptCancelCheck finds out whether the caller's context governs the work, or has only limited
// the wait. At the release, a cancelled context looks the same in both cases.
type promptCancelCheck struct {
	// contextLived is true once the context has outlived the call by promptCancel.
	contextLived atomic.Bool
}

// start starts the check's timer, and must be called when the call returns its hold. done is the
// Done channel of the caller's context.
func (a *promptCancelCheck) start(done <-chan struct{}) *time.Timer {
	return time.AfterFunc(promptCancel, func() { a.contextLived.Store(!chans.IsClosed(done)) })
}
