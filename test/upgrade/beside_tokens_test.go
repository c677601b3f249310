//go:build upgrade

package upgrade

import (
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// countsOnFromClockTokens lets a release take turns with a client that has ClockTokens. The gates
// of the release must tell such tokens apart.
func countsOnFromClockTokens(t *testing.T, released string) {
	server, client := fixture.StartServer(t, func(c *config.Config) { c.ClockTokens = true })
	old := start(t, released, server, filepath.Join(t.TempDir(), "stock.db"))
	old.expect(t, "ok", "exec", stockTable, stockRow)
	last := time.Now().UnixMicro()
	for range 5 {
		hold := fixture.Take(t, fencedlock.New(client, "order"))
		require.Greater(t, hold.Token(), last)
		old.expect(t, "taken", "try", "fenced", "order")
		fixture.Release(t, hold)

		last = hold.Token() + 1
		old.expect(t, "held", "try", "fenced", "order")
		old.expect(t, strconv.FormatInt(last, 10), "token", "order")
		for _, gate := range []string{"redis", "sql"} {
			old.expect(t, "ok", gate, last, "first")
			old.expect(t, "stale", gate, hold.Token(), "late")
		}
		old.expect(t, "ok", "unlock", "order")
	}
}
