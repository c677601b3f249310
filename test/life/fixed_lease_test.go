package life_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/semaphore"
)

func TestEndOfAFixedLeaseNamesItsOption(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		permits := semaphore.NewExpirable(r.Client, "permits")
		_, err := permits.TrySetPermits(t.Context(), 1)
		require.NoError(t, err)
		locks := map[string]redlatch.Locker{"permits": permits}
		for name, kind := range fixture.EveryKind() {
			locks[name] = kind(r.Client, name)
		}
		for name, lock := range locks {
			hold := r.Take(lock, redlatch.WithLease(time.Second))
			time.Sleep(2 * time.Second)
			require.ErrorIs(t, hold.Err(), redlatch.ErrLost, name)
			require.ErrorContains(t, hold.Err(), "its lease expired because a lease from WithLease is not renewed", name)

			hold = r.Take(lock, redlatch.WithMaxHold(time.Second))
			time.Sleep(time.Minute)
			require.ErrorIs(t, hold.Err(), redlatch.ErrLost, name)
			require.NotContains(t, hold.Err().Error(), "WithLease", name)
		}
	})
}
