package sqltx_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func debitSlowly(ctx context.Context, _ *transaction) error { return sleep(ctx, 20*time.Second) }

func TestRecordNamesTheFunctionInTheTransaction(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w world) {
		call := fixture.Go(t, func() error { return w.db.Run(t.Context(), w.lock, debitSlowly) })
		time.Sleep(15 * time.Second)
		seen, err := w.lock.Inspect(t.Context())
		require.NoError(t, err)
		require.Len(t, seen.Holders, 1)
		require.Regexp(t, `^sqltx_test.debitSlowly \(record_test.go:\d+\)$`, seen.Holders[0].Code)
		require.NoError(t, call.Ends())
	})
}
