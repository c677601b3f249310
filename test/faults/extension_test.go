package faults_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestExtensionWaitsForReplicas(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		servers := redistest.StartReplicated(t, 1)
		r := fixture.NewOfMaster(t, servers, fixture.NoRetry)
		hold := r.Take(r.Lock())
		servers.Replicas()[0].Stop(t)
		require.ErrorIs(t, hold.Extend(t.Context(), time.Minute), redlatch.ErrNotReplicated)
		servers.Replicas()[0].Cont(t)
		time.Sleep(time.Hour)
		r.Release(hold)
	})
}
