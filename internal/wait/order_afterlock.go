package wait

import (
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/chans"
)

// promptCancel is the time after the return of Lock within which a cancellation is taken for the
// program's own: a context that only limits the wait is cancelled in the next statement.
const promptCancel = time.Millisecond

// afterLock finds out whether the caller's context governs the work, or has only limited the wait.
// At the release, a cancelled context looks the same in both cases.
type afterLock struct {
	// contextLived is true once the context has outlived the call by promptCancel.
	contextLived atomic.Bool
}

// watch must be called when the call returns its hold. done belongs to the caller's context.
func (a *afterLock) watch(done <-chan struct{}) *time.Timer {
	return time.AfterFunc(promptCancel, func() { a.contextLived.Store(!chans.IsClosed(done)) })
}
