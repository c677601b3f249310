package upkeep

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/session"
)

func TestPaceStartsSmallAfterASlowFailureAndGrowsWithSuccess(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	s := &session.Session{Config: config.Config{Timeout: 3 * time.Second}}
	pace := NewCleanUpLimiter(s, 30)
	for range 3 {
		for _, step := range []struct {
			name              string
			succeeded, failed int
			took              time.Duration
			size              int
		}{
			{"quick failure at the full size", 0, 30, 1000 * ms, 30},
			{"slow failure", 29, 1, 1001 * ms, 4},
			{"quick failure", 0, 4, ms, 4},
			{"half a round", 2, 0, ms, 4},
			{"quick success", 4, 0, 500 * ms, 8},
			{"slow success", 8, 0, 501 * ms, 10},
			{"some fail for their own reasons", 6, 4, ms, 16},
			{"very slow success", 16, 0, 3001 * ms, 17},
			{"the limit", 17, 0, ms, 30},
		} {
			pace.AdaptLimitLocked(CleanUpResults{step.succeeded, step.failed, step.succeeded + step.failed, step.took})
			require.Equal(t, step.size, pace.LimitLocked(), step.name)
		}
	}
}

func TestOnlyCleanUpsThatWereSentCountAsFailed(t *testing.T) {
	t.Parallel()
	var result CleanUpResults
	for _, err := range []error{
		nil, reqerr.MarkFailedRequest(context.DeadlineExceeded),
		reqerr.MarkFailedRequest(&conn.NotSentError{Err: context.DeadlineExceeded}), reqerr.MarkFailedRequest(conn.ErrNoMaster),
	} {
		result.CountResult(err)
	}
	require.Equal(t, CleanUpResults{Succeeded: 1, Failed: 1}, result)
}
