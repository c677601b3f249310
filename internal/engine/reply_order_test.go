package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// test/failover has the races of all other grants. A local hand-off has no request to hold up, so
// this test stops Unlock between the end of its hold and the hand-off.
func TestLocalHandOffDisplacesNoLaterGrant(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		e, _ := openEngine(t, config.Config{Servers: config.Single(server.URL()), HandOffWindow: time.Minute})
		l := NewLock(e, "order:1001", passingKind(true), LockOptions{})
		hold, err := e.Acquire(t.Context(), l, freshTerms())
		require.NoError(t, err)
		waiter := e.queued(t.Context(), l, freshTerms())
		leave := e.backlog(l)
		unlock := &unlockCall{hold: hold, ctxWasLiveAtStart: true}
		_, err = unlock.registerAndEndHold(e.now())
		require.NoError(t, err)

		server.Do(t, "DEL", l.Key)
		tryOnce := freshTerms()
		tryOnce.Wait = 0
		rival, err := e.Acquire(t.Context(), l, tryOnce)
		require.NoError(t, err)

		result := unlock.releaseAndAwaitResult(t.Context())
		unlock.unregisterCall(result.unlockStage)
		leave()
		require.NoError(t, rival.Err())
		require.ErrorIs(t, result.errForCaller, fault.ErrLost)
		require.NoError(t, rival.Unlock(t.Context()))
		next, err := waiter.admitAndRun(t)
		require.NoError(t, err)
		require.NoError(t, next.Unlock(t.Context()))
	})
}
