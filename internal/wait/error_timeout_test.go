package wait

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/session"
)

// The wait limit ends before Redis has refused the call, so the call wants one more attempt. The
// orphan (an earlier attempt whose caller has left) has been released by then.
func TestAttemptAfterTheLimitIsSkippedOnlyIfTooLateBehindAnOrphan(t *testing.T) {
	t.Parallel()
	const near, far = session.CancelGrace - time.Millisecond, session.CancelGrace + time.Millisecond
	for name, c := range map[string]struct {
		lastOrphan uint64
		roundTrip  time.Duration
		want       error
	}{
		"far away, behind an orphan": {1, far, errOrphan},
		"near, behind an orphan":     {1, near, nil},
		"far away, without orphans":  {0, far, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &call{free: true}
			w.Begin(t.Context(), newQueues(), w, Params[*call]{Key: order, Owner: &w.owner, Wait: time.Second})
			defer w.End()
			w.beginToWait()
			w.lastOrphan, w.roundTrip = c.lastOrphan, c.roundTrip
			<-w.Context().Done()
			require.ErrorIs(t, w.timeoutResult(fault.ErrNotAcquired), c.want, name)
			require.Equal(t, c.want != nil, w.free, "%s: the lock is still free", name)
		})
	}
}
