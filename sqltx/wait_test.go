package sqltx_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/sqltx"
)

// slowRows is a Pool whose admissions wait for their rows.
type slowRows struct {
	*database
	takes atomic.Int64 // a time.Duration
}

type slowRowsTx struct {
	sqltx.Transaction[*transaction]
	pool *slowRows
}

func newSlowRows(w world, takes time.Duration) *slowRows {
	pool := &slowRows{database: w.database}
	pool.takes.Store(int64(takes))
	return pool
}

func (p *slowRows) Begin(ctx context.Context) (sqltx.Transaction[*transaction], error) {
	tx, err := p.database.Begin(ctx)
	return slowRowsTx{tx, p}, err
}

func (t slowRowsTx) Exec(ctx context.Context, _ string, _ []any) (int64, error) {
	return 1, sleep(ctx, time.Duration(t.pool.takes.Load()))
}

func TestEachWaitLimitBoundsTheWaitForTheDatabase(t *testing.T) {
	for name, c := range map[string]struct {
		maxWait, with, option, want time.Duration
	}{
		"option":  {maxWait: time.Hour, with: time.Hour, option: 5 * time.Second, want: 5 * time.Second},
		"With":    {maxWait: time.Hour, with: 5 * time.Second, want: 5 * time.Second},
		"MaxWait": {maxWait: 5 * time.Second, want: 5 * time.Second},
		"short":   {option: 50 * time.Millisecond, want: 3 * time.Second},
	} {
		for _, obstacle := range []string{"the pool has no free connection", `another transaction has locked the row for lock "row:1" in table rows`} {
			inWorld(t, func(t *testing.T, w world) {
				var log fixture.LogBuffer
				w.client = w.redis.Open(config.Config{MaxWait: c.maxWait}, log.Option())
				lock := redlatch.Locker(multilock.New(inRows[int](w, "row:", "rows").Locker(1), rlock.New(w.client, "plain")))
				var opts []redlatch.AcquireOption
				if c.with > 0 {
					lock = redlatch.With(lock, redlatch.WithWait(c.with))
				}
				if c.option > 0 {
					opts = append(opts, redlatch.WithWait(c.option))
				}
				word := "in table rows"
				if obstacle == "the pool has no free connection" {
					w.beginTakes, word = time.Hour, obstacle
				}
				began := time.Now()
				err := sqltx.NewWith(newSlowRows(w, time.Hour)).Run(t.Context(), lock, w.work, opts...)
				require.Equal(t, c.want, time.Since(began), name)
				require.ErrorIs(t, err, redlatch.ErrNotStarted)
				require.ErrorContains(t, err, obstacle)
				require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
				require.NotErrorIs(t, err, context.DeadlineExceeded)
				require.False(t, w.locked())
				synctest.Wait()
				require.Equal(t, 1, log.Count(word), log.String())
			})
		}
	}
}

func TestWaitsForTheDatabaseThatHaveNoLimit(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		db := sqltx.NewWith(newSlowRows(w, time.Minute))
		require.NoError(t, db.Run(t.Context(), w.mySQLRows().Locker(1), w.work, redlatch.WithWait(time.Second)), "only MySQL ends its wait")
		w.beginTakes = time.Minute
		require.NoError(t, db.Run(t.Context(), w.lock, w.work))
		require.NoError(t, db.Run(t.Context(), w.lock, w.work, redlatch.WithWait(0)), "a job wakes its database")

		w.beginTakes = 4 * time.Second
		busy := fixture.Take(t, rlock.New(w.redis.Java(), "plain"))
		time.AfterFunc(4*time.Second, func() { _ = busy.Unlock(t.Context()) })
		require.NoError(t, db.Run(t.Context(), w.lock, ignoringTx(func(ctx context.Context) error { return sleep(ctx, time.Minute) }),
			redlatch.WithWait(5*time.Second)), "the limit applies anew, and not to the work")
	})
}

func TestLockBehindAHeldRowIsNotCalledHot(t *testing.T) {
	const hot, stalled = "overloaded", "waits for the database"
	for _, deadline := range []time.Duration{500 * time.Millisecond, 2 * time.Second} {
		inWorld(t, func(t *testing.T, w world) {
			var log fixture.LogBuffer
			w.client = w.redis.Client(log.Option())
			pool, lock := newSlowRows(w, time.Hour), inRows[int](w, "row:", "rows").Locker(1)
			offer := func() {
				var all sync.WaitGroup
				for range 200 {
					ctx := w.within(deadline)
					all.Go(func() {
						_ = sqltx.NewWith(pool).Run(ctx, lock, ignoringTx(func(ctx context.Context) error { return sleep(ctx, 300*time.Millisecond) }))
					})
					time.Sleep(70 * time.Millisecond)
				}
				all.Wait()
				synctest.Wait()
			}
			offer()
			require.Zero(t, log.Count(hot), log.String())
			require.Positive(t, log.Count(stalled))

			err := sqltx.NewWith(pool).Run(w.within(deadline), lock, w.work)
			requireNotCommitted(t, err, context.DeadlineExceeded, false)
			require.ErrorContains(t, err, "in table rows")

			pool.takes.Store(0)
			offer()
			require.Equal(t, 1, log.Count(hot), "with a free row, the same calls are too many for the lock")
		})
	}
}
