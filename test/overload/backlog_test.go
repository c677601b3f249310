package overload_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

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
