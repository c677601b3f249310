package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reqerr"
)

// Redis has refused another waiter of the queue during the call, and then the call's attempt is cut
// off.
func TestWhichAttemptThatIsCutOffMeansBusy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		priority Priority
		isRetry  bool
		lasts    time.Duration
		busy     bool
	}{
		"a retry":                        {InOrder, true, SlowReply / 2, true},
		"a retry for permits":            {Invited, true, SlowReply / 2, true},
		"a slow retry":                   {InOrder, true, SlowReply, false},
		"a first attempt":                {Invited, false, SlowReply / 2, false},
		"a re-entry":                     {Reenters, true, SlowReply / 2, false},
		"an owner that may have a value": {TryFirst, true, SlowReply / 2, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.lasts)
			defer cancel()
			qs := newQueues()
			refused, cutOff := join(t.Context(), qs), join(ctx, qs)
			defer cutOff.End()
			cutOff.priority = c.priority
			refused.recordEvidence(Outcome{Result: Busy})
			refused.LeaveQueueAndAwaitHandOff(nil)
			if c.isRetry {
				cutOff.beginRetry()
			}
			<-cutOff.Requests.Done()
			require.Equal(t, c.busy, cutOff.recordEvidence(Failure(reqerr.MarkFailedRequest(context.DeadlineExceeded))), name)
			_, outage := cutOff.readEvidence()
			require.Equal(t, c.busy, outage == nil, name)
		})
	}
}

func TestRefusalBeforeACallDoesNotExcuseItsAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		qs := newQueues()
		refused := join(t.Context(), qs)
		refused.recordEvidence(Outcome{Result: Busy})
		time.Sleep(time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), SlowReply/2)
		defer cancel()
		cutOff := join(ctx, qs)
		defer cutOff.End()
		refused.LeaveQueueAndAwaitHandOff(nil)
		cutOff.beginRetry()
		<-cutOff.Requests.Done()
		require.False(t, cutOff.recordEvidence(Failure(reqerr.MarkFailedRequest(context.DeadlineExceeded))))
		require.ErrorIs(t, cutOff.withOutage(context.DeadlineExceeded), fault.ErrUnavailable)
	})
}
