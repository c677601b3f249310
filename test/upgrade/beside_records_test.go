//go:build upgrade

package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// longHolds are the kinds and the names of the locks in a fixture of records.
var longHolds = [][2]string{{"plain", "plain"}, {"write", "{tagged}"}, {"permit", "permit"}}

// holdForLong returns when a process of the program has stored a record for each of longHolds.
func holdForLong(t *testing.T, program string) (*redistest.Server, *peer) {
	t.Helper()
	server := redistest.Start(t)
	p := start(t, program, server, "")
	for _, lock := range longHolds {
		p.expect(t, "held", "try", lock[0], lock[1])
	}
	require.Eventually(t, func() bool {
		return len(server.Do(t, "KEYS", "*:held:*").Texts()) == len(longHolds)
	}, patience, 100*time.Millisecond)
	return server, p
}

// ignoresRecords checks that a record neither frees nor blocks a lock for another program.
func ignoresRecords(t *testing.T, current, released string) {
	server, holder := holdForLong(t, current)
	other := start(t, released, server, "")
	for _, lock := range longHolds {
		other.expect(t, "taken", "try", lock[0], lock[1])
		holder.expect(t, "ok", "unlock", lock[1])
		other.expect(t, "held", "try", lock[0], lock[1])
	}
}
