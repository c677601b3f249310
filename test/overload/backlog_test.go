package overload_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// The burst leaves more requests in doubt than the server can clean up within one timeout.
func TestSlowServerRecoversFromABacklogOfCleanUps(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		s.relay.LimitScripts(40)
		all := s.offer(load{phases: []phase{{30_000, 10 * ms}, {3, 120 * sec}}, deadline: sec})
		t.Log("the last call failed at", all.lastFailure())
		assert.Less(t, all.lastFailure(), 90*sec)
		s.assertNothingLeft()
	})
}

// Close has one timeout for all releases, which is ten round trips here.
func TestCloseReleasesManyLocksOverASlowRoute(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t)
		s.relay.RoundTrip(300 * ms)
		s.open(1)
		closing := fixture.Go(t, func() error {
			time.Sleep(5 * sec)
			assert.Greater(t, s.clients[0].Stats().Holds, 1200)
			return s.clients[0].Close()
		})
		s.offer(load{phases: []phase{{500, 3 * sec}}, work: time.Minute})
		require.NoError(t, closing.Ends())
		s.assertNothingLeft()
	})
}
