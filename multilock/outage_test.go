package multilock_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// conditions lists what an error matches.
func conditions(err error) (matched []string) {
	for _, condition := range []error{
		context.DeadlineExceeded, context.Canceled,
		redlatch.ErrUnavailable, redlatch.ErrRefused, redlatch.ErrNotReplicated, redlatch.ErrNotAcquired,
	} {
		if errors.Is(err, condition) {
			matched = append(matched, condition.Error())
		}
	}
	return matched
}

// lockUntil gives the deadline the error of another call as its cause, which must not be matched.
func lockUntil(deadline time.Duration, l redlatch.Locker, opts ...redlatch.AcquireOption) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), deadline, redlatch.ErrUnavailable)
	defer cancel()
	_, err := l.Lock(ctx, opts...)
	return err
}

func TestErrorAtADeadlineMatchesWhatASingleLocksDoes(t *testing.T) {
	t.Parallel()
	// The troubled members come after the healthy ones in the common order.
	shapes := map[string]func(healthy, troubled []redlatch.Locker) redlatch.Locker{
		"Atomic":      func(_, x []redlatch.Locker) redlatch.Locker { return multilock.New(x[0], x[1]) },
		"Unprobed":    func(_, x []redlatch.Locker) redlatch.Locker { return multilock.New(x...) },
		"LaterMember": func(h, x []redlatch.Locker) redlatch.Locker { return multilock.New(h[0], x[0]) },
		"Batch":       func(h, x []redlatch.Locker) redlatch.Locker { return multilock.New(h[0], h[1], x[0], x[1]) },
		"Nested": func(h, x []redlatch.Locker) redlatch.Locker {
			return multilock.New(h[0], redlatch.With(multilock.New(x...)))
		},
		"Red": func(h, x []redlatch.Locker) redlatch.Locker { return multilock.NewRed(h[0], x[0], x[1]) },
	}
	names := []string{"{x}1", "{x}2", "y", "z", "single"}
	troubles := map[string]func(r *fixture.Fixture){
		"Frozen": func(r *fixture.Fixture) { r.Server.Stop(r) },
		"Down":   func(r *fixture.Fixture) { r.Relay.Down() },
		"Held":   func(r *fixture.Fixture) { r.Take(all(r.Other, names...)) },
	}
	for shape, combine := range shapes {
		for trouble, begin := range troubles {
			for _, deadline := range size.SampleOf([]time.Duration{500 * time.Millisecond, 5 * time.Second}) {
				t.Run(fmt.Sprint(shape, trouble, deadline), func(t *testing.T) {
					t.Parallel()
					fixture.Virtual(t, func(t *testing.T) {
						healthy, r := fixture.New(t), fixture.New(t, outlastsDeadlines)
						locks := plain(r.Client, names...)
						begin(r)
						single := fixture.Go(t, func() error { return lockUntil(deadline, locks[4]) })
						err := lockUntil(deadline, combine(plain(healthy.Client, "a", "b"), locks[:4]))
						want := single.Ends()
						require.ErrorIs(t, want, context.DeadlineExceeded)
						require.Equal(t, trouble == "Held", len(conditions(want)) == 1, want)
						require.Equal(t, conditions(want), conditions(err), "%v\n%v", want, err)
					})
				})
			}
		}
	}
}

// Most members are taken by such an attempt.
func TestSingleAttemptNamesAFrozenServerAtItsDeadline(t *testing.T) {
	t.Parallel()
	for kind, makeLock := range fixture.EveryKind() {
		fixture.Virtual(t, func(t *testing.T) {
			r := fixture.New(t)
			r.Server.Stop(t)
			err := lockUntil(100*time.Millisecond, makeLock(r.Client, kind), redlatch.WithWait(0))
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.ErrorIs(t, err, redlatch.ErrUnavailable)
		})
	}
}

func outlastsDeadlines(c *config.Config) {
	c.Timeout = 3 * time.Second
	c.RetryAttempts = 20
	c.RetryDelay = config.Delay{Min: time.Second, Max: time.Second}
}

func TestFailedMinorityIsNoOutageAtADeadline(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		down := fixture.New(r.T)
		down.Relay.Down()
		r.Take(all(r.Other, "a", "b"))
		err := lockUntil(time.Second, multilock.NewRed(rlock.New(r.Client, "a"), rlock.New(r.Client, "b"), down.Lock()))
		require.Equal(r, conditions(context.DeadlineExceeded), conditions(err), err)
	})
}

func TestOutageWhileTheLeaseIsSetIsNamedAtADeadline(t *testing.T) {
	virtually(t, func(r *fixture.Fixture) {
		r.Relay.Next(redistest.SendsScript("3600000"), redistest.SwallowRequest())
		lock := multilock.New(rlock.New(r.Client, "a"), rlock.New(r.Other, "b"))
		err := lockUntil(100*time.Millisecond, lock, redlatch.WithLease(time.Hour))
		require.ErrorIs(r, err, context.DeadlineExceeded)
		require.ErrorIs(r, err, redlatch.ErrUnavailable)
	})
}
