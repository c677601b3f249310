package sqltx_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
	"github.com/redlatch/redlatch/sqltx"
)

func TestWorkTakesANewLockOnlyWithoutOwner(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		c := w.client
		// Once the client has probed its server, a multi-lock takes its members with one script.
		require.NoError(t, redlatch.Run(t.Context(), multilock.New(rlock.New(c, "pair1"), rlock.New(c, "pair2")), nothing))
		time.Sleep(time.Second)
		hold, err := rlock.New(c, "ticket").Lock(t.Context())
		require.NoError(t, err)
		ticket, err := hold.Detach(t.Context(), time.Hour)
		require.NoError(t, err)
		for name, lock := range map[string]redlatch.Locker{
			"new": rlock.New(c, "new"), "fair": fairlock.New(c, "fair"), "row:1": inRows[int](w, "row:", "rows").Locker(1),
			"read": rwlock.New(c, "read").Read(), "group": grouped.New(c, "group", "x"), "own": ownLocker{rlock.New(c, "own")},
			"ticket": rlock.New(c, "ticket").Ticket(ticket), "pair": multilock.New(rlock.New(c, "pair1"), rlock.New(c, "pair2")),
			"red": multilock.NewRed(rlock.New(c, "red1"), rlock.New(c, "red2"), rlock.New(c, "red3")),
		} {
			require.NoError(t, w.run(t.Context(), func(ctx context.Context) error {
				for _, ctx := range []context.Context{ctx, context.WithoutCancel(ctx), redlatch.WithThreadID(ctx, 7)} {
					requireRefused(t, redlatch.Run(ctx, lock, nothing), name, "WithoutOwner")
				}
				return redlatch.Run(redlatch.WithoutOwner(ctx), lock, nothing)
			}), name)
		}
		require.NoError(t, w.run(t.Context(), func(ctx context.Context) error {
			requireRefused(t, redlatch.Run(ctx, rlock.New(w.redis.Client(), "plain"), nothing))
			requireRefused(t, redlatch.Run(ctx, multilock.New(w.lock, rlock.New(c, "new")), nothing))
			require.ErrorIs(t, leader.Run(ctx, rlock.New(c, "leader"), nothing), sqltx.ErrNested)
			return nil
		}))
	})
}

func TestWorkReentersAndTakesPermits(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		c := w.client
		outer, rw := rlock.New(c, "outer"), rwlock.New(c, "rw")
		redlatchtest.Hold(t, rlock.New(w.redis.Java(), "red3"))
		red := multilock.NewRed(rlock.New(c, "red1"), rlock.New(c, "red2"), rlock.New(c, "red3"))
		require.NoError(t, redlatch.Run(t.Context(), multilock.New(outer, rw.Write(), red), func(ctx context.Context) error {
			return w.run(ctx, func(ctx context.Context) error {
				for _, lock := range []redlatch.Locker{
					w.lock, outer, rw.Read(), red, multilock.New(outer, w.lock), semaphore.NewExpirable(c, "calls", semaphore.Total(1)),
				} {
					require.NoError(t, redlatch.Run(ctx, lock, nothing), lock.Name())
				}
				return nil
			})
		}))
	})
}

func TestReentryOfALostLockTellsOfTheLoss(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		err := w.run(t.Context(), func(ctx context.Context) error {
			w.redis.Lose("plain")
			<-ctx.Done()
			return redlatch.Run(ctx, w.lock, nothing)
		})
		require.ErrorIs(t, err, redlatch.ErrLost)
		require.NotErrorIs(t, err, sqltx.ErrNested)
	})
}

func TestTransactionWithoutOwnerCommitsByItself(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		require.ErrorIs(t, w.run(t.Context(), func(ctx context.Context) error {
			require.NoError(t, w.db.Join(redlatch.WithoutOwner(ctx), rlock.New(w.client, "audit"), w.work))
			return errWork
		}), errWork)
		require.Equal(t, []string{"begin", "begin", "work", "commit", "rollback"}, w.history())
	})
}

func TestContextOfACommittedTransactionOrAFinishedWriteRefusesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		cache := flight.NewGroup[int](w.client, "cache:", time.Second)
		warm := func(context.Context) (int, bool, error) { return 1, true, nil }
		read := func(ctx context.Context) error {
			_, err := cache.Do(ctx, "a", warm, func(context.Context) (int, error) { return 0, errWork })
			return err
		}
		var kept []context.Context
		keep := func(ctx context.Context) error {
			kept = append(kept, context.WithoutCancel(ctx))
			requireRefused(t, read(ctx), "cache:a", "WithoutOwner")
			return read(redlatch.WithoutOwner(ctx))
		}
		require.NoError(t, w.run(t.Context(), keep))
		require.NoError(t, cache.Change(t.Context(), "a", removeNothing, keep))
		for _, ctx := range kept {
			require.NoError(t, w.run(ctx, nothing))
			require.NoError(t, w.join(ctx, nothing))
			require.NoError(t, cache.Change(ctx, "a", removeNothing, nothing))
			require.NoError(t, read(ctx))
		}
	})
}

