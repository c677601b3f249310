package replication_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/fault"
)

// A grant can fail until the connection is known to be broken, but not for want of the replica.
func TestNoGrantOnANewConnectionFailsForAReplicaThatHasLeft(t *testing.T) {
	virtual(t, func(t *testing.T) {
		master, replica := two(t)
		top, line, _ := committing(t, master, func(c *config.Config) {
			c.Servers = config.MasterSlave("redis://"+c.Servers.Addresses()[0].Addr, replica.URL())
		})
		require.NoError(t, grant(t.Context(), top, "one"))
		replica.Kill(t)
		master.ResetStats(t)
		line.Cut()
		for cut := time.Now(); ; time.Sleep(time.Millisecond) {
			err := grant(t.Context(), top, "two")
			if err == nil {
				break
			}
			require.NotErrorIs(t, err, fault.ErrNotReplicated)
			require.Less(t, time.Since(cut), 15*time.Second, "no grant: %v", err)
		}
		require.Zero(t, master.CommandStats(t)["wait"])
	})
}
