package sqltx_test

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/sqltx"
)

func failing(context.Context) error { return errWork }

func TestFailedJoinRollsBackBeforeItReturns(t *testing.T) {
	for name, fail := range map[string]func(context.Context, world){
		"error":        func(ctx context.Context, w world) { _ = w.join(ctx, failing) },
		"missing lock": func(ctx context.Context, w world) { _ = w.db.Join(ctx, rlock.New(w.client, "other"), w.work) },
		"nil lock":     func(ctx context.Context, w world) { _ = w.db.Join(ctx, nil, w.work) },
		"panic": func(ctx context.Context, w world) {
			defer func() { _ = recover() }()
			_ = w.join(ctx, func(context.Context) error { panic(errWork) })
		},
	} {
		inWorld(t, func(t *testing.T, w world) {
			w.rollbackTakes = 10 * time.Millisecond
			err := w.run(t.Context(), func(ctx context.Context) error {
				fail(ctx, w)
				w.record("goes on")
				require.True(t, w.locked(), name)
				return nil
			})
			require.ErrorContains(t, err, "an error from Join was ignored", name)
			require.NotErrorIs(t, err, sqltx.ErrMaybeCommitted, name)
			require.Equal(t, []string{"begin", "rollback", "goes on"}, w.history(), name)
		})
	}
}

// The later calls already wait for their turn when the first one fails.
func TestNoJoinStartsAfterAFailedOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.rollbackTakes = 10 * time.Millisecond
		var later [20]error
		err := w.run(t.Context(), func(ctx context.Context) error {
			var all sync.WaitGroup
			defer all.Wait()
			return w.join(ctx, func(context.Context) error {
				for i := range later {
					all.Go(func() { later[i] = w.db.Join(ctx, w.lock, w.work) })
				}
				synctest.Wait()
				return errWork
			})
		})
		require.Same(t, errWork, err)
		for _, err := range later {
			requireNotCommitted(t, err, errWork, false)
		}
		require.Equal(t, []string{"begin", "rollback"}, w.history())
	})
}

func TestRunMatchesTheFirstFailureOfAJoin(t *testing.T) {
	errOwn := errors.New("the order was refused")
	for _, ofWork := range []error{sql.ErrTxDone, errOwn} {
		inWorld(t, func(t *testing.T, w world) {
			err := w.run(t.Context(), func(ctx context.Context) error {
				_ = w.join(ctx, failing)
				_ = w.db.Join(ctx, nil, w.work)
				return ofWork
			})
			requireNotCommitted(t, err, errWork, true)
			require.ErrorIs(t, err, ofWork)
			require.NotContains(t, err.Error(), "need a lock")
		})
	}
}

func TestFailedJoinInterruptsNoConnection(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.db = sqltx.NewWith(exclusivePool{w.database})
		err := w.run(t.Context(), func(ctx context.Context) error {
			_ = w.join(ctx, failing)
			require.ErrorIs(t, w.db.Join(ctx, w.lock, w.work), redlatch.ErrNotStarted)
			w.record("goes on")
			return nil
		})
		requireNotCommitted(t, err, errWork, true)
		require.Equal(t, []string{"begin", "goes on", "rollback"}, w.history())
	})
}

func TestFailedJoinWaitsOneSecondForASilentRollback(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		w.rollbackTakes = time.Hour
		err := w.run(t.Context(), func(ctx context.Context) error {
			began := time.Now()
			err := errors.Join(w.join(ctx, failing), w.join(ctx, nothing))
			require.Equal(t, time.Second, time.Since(began))
			return err
		})
		requireNotCommitted(t, err, errWork, true)
	})
}

func TestJoinThatCommitsAndFailsIsInDoubt(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		require.ErrorIs(t, w.run(t.Context(), func(ctx context.Context) error {
			return w.db.Join(ctx, w.lock, func(_ context.Context, tx *transaction) error { return errors.Join(tx.Commit(), errWork) })
		}), sqltx.ErrMaybeCommitted)
	})
}

func TestJoinThatIsRefusedDuringTheCommitRollsNothingBack(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		lock := inRows[int](w, "row:", "rows").Locker(1)
		var kept context.Context
		var refusal error
		db := sqltx.NewWith(beforeCommit{w.database, func() { refusal = w.join(kept, nothing) }})
		require.NoError(t, db.Run(t.Context(), lock, ignoringTx(func(ctx context.Context) error { kept = ctx; return nil })))
		requireRefused(t, refusal)
		require.Equal(t, []string{"commit"}, w.history()[2:])
	})
}

// beforeCommit is a pool whose transactions call a function before they commit.
type beforeCommit struct {
	*database
	call func()
}

type hookedTx struct {
	sqltx.Transaction[*transaction]
	beforeCommit func()
}

func (p beforeCommit) Begin(ctx context.Context) (sqltx.Transaction[*transaction], error) {
	tx, err := p.database.Begin(ctx)
	return hookedTx{tx, p.call}, err
}

func (t hookedTx) Commit() error {
	t.beforeCommit()
	return t.Transaction.Commit()
}
