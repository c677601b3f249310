package semaphore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/semaphore"
)

func TestCheck_IsRepeatedAndFollowsThePermitThatEndsFirst(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 3)
		cut, intact := r.Take(own.Permits(2), redlatch.WithLease(time.Hour)), r.Take(own, redlatch.WithLease(time.Hour))
		require.NoError(r, other.UpdateLease(r.Context(), semaphore.IDs(cut)[1], 10*time.Second))
		r.Relay.Next(redistest.SendsScript(), redistest.AnswerError("LOADING Redis is loading the dataset in memory"))
		r.Relay.Cut()
		time.Sleep(8 * time.Second)
		require.NoError(r, cut.Err())
		time.Sleep(1500 * ms)
		require.ErrorIs(r, cut.Err(), redlatch.ErrLost)
		r.Release(intact)
	})
}
