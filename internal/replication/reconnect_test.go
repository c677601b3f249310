package replication_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// A grant can fail until the connection is known to be broken, but not for want of the replica.
func TestNoGrantOnANewConnectionFailsForAReplicaThatHasLeft(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		master, replica := two(t)
		top, line, _ := committing(t, master, func(c *config.Config) {
			c.Servers = config.MasterSlave("redis://"+c.Servers.Addresses()[0].Addr, replica.URL())
		})
		require.NoError(t, grant(t.Context(), top, "one"))
		replica.Kill(t)
		master.ResetStats(t)
		line.Cut()
		fixture.Until(t, func() bool {
			err := grant(t.Context(), top, "two")
			require.NotErrorIs(t, err, fault.ErrNotReplicated)
			return err == nil
		}, "a grant")
		require.Zero(t, master.CommandStats(t)["wait"])
	})
}
