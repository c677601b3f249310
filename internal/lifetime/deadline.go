package lifetime

import (
	"context"
	"time"
)

// WithDeadline is like context.WithDeadlineCause, but never touches the caller's context after the
// returned cancel function has run. Some callers reuse their context as soon as a call returns.
//
// When a deadline passes, package context first closes Done, and then reads the parent context on
// the timer's goroutine. The closed Done may have let the call return before that read. So
// WithDeadline inserts a plain cancellable context as the parent. The timer's goroutine reads that
// context instead of the caller's.
func WithDeadline(caller context.Context, deadline time.Time, cause error) (context.Context, context.CancelFunc) {
	between, detach := context.WithCancel(caller)
	ctx, stop := context.WithDeadlineCause(between, deadline, cause)
	return ctx, func() {
		stop()
		detach()
	}
}
