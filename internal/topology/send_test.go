package topology

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A request to a slot on its way is sent again only if its answer can still come in time: one that
// is cut off leaves everybody in doubt.
func TestRequestIsNotRepeatedWithoutTimeForItsReply(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for left, repeated := range map[time.Duration]bool{
			20*time.Millisecond + minTimeForRetry - 1: false,
			20*time.Millisecond + minTimeForRetry:     true,
		} {
			ctx, cancel := context.WithTimeout(t.Context(), left)
			require.Equal(t, repeated, sleepForMigration(ctx, 0), left)
			cancel()
		}
	})
}
