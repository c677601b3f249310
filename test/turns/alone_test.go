package turns_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// While a lock has a line, each attempt costs the server many times as much as that for a free one.
func TestBusyServiceThatIsAloneHasALineOnlyDuringItsPauses(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		lock := n.start(service{trip: usual})
		sections, withLine := 0, int64(0)
		for end := time.Now().Add(3 * time.Second); time.Now().Before(end); sections++ {
			release := lock()
			withLine += n.lines()
			release()
		}
		require.Greater(t, sections, 500)
		require.Zero(t, withLine, "of %d sections", sections)
	})
}

// Otherwise the server would send it a message for each of its own releases.
func TestBusyServiceThatIsAloneListensOnlyDuringItsPauses(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		lock := n.start(service{trip: usual})
		for end := time.Now().Add(1500 * ms); time.Now().Before(end); {
			lock()()
		}
		listeners, err := n.redis.Do("PUBLISH", "redisson_lock__channel:{"+name+"}", "2")
		require.NoError(t, err)
		require.Equal(t, int64(0), listeners)
	})
}
