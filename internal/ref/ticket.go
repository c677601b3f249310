package ref

import "context"

// Resumer is a lock with tickets. This package can't name the root's types, so Hold and Option
// stand for them.
type Resumer[Hold, Option any] interface {
	Name() string
	Resume(ctx context.Context, ticket string, opts ...Option) (Hold, error)
}

// Ticket is a redlatch.Locker that takes its hold from a ticket.
type Ticket[Hold, Option any] struct {
	Of   Resumer[Hold, Option]
	Text string
}

// Name is that of the lock.
func (t *Ticket[Hold, Option]) Name() string { return t.Of.Name() }

// Lock is Resume.
func (t *Ticket[Hold, Option]) Lock(ctx context.Context, opts ...Option) (Hold, error) {
	return t.Of.Resume(ctx, t.Text, opts...)
}

// TryLock is Resume, too, which never waits.
func (t *Ticket[Hold, Option]) TryLock(ctx context.Context, opts ...Option) (Hold, error) {
	return t.Of.Resume(ctx, t.Text, opts...)
}
