package sqltx_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/sqltx"
)

func TestMaxHoldNeitherCutsACommitShortNorChangesItsResult(t *testing.T) {
	const duplicateKey = stateError("23505")
	limit := redlatch.WithMaxHold(2 * time.Second)
	for answer, want := range map[error]error{nil: nil, duplicateKey: duplicateKey, errors.New("EOF"): sqltx.ErrMaybeCommitted} {
		inWorld(t, func(t *testing.T, w world) {
			w.commitTakes, w.commitErr = 10*time.Second, answer
			for _, lock := range []redlatch.Locker{w.lock, inRows[int](w, "row:", "rows").Locker(1)} {
				own := w.db.Run(t.Context(), lock, w.work, limit)
				outer := redlatch.Run(t.Context(), lock, func(ctx context.Context) error { return w.db.Run(ctx, lock, w.work) }, limit)
				for _, err := range []error{own, outer} {
					require.ErrorIs(t, err, want)
					require.NotErrorIs(t, err, redlatch.ErrLost)
				}
			}
		})
	}
}

func TestMaxHoldRollsBackWorkThatOutlastsIt(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		err := w.db.Run(t.Context(), w.lock, ignoringTx(func(context.Context) error {
			time.Sleep(3 * time.Second)
			return nil
		}), redlatch.WithMaxHold(2*time.Second))
		requireNotCommitted(t, err, redlatch.ErrLost, true)
		require.Equal(t, []string{"begin", "rollback"}, w.history())
	})
}
