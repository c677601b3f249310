package fairlock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// The server has not seen the script for leaving, and the process does nothing after the call.
func TestDistantWaiterHasLeftTheQueueWhenItsCallReturns(t *testing.T) {
	t.Parallel()
	for limit := 300 * time.Millisecond; limit < 1500*time.Millisecond; limit += size.Sampled(130*time.Millisecond, 520*time.Millisecond) {
		fixture.Virtual(t, func(t *testing.T) {
			r := fixture.New(t)
			hold := r.Take(fairlock.New(r.Other, fixture.LockName))
			r.Relay.Delay(40*time.Millisecond, 40*time.Millisecond)
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := fairlock.New(r.Client, fixture.LockName).Lock(ctx)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Equal(t, []string{fixture.LockName}, fixture.Locks(r.Server.Snapshot(t).Keys()), limit)
			r.Release(hold)
		})
	}
}
