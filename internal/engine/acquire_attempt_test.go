package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/reqerr"
)

func TestCallThatEndsBehindARequestOfItsOwnerIsAnOutageOnlyWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	for result, outage := range map[time.Duration]bool{2 * time.Millisecond: false, time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			e := bare(config.Config{})
			l := NewLock(e, "order:1001", plainKind, LockOptions{})
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			a := e.call(ctx, l, acquire.Params{Owner: ownership.Owner{Thread: 1}})
			defer a.waiter.End()
			a.ownerState.takeSlot()
			defer time.AfterFunc(result, a.ownerState.releaseSlot).Stop()
			err := a.Attempt().Err
			require.Error(t, err)
			require.Equal(t, outage, reqerr.IsFailedRequest(err))
			require.Equal(t, outage, a.ownerState.requestLockTaken)
		})
	}
}
