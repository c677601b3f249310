package faults_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// Linux resends the data of a closed socket for about 102 s.
func TestRequestThatTheKernelResendsFreesNoLock(t *testing.T) {
	t.Parallel()
	for _, request := range []string{"Extend", "Unlock"} {
		t.Run(request, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r, hour := fixture.New(t), redlatch.WithLease(time.Hour)
				owner := redlatch.WithThreadID(t.Context(), 7)
				first := r.TakeAs(owner, r.Lock(), hour)
				resent := make(chan struct{})
				late := r.Relay.Next(redistest.SendsScript(fixture.LockName), redistest.HoldRequest(resent))
				if request == "Extend" {
					_ = first.Extend(t.Context(), 10*time.Second) // only the late copy matters
				}
				r.Release(first)
				second := r.TakeAs(owner, r.Lock(), hour)
				time.Sleep(105 * time.Second)
				close(resent)
				late.AwaitReply(t)
				time.Sleep(11 * time.Second)
				require.NoError(t, second.Err())
				r.RequireSoleHolder(second, 1)
			})
		})
	}
}
