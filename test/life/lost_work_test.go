package life_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// lostWork is a call of Run or Do whose lock is going to be lost.
type lostWork struct {
	server *redlatchtest.Server
	client *redlatch.Client
	call   func(context.Context, func(context.Context) error) error
}

// withLostWork runs test on the virtual clock for Run and Do, with each kind of lock and a permit.
func withLostWork(t *testing.T, test func(*testing.T, lostWork)) {
	t.Helper()
	kinds := fixture.EveryKind()
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(1))
	}
	type runner = func(context.Context, redlatch.Locker, func(context.Context) error, ...redlatch.AcquireOption) error
	for kind, newLock := range kinds {
		for name, run := range map[string]runner{"Run": redlatch.Run, "Do": redlatch.Do} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					server := redlatchtest.New(t)
					client := server.Client()
					test(t, lostWork{server, client, func(ctx context.Context, fn func(context.Context) error) error {
						return run(ctx, newLock(client, "order:1"), fn)
					}})
				})
			})
		}
	}
}

func untilDone(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func requireLeadsWith(t *testing.T, err, cause, work error) {
	t.Helper()
	require.ErrorIs(t, err, redlatch.ErrLost)
	require.ErrorIs(t, err, cause)
	require.ErrorIs(t, err, work)
	require.NotContains(t, err.Error(), "\n")
	loss, found := strings.CutSuffix(err.Error(), "; the function returned: "+work.Error())
	require.True(t, found, err.Error())
	require.Regexp(t, `^redlatch: \w+ "order:1`, loss)
	require.Contains(t, loss, cause.Error())
	var named *redlatch.Error
	require.ErrorAs(t, err, &named)
	require.Equal(t, "unlock", named.Op)
}

func TestErrorOfLostWorkLeadsWithTheLoss(t *testing.T) {
	for name, test := range map[string]func(*testing.T, lostWork){
		"deleted": func(t *testing.T, w lostWork) {
			err := w.call(t.Context(), func(ctx context.Context) error {
				w.server.Lose()
				return untilDone(ctx)
			})
			requireLeadsWith(t, err, redlatch.ErrLost, context.Canceled)
		},
		"outage": func(t *testing.T, w lostWork) {
			defer w.server.Up()
			err := w.call(t.Context(), func(ctx context.Context) error {
				w.server.Down()
				return untilDone(ctx)
			})
			requireLeadsWith(t, err, redlatch.ErrLost, context.Canceled)
			require.ErrorIs(t, err, redlatch.ErrUnavailable)
		},
		"closed": func(t *testing.T, w lostWork) {
			time.AfterFunc(time.Second, func() { _ = w.client.Close() })
			requireLeadsWith(t, w.call(t.Context(), untilDone), redlatch.ErrClosed, context.Canceled)
		},
		"found by the release after a deadline": func(t *testing.T, w lostWork) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := w.call(ctx, func(ctx context.Context) error {
				w.server.Lose()
				return untilDone(ctx)
			})
			requireLeadsWith(t, err, redlatch.ErrLost, context.DeadlineExceeded)
		},
		"unlocked by the work": func(t *testing.T, w lostWork) {
			err := w.call(t.Context(), func(ctx context.Context) error {
				defer func() { _ = redlatch.HoldOf(ctx).Unlock(context.WithoutCancel(ctx)) }()
				w.server.Lose()
				return untilDone(ctx)
			})
			requireLeadsWith(t, err, redlatch.ErrLost, context.Canceled)
		},
		"returned through a Do of another lock": func(t *testing.T, w lostWork) {
			other := rlock.New(redlatchtest.New(t).Client(), "stock")
			err := w.call(t.Context(), func(ctx context.Context) error {
				w.server.Lose()
				return redlatch.Do(ctx, other, untilDone)
			})
			requireLeadsWith(t, err, redlatch.ErrLost, context.Canceled)
		},
	} {
		t.Run(name, func(t *testing.T) { withLostWork(t, test) })
	}
}

func TestOtherErrorsOfLostWorkKeepTheirText(t *testing.T) {
	withLostWork(t, func(t *testing.T, w lostWork) {
		for _, work := range []error{
			errOutOfStock, fmt.Errorf("query: %w", context.Canceled), errors.New("context canceled"), context.DeadlineExceeded,
		} {
			err := w.call(t.Context(), func(ctx context.Context) error {
				w.server.Lose()
				<-ctx.Done()
				return work
			})
			require.ErrorIs(t, err, redlatch.ErrLost)
			require.ErrorIs(t, err, work)
			require.Regexp(t, "^"+work.Error()+"\nredlatch: unlock ", err.Error())
		}
		// The work's own context is not done, so this error comes from another context.
		err := w.call(t.Context(), func(context.Context) error {
			w.server.Lose()
			return context.Canceled
		})
		require.Regexp(t, "^context canceled\nredlatch: unlock ", err.Error())
	})
}

func TestLossIsToldOnceWithTheNameOfTheLostLock(t *testing.T) {
	withLostWork(t, func(t *testing.T, w lostWork) {
		healthy := rlock.New(redlatchtest.New(t).Client(), "stock")
		for _, work := range []func(context.Context) error{
			context.Cause,
			func(ctx context.Context) error { return redlatch.Run(ctx, healthy, untilDone) },
		} {
			err := w.call(t.Context(), func(ctx context.Context) error {
				w.server.Lose()
				<-ctx.Done()
				err := work(ctx)
				require.ErrorContains(t, err, `hold "order:1`)
				return err
			})
			require.ErrorIs(t, err, redlatch.ErrLost)
			require.ErrorContains(t, err, `"order:1`)
			require.NotContains(t, err.Error(), "\n")
		}
	})
}
