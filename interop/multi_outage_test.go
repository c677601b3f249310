//go:build interop

package interop

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// The unlock() of Redisson's multi-lock stops at a member whose master is dead, and the watchdog
// keeps renewing the members behind it. The manual's finally block must free those members.
func TestJavaKeepsMembersOfAMultiLockUnlessItCallsUnlockAsync(t *testing.T) {
	t.Parallel()
	c := redistest.StartCluster(t, redistest.WithMasters(2), redistest.WithReplicas(0),
		redistest.WithConfig("cluster-require-full-coverage", "no"))
	dead, live := c.Nodes()[0], c.Nodes()[1]
	for tag, master := range map[string]*redistest.Node{"dead": dead, "live": live} {
		if c.MasterOf(t, tag) != master {
			c.MoveSlot(t, c.Slot(tag), master)
		}
	}
	client, err := redlatch.Open(t.Context(), config.Config{Servers: c.Servers()})
	require.NoError(t, err)
	defer func() { require.NoError(t, client.Close()) }()
	input, output := startOutage(t, "MultiOutage.java", "### A multi-lock in Java", live.URL())
	says := func(want string) {
		t.Helper()
		require.True(t, output.Scan(), "the JVM has ended")
		require.Equal(t, want, output.Text())
	}
	prolong := func(name string) {
		t.Helper()
		require.EqualValues(t, 1, live.Do(t, "PEXPIRE", name, "3600000").Int(), name)
	}
	says("locked")

	dead.Kill(t)
	// Neither member may expire, even if the dead master delays the renewals.
	prolong("{live}plain")
	prolong("{live}manual")
	_, err = fmt.Fprintln(input)
	require.NoError(t, err)
	says("threw")
	says("returned")

	hold, err := rlock.New(client, "{live}manual").TryLock(bounded(t))
	require.NoError(t, err, "the manual's finally block must free the healthy member")
	require.NoError(t, hold.Unlock(bounded(t)))

	prolong("{live}plain")
	renewed := func() bool { return live.TTL(t, "{live}plain") <= outageLease }
	require.Eventually(t, renewed, patience, lookEvery, "unlock() has stopped the watchdog")
	_, err = rlock.New(client, "{live}plain").TryLock(bounded(t))
	require.ErrorIs(t, err, redlatch.ErrNotAcquired)
}
