package lifetime

import (
	"context"
	"sync"
	"time"
)

// ReleaseContext is the context in which Run releases a hold. It has the values and the deadline of
// the caller's context, but ignores a cancellation: a process that shuts down should wait for its
// releases.
//
// A context with a deadline needs a timer and several allocations. Most releases are confirmed
// before anything asks for Done, so that context is made on demand.
type ReleaseContext struct {
	caller context.Context

	once   sync.Once
	made   context.Context
	cancel context.CancelFunc
}

// NewReleaseContext returns the context for a release. The caller must call End after the release.
func NewReleaseContext(caller context.Context) *ReleaseContext {
	return &ReleaseContext{caller: caller}
}

func (c *ReleaseContext) context() context.Context {
	c.once.Do(func() {
		c.made = context.WithoutCancel(c.caller)
		if deadline, limited := c.caller.Deadline(); limited {
			c.made, c.cancel = context.WithDeadline(c.made, deadline)
		}
	})
	return c.made
}

// End stops the timer.
func (c *ReleaseContext) End() {
	c.once.Do(func() { c.made = context.Background() })
	if c.cancel != nil {
		c.cancel()
	}
}

// Deadline is the deadline of the caller's context.
func (c *ReleaseContext) Deadline() (time.Time, bool) { return c.caller.Deadline() }

// Done is closed at the deadline.
func (c *ReleaseContext) Done() <-chan struct{} { return c.context().Done() }

// Err is nil before the deadline.
func (c *ReleaseContext) Err() error {
	if deadline, limited := c.Deadline(); !limited || time.Now().Before(deadline) {
		return nil
	}
	return c.context().Err()
}

// Value returns the values of the caller's context.
func (c *ReleaseContext) Value(key any) any { return c.context().Value(key) }
