package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/semaphore"
)

// outagePause is the time between two attempts during an outage.
const outagePause = 500 * time.Millisecond

// attempt asks for the lock, and waits for it that long, or with noWaitLimit until ctx ends.
type attempt func(ctx context.Context, wait time.Duration) (*redlatch.Hold, error)

// mustWait reports whether the server works, and has only turned an attempt away for now.
func mustWait(err error) bool {
	return errors.Is(err, redlatch.ErrNotAcquired) || conn.AsRestartDelay(err) != nil
}

// isOutage says whether an attempt has failed because of a state of the servers that can pass.
func isOutage(err error) bool {
	return fault.WaitingHelps(err) && !mustWait(err)
}

// waitLeft is the rest of --wait.
func (r *taker) waitLeft() time.Duration {
	if r.wait == noWaitLimit {
		return noWaitLimit
	}
	return max(r.wait-time.Since(r.began), 0)
}

// throughOutages waits for the lock, also through each outage that is not longer than --outage.
func (r *taker) throughOutages(ctx context.Context, try attempt) (*redlatch.Hold, error) {
	for {
		hold, err := try(ctx, r.waitLeft())
		if r.outage == 0 || !isOutage(err) || r.waitLeft() == 0 || ctx.Err() != nil {
			return hold, err
		}
		if r.watched() {
			r.report(fmt.Sprintf("waiting for up to %v until the server works: %v", r.outage, cli.Cause(err)))
		}
		if hold, err = r.sitOut(ctx, try, err); !mustWait(err) {
			return hold, err
		}
		r.verbosef("the server works again")
	}
}

// sitOut makes single attempts until one has an answer. Only that ends an outage: a server that
// answers a ping can still refuse locks. last is the error that has begun it.
func (r *taker) sitOut(parent context.Context, try attempt, last error) (*redlatch.Hold, error) {
	limit, flag := r.outage, "--outage"
	if left := r.waitLeft(); left != noWaitLimit && left < limit {
		limit, flag = left, "--wait"
	}
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%s is over, and the server does not work: %w", flag, cli.Cause(last))
		case <-time.After(outagePause):
		}
		switch hold, err := try(ctx, 0); {
		case err != nil && ctx.Err() != nil: // it says less than the last one
		case isOutage(err):
			last = err
		default:
			return hold, err
		}
	}
}

// attempt is a call of Lock. Before it, a semaphore must have the total of --permits.
func (r *taker) attempt(client *redlatch.Client, lock redlatch.Locker, opts []redlatch.AcquireOption) attempt {
	return func(ctx context.Context, wait time.Duration) (*redlatch.Hold, error) {
		began := time.Now()
		if s, is := lock.(*semaphore.Expirable); is {
			if err := r.agreeOnTotal(ctx, client, s, wait); err != nil {
				return nil, err
			}
		}
		if wait == noWaitLimit {
			return lock.Lock(ctx, opts...)
		}
		return lock.Lock(ctx, append(slices.Clip(opts), redlatch.WithWait(max(wait-time.Since(began), 0)))...)
	}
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
		return cli.Usagef("%s has a total of %d, not %d, so it lets nobody in; add --resize to change it for all its users",
			r.subject(), total, r.permits)
	default:
		return cli.Usagef("%s has a total of %d, not %d; use --permits %d, or add --resize to change it for all its users",
			r.subject(), total, r.permits, total)
	}
}
