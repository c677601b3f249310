package wait

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// reentry is what a server says to an owner that holds a value in another group.
func reentry(t *testing.T) error {
	client := redistest.Start(t).Client(t)
	script := "return redis.error_reply('" + reply.GroupReentryCode + " 1')"
	return client.Do(t.Context(), client.B().Eval().Script(script).Numkeys(0).Build()).Error()
}

// Callers that try again at once join while others still leave. If the old error reached them too,
// nobody would ever ask the server again.
func TestErrorOfTheServerDoesNotEndWaitersThatComeLater(t *testing.T) {
	t.Parallel()
	qs := newQueues()
	first, second := join(t.Context(), qs), join(t.Context(), qs)
	down := reqerr.MarkFailedRequest(errors.New("the server is down"))
	first.LeaveQueueAndAwaitHandOff(down)
	_, _, queueErr := second.queueStatus()
	require.Equal(t, down, queueErr)
	later := join(t.Context(), qs)
	second.LeaveQueueAndAwaitHandOff(queueErr)
	isFirst, _, queueErr := later.queueStatus()
	require.True(t, isFirst)
	require.NoError(t, queueErr)
}

// A waiter with a short limit can end while the server does not answer, and an owner can meet its
// own hold in another group. Those behind it may still get the lock.
func TestWaiterThatEndsForAReasonOfItsOwnDoesNotEndThoseBehindIt(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, end := range map[string]struct {
		ctx context.Context
		err error
	}{
		"its time is over":   {ended, reqerr.MarkFailedRequest(reqerr.ErrNoAnswer)},
		"its owner holds it": {t.Context(), reqerr.MarkFailedRequest(reentry(t))},
	} {
		qs := newQueues()
		first, second := join(end.ctx, qs), join(t.Context(), qs)
		first.LeaveQueueAndAwaitHandOff(end.err)
		isFirst, _, queueErr := second.queueStatus()
		require.True(t, isFirst, name)
		require.True(t, second.isAwake(), name)
		require.NoError(t, queueErr, name)
	}
}

// The first waiter could not ask the server for a moment. Those behind it hear of an outage only as
// long as it lasts, and never of how another call has ended.
func TestOutageIsOverWhenTheFirstWaiterGetsTheLock(t *testing.T) {
	t.Parallel()
	qs := newQueues()
	first, second := join(t.Context(), qs), join(t.Context(), qs)
	first.recordEvidence(Failure(context.Canceled))
	first.recordEvidence(Failure(reqerr.MarkFailedRequest(reentry(t))))
	require.Equal(t, fault.ErrNotAcquired, second.withOutage(fault.ErrNotAcquired))
	first.recordEvidence(Failure(reqerr.MarkFailedRequest(errors.New("connection refused"))))
	require.ErrorIs(t, second.withOutage(fault.ErrNotAcquired), fault.ErrUnavailable)

	first.SetHolderLocked(&first.owner, qs.session.Now())
	first.LeaveQueueAndAwaitHandOff(nil)
	require.Equal(t, fault.ErrNotAcquired, second.withOutage(fault.ErrNotAcquired))
}

// The named owner of a grouped lock asks before those in front of it, but not too early.
func TestWaiterThatMayAskOnceDoesNotAskTooEarly(t *testing.T) {
	t.Parallel()
	qs := newQueues()
	first, named := join(t.Context(), qs), join(t.Context(), qs)
	first.queue.notBefore, named.priority = clock.Instant(time.Hour), TryFirst
	refusal, _ := named.AdmitLocked(0)
	require.Equal(t, Early, refusal.Result)
	named.refused = true
	refusal, _ = named.AdmitLocked(0)
	require.Equal(t, Behind, refusal.Result)
	named.priority = Reenters
	_, admitted := named.AdmitLocked(0)
	require.True(t, admitted)
}

// The lease goes on while the answer is on its way. A waiter must not sleep for longer than that.
func TestSlowAnswerDoesNotLengthenTheSleep(t *testing.T) {
	t.Parallel()
	const ttl, sent = time.Second, clock.Instant(time.Minute)
	asked := Outcome{TTL: ttl, Sent: sent}
	require.Equal(t, ttl, asked.ttlLeft(sent.Add(time.Millisecond)))
	require.Less(t, asked.ttlLeft(sent.Add(900*time.Millisecond)), 200*time.Millisecond)
	require.Zero(t, asked.ttlLeft(sent.Add(time.Hour)))
	endless := Outcome{TTL: -time.Millisecond, Sent: sent}
	require.Equal(t, endless.TTL, endless.ttlLeft(sent.Add(time.Hour)))
}
