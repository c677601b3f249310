package main

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/semaphore"
)

// completePermits checks --permits, and makes it the kind.
func (f *takeFlags) completePermits() error {
	switch wanted := f.flags.Changed("permits"); {
	case !wanted && f.resize:
		return usagef("--resize needs --permits N")
	case !wanted:
		return nil
	case f.permits < 1 || f.permits > math.MaxInt32:
		return usagef("--permits is %d; allowed is 1 to %d", f.permits, math.MaxInt32)
	case f.flags.Changed("kind"):
		return usagef("--permits takes a permit of a semaphore, and --kind a lock; use one of them")
	}
	f.kindName = ticket.Permits
	return nil
}

// agreeOnTotal makes sure that the semaphore has the total of --permits. Others rely on the total
// that it has, so only --resize changes that. wait is how long the server may be missing.
func (r *taker) agreeOnTotal(ctx context.Context, client *redlatch.Client, s *semaphore.Expirable, wait time.Duration) error {
	// Unlike Lock, TrySetPermits has no option to wait for a server that is not there yet.
	if err := ref.SessionOf(client).AwaitServers(ctx, max(wait, time.Millisecond)); err != nil {
		return fmt.Errorf("%s: %w", r.subject(), err)
	}
	if isNew, err := s.TrySetPermits(ctx, r.permits); err != nil || isNew {
		return err
	}
	switch total, err := s.TotalPermits(ctx); {
	case err != nil || total == r.permits:
		return err
	case r.resize:
		r.verbosef("changing the total from %d to %d", total, r.permits)
		return s.SetPermits(ctx, r.permits)
	case total < 1:
		return usagef("%s has a total of %d, not %d, so it lets nobody in; add --resize to change it for all its users",
			r.subject(), total, r.permits)
	default:
		return usagef("%s has a total of %d, not %d; use --permits %d, or add --resize to change it for all its users",
			r.subject(), total, r.permits, total)
	}
}

// heldPermits says in a sentence why there is no permit. Redis does not know who has them.
func heldPermits(ctx context.Context, s *semaphore.Expirable) (string, error) {
	total, err := s.TotalPermits(ctx)
	if err != nil {
		return "", err
	}
	held, err := s.AcquiredPermits(ctx)
	text := fmt.Sprintf("others hold %d of %s", held, printable.Count(total, "permit"))
	if held < total {
		text += "; the rest is reserved for an earlier waiter, or was held a moment ago"
	}
	return text, err
}
