package open_test

import (
	"bytes"
	"log/slog"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// An owner in Redis leads to a process: by the name of its connections, and by the log.
func TestConnectionsAndLogSayWhichClientItIs(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	host, err := os.Hostname()
	require.NoError(t, err)
	for label, want := range map[string]string{"": host + "/" + strconv.Itoa(os.Getpid()), "orders-3": "orders-3"} {
		var log bytes.Buffer
		debug := redlatch.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
		client, err := redlatch.Open(t.Context(), redistest.Unhurried(config.Config{Servers: config.Single(server.URL()), OwnerLabel: label}), debug)
		require.NoError(t, err)
		name := "redlatch:" + want + ":" + client.ID()
		require.Equal(t, name, newest(t, server).Name)
		require.NoError(t, client.Close())
		require.Contains(t, log.String(), "client="+client.ID()+" connections="+name+" masters=["+server.Addr()+"]")
	}
	fixture.Open(t, server.URL(), func(c *config.Config) { c.ClientName = "mine" })
	require.Equal(t, "mine", newest(t, server).Name)
}

// newest is the last connection that was made. Older ones may not have ended yet.
func newest(t *testing.T, server *redistest.Server) redistest.ClientInfo {
	t.Helper()
	clients := server.Clients(t, "")
	return clients[len(clients)-1]
}

// Some proxies refuse names.
func TestServerThatRefusesNamesIsUsedWithout(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for _, words := range []string{"ERR unknown command 'CLIENT'", "ERR Syntax error in HELLO option 'setname'"} {
		relay := redistest.NewRelay(t, server)
		relay.OnRequest(func(cmd []string) redistest.Action {
			if redistest.Sends("HELLO", "SETNAME")(cmd) || redistest.Sends("CLIENT", "SETNAME")(cmd) {
				return redistest.AnswerError(words)
			}
			return redistest.Pass()
		})
		client := fixture.Open(t, "redis://"+relay.Addr())
		require.Empty(t, newest(t, server).Name)
		require.NoError(t, client.Close())
	}
}
