package locking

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

// attempt requests the lock, and waits for at most wait. With noWaitLimit, it waits until ctx ends.
type attempt func(ctx context.Context, wait time.Duration) (*redlatch.Hold, error)

// mustWait reports whether err means that the lock is busy, or that the server's restart delay is
// not over. In both cases the server works, and a later attempt can succeed.
func mustWait(err error) bool {
	return errors.Is(err, redlatch.ErrNotAcquired) || conn.AsRestartDelay(err) != nil
}

// isOutage reports whether err is a temporary failure of the servers.
func isOutage(err error) bool {
	return fault.WaitingHelps(err) && !mustWait(err)
}

// waitLeft returns how much of --wait remains, or noWaitLimit.
func (a *Acquirer) waitLeft() time.Duration {
	if a.opts.Wait == noWaitLimit {
		return noWaitLimit
	}
	return max(a.opts.Wait-time.Since(a.began), 0)
}

// throughOutages waits for the lock. If the server fails meanwhile, throughOutages keeps trying,
// unless a single outage lasts longer than --outage.
func (a *Acquirer) throughOutages(ctx context.Context, try attempt) (*redlatch.Hold, error) {
	for {
		hold, err := try(ctx, a.waitLeft())
		if a.opts.Outage == 0 || !isOutage(err) || a.waitLeft() == 0 || ctx.Err() != nil {
			return hold, err
		}
		if a.wantsProgress() {
			a.Report(fmt.Sprintf("waiting up to %v for the server to recover: %v", a.opts.Outage, cli.Cause(err)))
		}
		hold, err = a.waitOutOutage(ctx, try, err)
		if !mustWait(err) {
			return hold, err
		}
		a.verbosef("the server recovered")
	}
}

// waitOutOutage repeats single attempts until the server grants the lock or reports it as busy. A
// ping is not enough, because a server that answers pings can still fail lock requests. last is the
// error that began the outage.
func (a *Acquirer) waitOutOutage(parent context.Context, try attempt, last error) (*redlatch.Hold, error) {
	limit, flag := a.opts.Outage, "--outage"
	if left := a.waitLeft(); left != noWaitLimit && left < limit {
		limit, flag = left, "--wait"
	}
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%s elapsed, and the server is still unavailable: %w", flag, cli.Cause(last))
		case <-time.After(outagePause):
		}
		switch hold, err := try(ctx, 0); {
		case err != nil && ctx.Err() != nil: // keep last, which says more than a cancellation
		case isOutage(err):
			last = err
		default:
			return hold, err
		}
	}
}

// attempt returns a function that calls Lock. For a semaphore, the function first checks the total
// against --permits.
func (a *Acquirer) attempt(client *redlatch.Client, lock redlatch.Locker, opts []redlatch.AcquireOption) attempt {
	return func(ctx context.Context, wait time.Duration) (*redlatch.Hold, error) {
		began := time.Now()
		if s, is := lock.(*semaphore.Expirable); is {
			if err := a.agreeOnTotal(ctx, client, s, wait); err != nil {
				return nil, err
			}
		}
		if wait == noWaitLimit {
			return lock.Lock(ctx, opts...)
		}
		return lock.Lock(ctx, append(slices.Clip(opts), redlatch.WithWait(max(wait-time.Since(began), 0)))...)
	}
}

// agreeOnTotal makes sure that the semaphore has as many permits in total as --permits says. It
// creates the semaphore if necessary. If the existing total differs, it changes the total only with
// --resize, because other clients rely on that total. Without --resize, it returns an error. wait
// limits the time spent waiting for an unreachable server.
func (a *Acquirer) agreeOnTotal(ctx context.Context, client *redlatch.Client, s *semaphore.Expirable, wait time.Duration) error {
	// Unlike Lock, TrySetPermits has no option to wait for a server that is not reachable yet.
	if err := ref.SessionOf(client).AwaitConnected(ctx, max(wait, time.Millisecond)); err != nil {
		return fmt.Errorf("%s: %w", a.Subject(), err)
	}
	if isNew, err := s.TrySetPermits(ctx, a.opts.Permits); err != nil || isNew {
		return err
	}
	switch total, err := s.TotalPermits(ctx); {
	case err != nil || total == a.opts.Permits:
		return err
	case a.opts.Resize:
		a.verbosef("changing the total from %d to %d", total, a.opts.Permits)
		return s.SetPermits(ctx, a.opts.Permits)
	case total < 1:
		return cli.Usagef("%s has a total of %d, not %d, so nobody can acquire a permit; add --resize to change it for all its users",
			a.Subject(), total, a.opts.Permits)
	default:
		return cli.Usagef("%s has a total of %d, not %d; use --permits %d, or add --resize to change it for all its users",
			a.Subject(), total, a.opts.Permits, total)
	}
}
