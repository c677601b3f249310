package open_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

const secret = "hunter2hunter2"

// TestRecommendedACLIsEnough looks for the passwords of a cluster and of sentinels.
func TestPasswordsAreShownNowhere(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithPassword(secret))
	address := "redis://" + server.Addr() // with the password in it, a wrong one is refused before the server is asked
	for _, cfg := range []config.Config{
		{Servers: config.Single(server.URL())}, {Servers: config.Single(address), Password: secret},
		{Servers: config.MasterSlave(server.URL())}, {Servers: config.MasterSlave(address), Password: secret},
		{Servers: config.Replicated(server.URL())}, {Servers: config.Replicated(address), Password: secret},
	} {
		requirePasswordsHidden(t, cfg)
	}
}

// requirePasswordsHidden opens a client with the passwords and is refused with a wrong one. Then it
// looks for them in the logs, the errors, and in all that can be printed.
func requirePasswordsHidden(t *testing.T, cfg config.Config) {
	t.Helper()
	logs := &fixture.LogBuffer{}
	debug := redlatch.WithLogger(slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug})))
	client := fixture.Client(t, cfg, nil, debug)
	lock := rlock.New(client, "app:secret")
	hold, err := lock.TryLock(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, hold.Unlock(t.Context())) }()

	complete, err := cfg.WithDefaults()
	require.NoError(t, err)
	wrong := cfg
	wrong.Password = secret + "!"
	refused := fixture.OpenRefused(t, wrong, debug)
	shown := []byte(logs.String())
	for _, v := range []any{cfg, complete, wrong, &cfg, struct{ Redis config.Config }{complete}, client, lock, hold, refused} {
		encoded, err := json.Marshal(v)
		shown = fmt.Appendf(shown, "%v %+v %#v %s %v\n", v, v, v, encoded, err)
	}
	require.NotContains(t, string(shown), secret)
}

func TestLoggedCredentialsShowNoPassword(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	c := config.Credentials{Username: "orders", Password: secret}
	slog.New(slog.NewJSONHandler(&out, nil)).Info("new token", "value", c, "pointer", &c,
		"inside", struct{ Login config.Credentials }{c}, "list", []*config.Credentials{&c})
	require.Equal(t, 4, strings.Count(out.String(), "orders"))
	require.NotContains(t, out.String(), secret)
}

func TestEchoOfALogInShowsNoPassword(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("rename-command", `HELLO ""`), redistest.WithConfig("rename-command", `AUTH ""`))
	fixed := config.Config{Servers: config.Single(server.URL()), Password: secret}
	token := config.Config{Servers: fixed.Servers}
	newVault(strings.Repeat(secret, 50)).use(&token) // Redis quotes only the beginning
	sentinel := config.Config{Servers: config.Sentinel("orders", server.URL()), SentinelPassword: secret}
	for _, cfg := range []config.Config{fixed, token, sentinel} {
		err := fixture.OpenRefused(t, cfg)
		require.ErrorContains(t, err, "unknown command")
		for ; err != nil; err = errors.Unwrap(err) {
			require.NotContains(t, err.Error(), secret)
		}
	}
}

func TestEchoOfARepeatedLogInShowsNoPassword(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithUser("app on >"+secret+" ~* &* +@all"), redistest.WithConfig("rename-command", `AUTH ""`))
	v, logs := newVault(secret), &fixture.LogBuffer{}
	v.lasts = time.Second
	fixture.Client(t, config.Config{Servers: config.Single(server.URL())}, []func(*config.Config){v.use}, logs.Option())
	fixture.Until(t, func() bool { return logs.Count("could not reauthenticate") > 0 })
	require.NotContains(t, logs.String(), secret)
}

func TestReplyWithoutAnEchoStaysWhole(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithUser("app on >"+secret+" ~* &* +@all"), redistest.WithConfig("rename-command", `SELECT ""`))
	servers := config.Single(server.URL())
	for words, cfg := range map[string]config.Config{
		"or user is disabled":             {Servers: servers, Username: "app", Password: "user"},
		"without any password configured": {Servers: servers.WithRESP2(), Password: "password"},
		"SELECT":                          {Servers: servers, Username: "app", Password: secret, Database: 1},
	} {
		err := fixture.OpenRefused(t, cfg)
		require.ErrorContains(t, err, words)
		require.ErrorAs(t, err, new(*rueidis.RedisError))
	}
}
