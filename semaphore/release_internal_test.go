package semaphore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// A failover can start several repetitions of one release, while Unlock still reads its result.
func TestRepetitionsOfAReleaseShareNoState(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		permits := NewExpirable(fixture.Open(t, server.URL()), "exports", Total(1))
		r := ref.InternalOf(fixture.Take(t, permits)).(*hold).newRelease(0)
		r.ticketUnspent = true
		for _, retry := range []*counter.BackgroundRetry{r.retryInBackground(), r.retryInBackground()} {
			require.NoError(t, retry.Await(t.Context()))
		}
		require.True(t, r.ticketUnspent, "a repetition has written to the first release")
		fixture.IsFree(t, permits)
	})
}
