package redlatch

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/ref"
)

// With returns a lock that applies the given options to every call. Options passed to a call take
// precedence: WithWait, WithMinHold and WithNote each override the same option given to With.
// Passing either WithLease or WithMaxHold to a call overrides both of these options. A wait limit
// applies only to Lock, so TryLock still makes a single attempt. [TicketsOf] exposes the result's
// ticket methods, and the options also apply to Resume. If an option is invalid, every acquisition
// returns an error.
func With(l Locker, opts ...AcquireOption) Locker {
	defaults, err := acquire.ParseOptions(opts, acquire.NoWaitLimit)
	with := ref.NewPublic[withDefaults](ref.LockerWithDefaults{Locker: l, Defaults: defaults})
	with.Locker, with.defaults = l, func(o *acquireOptions) {
		if err != nil {
			o.AddError(err)
		}
		o.Defaults = append(o.Defaults, defaults)
	}
	return with
}

type withDefaults struct {
	ref.To[ref.LockerWithDefaults]
	Locker
	defaults AcquireOption
}

func (l *withDefaults) Lock(ctx context.Context, opts ...AcquireOption) (*Hold, error) {
	return l.Locker.Lock(ctx, append([]AcquireOption{l.defaults}, opts...)...)
}

func (l *withDefaults) TryLock(ctx context.Context, opts ...AcquireOption) (*Hold, error) {
	return l.Locker.TryLock(ctx, append([]AcquireOption{l.defaults}, opts...)...)
}

func (l *withDefaults) Resume(ctx context.Context, ticket string, opts ...AcquireOption) (*Hold, error) {
	return TicketsOf(l.Locker).Resume(ctx, ticket, append([]AcquireOption{l.defaults}, opts...)...)
}

func (l *withDefaults) Release(ctx context.Context, ticket string) error {
	return TicketsOf(l.Locker).Release(ctx, ticket)
}

func (l *withDefaults) ExtendTicket(ctx context.Context, ticket string, lease time.Duration) error {
	return TicketsOf(l.Locker).ExtendTicket(ctx, ticket, lease)
}

func (l *withDefaults) Ticket(ticket string) Locker { return newTicketLocker(l, ticket) }
