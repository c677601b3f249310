package wait

import (
	"context"
	"sync/atomic"
	"time"
)

// Contention is a context through which a multi-lock learns whether any of its member locks had to
// wait for another owner. The duration of an acquisition does not show that, because Redis may
// simply have been slow.
type Contention struct {
	context.Context
	seen atomic.Bool
}

type contentionKey struct{}

// Value implements context.Context. It returns c for the key that ContentionOf looks up, and passes
// other keys on to the parent context.
func (c *Contention) Value(key any) any {
	if key == (contentionKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// ContentionOf returns the innermost Contention from which ctx is derived, or nil.
func ContentionOf(ctx context.Context) *Contention {
	c, _ := ctx.Value(contentionKey{}).(*Contention)
	return c
}

// Note records that a lock had another owner, in c and in the Contention of each enclosing
// multi-lock. It does nothing if c is nil.
func (c *Contention) Note() {
	if c == nil {
		return
	}
	if alreadySeen := c.seen.Swap(true); !alreadySeen {
		ContentionOf(c.Context).Note()
	}
}

// Seen reports whether Note has recorded another owner.
func (c *Contention) Seen() bool { return c.seen.Load() }

// DeadlineOf returns the earliest deadline of ctx and of the multi-locks that enclose the call, or
// the zero time if there is none. The context that a multi-lock gives to a member has no deadline
// of its own, so the deadline of the multi-lock's caller is found through the Contention.
func DeadlineOf(ctx context.Context) time.Time {
	deadline, _ := ctx.Deadline()
	multiLock := ContentionOf(ctx)
	if multiLock == nil {
		return deadline
	}
	if outer := DeadlineOf(multiLock.Context); !outer.IsZero() && (deadline.IsZero() || outer.Before(deadline)) {
		return outer
	}
	return deadline
}
