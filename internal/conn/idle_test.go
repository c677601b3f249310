package conn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// afterAFreeze returns a node and its connection, on which nothing has come for an hour.
func afterAFreeze(t *testing.T, server *redistest.Server) (*Server, *Conn) {
	t.Helper()
	n := serverAt(t, server.Addr(), config.Config{Timeout: time.Minute})
	conn, err := n.Conn(t.Context())
	require.NoError(t, err)
	require.False(t, conn.mayBeBroken())
	conn.socket.maxReplyGap = -time.Hour // the pings go on here
	return n, conn
}

func TestConnectionIsReplacedAfterTheProcessWasFrozen(t *testing.T) {
	t.Parallel()
	n, old := afterAFreeze(t, redistest.Start(t))
	conn, err := n.Conn(t.Context())
	require.NoError(t, err)
	require.NotSame(t, old, conn)
}

func TestSuspectConnectionIsUsedWhileTheServerTakesNoNewOne(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	n, old := afterAFreeze(t, server)
	server.Do(t, "CONFIG", "SET", "maxclients", "1")
	for range 3 { // also during the pause after the attempt
		conn, err := n.Conn(t.Context())
		require.NoError(t, err)
		require.Same(t, old, conn)
		require.NoError(t, conn.Do(t.Context(), conn.B().Ping().Build()).Error())
	}
}
