package leader_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/redlatchtest"
)

func TestLeaderThatFinishesJustAfterItsMaxHoldIsNotCalledAgain(t *testing.T) {
	t.Parallel()
	withEveryKind(t, func(t *testing.T, _ *redlatchtest.Server, lock redlatch.Locker) {
		began, err := terms(t, redlatch.With(lock, redlatch.WithMaxHold(time.Second)), func(context.Context) error {
			time.Sleep(2 * time.Second)
			return nil
		})
		require.NoError(t, err)
		require.Len(t, began, 1)
	})
}

func TestLeaderThatItsMaxHoldHasStoppedCampaignsAgain(t *testing.T) {
	t.Parallel()
	withEveryKind(t, func(t *testing.T, _ *redlatchtest.Server, lock redlatch.Locker) {
		began, err := terms(t, redlatch.With(lock, redlatch.WithMaxHold(time.Second)), func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		})
		require.NoError(t, err)
		require.Len(t, began, 4)
	})
}
