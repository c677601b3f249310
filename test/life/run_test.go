package life_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

var errOutOfStock = errors.New("out of stock")

func TestRunSaysOnlyWhatBecameOfTheWork(t *testing.T) {
	kinds := fixture.EveryKind()
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(1))
	}
	for name, lock := range kinds {
		t.Run(name, func(t *testing.T) {
			fixture.Virtual(t, func(t *testing.T) {
				relay := redistest.NewRelay(t, redistest.Start(t))
				log, seen := new(fixture.LogBuffer), make(fixture.Events, 1000)
				client := fixture.Client(t, config.Config{Servers: config.Single(relay.URL())}, nil, log.Option(), redlatch.WithObserver(seen))
				for round, work := range []error{nil, errOutOfStock, nil} {
					err := redlatch.Run(t.Context(), lock(client, "order:1"), func(context.Context) error {
						relay.Down()
						return work
					}, redlatch.WithLease(time.Hour)) // too long to free the lock in the client's place
					require.ErrorIs(t, err, work)
					require.NotErrorIs(t, err, redlatch.ErrUnavailable)
					require.ErrorIs(t, seen.Await(t, redlatch.EventReleased).Err, redlatch.ErrUnavailable)

					relay.Up(t)
					time.Sleep(time.Minute)
					require.Equal(t, round+1, log.Count("but releasing its lock failed"), log.String())
					require.Zero(t, client.Stats().InDoubt)
				}
				fixture.IsFree(t, lock(client, "order:1"))
			})
		})
	}
}

func TestRunOfAJobIsNotDoneAfterOneUnreleasedPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		job, orders := redlatchtest.New(t), redlatchtest.New(t)
		err := redlatch.Run(t.Context(), rlock.New(job.Client(), "nightly"), func(ctx context.Context) error {
			return redlatch.Do(ctx, rlock.New(orders.Client(), "order:1"), func(context.Context) error {
				orders.Down()
				return nil
			})
		})
		require.ErrorIs(t, err, redlatch.ErrUnavailable)
		require.NotErrorIs(t, err, redlatch.ErrUnreleased)
	})
}

func TestRunReportsALossThatOnlyTheReleaseFinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		err := redlatch.Run(t.Context(), rlock.New(server.Client(), "order:1"), func(ctx context.Context) error {
			_, err := rlock.New(server.Client(), "order:1").ForceUnlock(ctx)
			return err
		})
		require.ErrorIs(t, err, redlatch.ErrLost)
	})
}

func TestWorkThatHasNotStartedIsNeitherLostNorUnreleased(t *testing.T) {
	own := redlatchtest.NewLocker("order:1")
	own.Fail(fmt.Errorf("%w, %w, %w", redlatch.ErrLost, redlatch.ErrUnreleased, errOutOfStock))
	for _, call := range []func(context.Context, redlatch.Locker, func(context.Context) error, ...redlatch.AcquireOption) error{
		redlatch.Run, redlatch.Do,
	} {
		err := call(t.Context(), own, func(context.Context) error { return nil })
		require.ErrorIs(t, err, redlatch.ErrNotStarted)
		require.ErrorIs(t, err, errOutOfStock)
		require.NotErrorIs(t, err, redlatch.ErrLost)
		require.NotErrorIs(t, err, redlatch.ErrUnreleased)
	}
}

// The sibling's error has the server's reply inside, which is no reply to this call.
func TestSiblingsWrongTypeIsNotThatOfAWaiter(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		r.Server.Do(t, "SET", "text", "value")
		_, sibling := rlock.New(r.Client, "text").TryLock(t.Context())
		require.ErrorIs(t, sibling, redlatch.ErrWrongType)

		holder := r.Take(r.OtherLock())
		group, fail := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { fail(sibling) })
		_, err := r.Lock().Lock(group)
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, redlatch.ErrWrongType)
		require.NotErrorIs(t, err, redlatch.ErrUnavailable)
		r.Release(holder)
	})
}

func TestDowngradeKeepsTheOwnerAndLogsNoWarning(t *testing.T) {
	const warning = "do not exclude each other"
	fixture.Virtual(t, func(t *testing.T) {
		log := new(fixture.LogBuffer)
		prices := rwlock.New(fixture.Client(t, config.Config{Servers: config.Single(redistest.Start(t).URL())}, nil, log.Option()), "prices")
		for _, first := range []redlatch.Locker{prices.Write(), prices.Read()} {
			outer := fixture.Take(t, first)
			kept := context.WithoutCancel(outer.Context())
			reader := fixture.TakeAs(t, kept, prices.Read())
			fixture.Release(t, outer)
			_, err := prices.Write().Lock(kept)
			require.ErrorIs(t, err, redlatch.ErrReentry, "the owner would wait for its own read hold")
			fixture.Release(t, reader)
		}
		time.Sleep(time.Second)
		require.Zero(t, log.Count(warning))

		outer := fixture.Take(t, prices.Write())
		writer := fixture.TakeAs(t, outer.Context(), prices.Write())
		fixture.Release(t, outer, fixture.TakeAs(t, writer.Context(), prices.Read()), writer)
		time.Sleep(time.Second)
		require.Equal(t, 1, log.Count(warning))
	})
}

func TestRunReturnsTheErrorOfTheWorkItself(t *testing.T) {
	err := redlatch.Run(t.Context(), redlatchtest.NewLocker("order:1"), func(context.Context) error { return errOutOfStock })
	require.Same(t, errOutOfStock, err)
}