type (
	txKey    struct{}
	traceKey struct{}
)

func TestSetupsRunInOrderBeforeTheFencesAndWithoutTheWaitLimit(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		step := func(name string) func(context.Context, *transaction) (context.Context, error) {
			return func(ctx context.Context, _ *transaction) (context.Context, error) {
				w.record(name)
				return ctx, sleep(ctx, time.Minute)
			}
		}
		base := w.db.WithSetup(step("first"))
		db := base.WithSetup(step("second"))
		base.WithSetup(step("on a different DB"))
		require.NoError(t, db.Run(t.Context(), inRows[int](w, "row:", "rows").Locker(1), w.work, redlatch.WithWait(time.Second)))
		history := w.history()
		require.Equal(t, []string{"begin", "first", "second"}, history[:3])
		require.Contains(t, history[3], "admit")
		require.Equal(t, []string{"work", "commit"}, history[4:])
	})
}

// A repository that finds its transaction in the context must not find it outside.
func TestValuesOfTheSetupStayInTheTransaction(t *testing.T) {
	for _, value := range []any{new(int), []int{1}, map[int]int{}, struct{ f func() }{}} {
		inWorld(t, func(t *testing.T, w world) {
			w.db = w.db.WithSetup(func(ctx context.Context, _ *transaction) (context.Context, error) {
				return context.WithValue(ctx, txKey{}, value), nil
			}).WithSetup(func(ctx context.Context, _ *transaction) (context.Context, error) { return ctx, nil })
			var kept context.Context
			require.NoError(t, w.run(context.WithValue(t.Context(), traceKey{}, []string{"caller"}), func(ctx context.Context) error {
				kept = ctx
				require.NotNil(t, ctx.Value(txKey{}))
				require.Nil(t, redlatch.WithoutOwner(ctx).Value(txKey{}))
				require.Equal(t, []string{"caller"}, redlatch.WithoutOwner(ctx).Value(traceKey{}))
				inner := context.WithValue(ctx, traceKey{}, []string{"work"})
				require.Equal(t, []string{"work"}, redlatch.WithoutOwner(inner).Value(traceKey{}))
				sqltx.AfterCommit(ctx, func(ctx context.Context) { require.Nil(t, ctx.Value(txKey{})) })
				return nil
			}))
			require.Nil(t, kept.Value(txKey{}))
		})
	}
}

func TestContextOfTheSetupNeitherEndsTheWorkNorHidesALoss(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.db = w.db.WithSetup(func(context.Context, *transaction) (context.Context, error) {
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			return ctx, nil
		})
		require.ErrorIs(t, w.run(t.Context(), func(ctx context.Context) error {
			require.NoError(t, w.join(ctx, nothing))
			w.redis.Lose("plain")
			<-ctx.Done()
			require.ErrorIs(t, context.Cause(ctx), redlatch.ErrLost)
			return nil
		}), redlatch.ErrLost)
	})
}

func TestFailedSetupStartsNothingAndTheNextCallCommits(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		var setup func(context.Context) error
		w.db = w.db.WithSetup(func(ctx context.Context, _ *transaction) (context.Context, error) { return nil, setup(ctx) })
		setup = func(context.Context) error { return errWork }
		requireNotCommitted(t, w.db.Run(t.Context(), w.lock, w.work), errWork, false)
		setup = func(ctx context.Context) error { return w.db.Join(ctx, w.lock, w.work) } // would read before the fences
		requireRefused(t, w.db.Run(t.Context(), w.lock, w.work), "setup")
		setup = func(context.Context) error { panic(errWork) }
		require.Panics(t, func() { _ = w.db.Run(t.Context(), w.lock, w.work) })
		require.Equal(t, []string{"begin", "rollback", "begin", "rollback", "begin", "rollback"}, w.history())

		require.ErrorContains(t, w.db.WithSetup(nil).Run(t.Context(), w.lock, w.work), "WithSetup needs a function")
		setup = nothing
		require.NoError(t, w.db.Run(t.Context(), w.lock, w.work))
	})
}
