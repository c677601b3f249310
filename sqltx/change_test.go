package sqltx_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/flight"
)

func TestChangeOfACacheBelongsAroundTheTransaction(t *testing.T) {
	inWorld(t, func(t *testing.T, w world) {
		prices := flight.NewGroup[int](w.client, "lock:price:", time.Second)
		remove := func(context.Context, string) error { w.record("remove"); return nil }

		err := w.db.Run(t.Context(), w.lock, func(ctx context.Context, tx *transaction) error {
			return prices.Change(ctx, "tea", remove, func(ctx context.Context) error { return w.work(ctx, tx) })
		})
		require.ErrorContains(t, err, "run the transaction inside its write")
		require.Equal(t, []string{"begin", "rollback"}, w.history())

		require.NoError(t, prices.Change(t.Context(), "tea", remove, func(ctx context.Context) error {
			return w.db.Run(ctx, w.lock, w.work, redlatch.WithWait(time.Second))
		}))
		require.Equal(t, []string{"remove", "begin", "work", "commit", "remove"}, w.history()[2:])
	})
}
