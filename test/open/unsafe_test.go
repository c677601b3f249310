package open_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func requireUnsafe(t *testing.T, err error, words ...string) {
	t.Helper()
	require.ErrorIs(t, err, redlatch.ErrRefused)
	require.NotContains(t, err.Error(), "\n")
	require.NotContains(t, err.Error(), "--", "a flag of the tool")
	for _, w := range words {
		require.ErrorContains(t, err, w)
	}
}

func requireLocks(t *testing.T, cfg config.Config) {
	t.Helper()
	client := fixture.Client(t, cfg, nil)
	fixture.IsFree(t, rlock.New(client, "order"))
	require.NoError(t, client.Close())
}

// asUserWithout returns the config of a user who has all rights but some.
func asUserWithout(t *testing.T, server *redistest.Server, rule string, servers config.Servers) config.Config {
	t.Helper()
	server.Do(t, strings.Fields("ACL SETUSER app reset on >word ~* &* +@all "+rule)...)
	return config.Config{Servers: servers, Username: "app", Password: "word"}
}

func TestOpenRefusesAServerThatEvicts(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("maxmemory", "1gb"), redistest.WithConfig("maxmemory-policy", "volatile-lru"))
	cfg := config.Config{Servers: config.Single(server.URL())}
	requireUnsafe(t, fixture.OpenRefused(t, cfg), server.Addr(), "volatile-lru", "noeviction", "AllowEviction")
	requireLocks(t, config.Config{Servers: cfg.Servers, AllowEviction: true})

	cfg.LazyOpen, cfg.ConnectTimeout = true, time.Hour // a call that waited for a connection would hang
	lock := rlock.New(fixture.Client(t, cfg, nil), "order")
	requireUnsafe(t, fixture.Start(t, lock).Fails(), "volatile-lru")
	server.Do(t, "CONFIG", "SET", "maxmemory-policy", "noeviction")
	fixture.Until(t, func() bool { _, err := lock.TryLock(t.Context()); return err == nil }, "a lock at the repaired server")
}

func TestOpenDemandsTheRightsToCheckReplicas(t *testing.T) {
	t.Parallel()
	pair := redistest.StartReplicated(t, 1, redistest.Steady())
	master, url := pair.Master().Server, pair.Master().URL()
	for _, c := range []struct {
		servers      config.Servers
		rule, remedy string
	}{
		{config.Single(url), "-wait", "grant +wait,"},
		{config.Single(url), "-@dangerous", "grant +info,"},
		{config.Single(url), "-info +info|memory", "grant +info,"},
		{config.Primary(url), "-wait", "grant +wait,"},
		{config.Primary(url), "-info", "grant +info,"},
		{config.Primary(url), "-info -wait", "grant +info +wait,"},
		{config.MasterSlave(url, pair.Replicas()[0].URL()), "-info -wait", "grant +info +wait,"},
	} {
		cfg := asUserWithout(t, master, c.rule, c.servers)
		requireUnsafe(t, fixture.OpenRefused(t, cfg), master.Addr(), c.remedy, "SyncedSlavesOff")
		cfg.CheckLockSyncedSlaves = config.SyncedSlavesOff
		requireLocks(t, cfg)
	}
}

// Each remedy of the refusal leads to locks, which the replica has if there is one.
func TestOpenRefusesAnACLThatHidesWhetherThereAreReplicas(t *testing.T) {
	t.Parallel()
	pair := redistest.StartReplicated(t, 1, redistest.Steady())
	lone, master := redistest.Start(t), pair.Master().Server
	for server, rights := range map[*redistest.Server]string{lone: "+info", master: "+info +wait"} {
		cfg := asUserWithout(t, server, "-info -wait", config.Single(server.URL()))
		err := fixture.OpenRefused(t, cfg)
		requireUnsafe(t, err, server.Addr(), "grant +info, and +wait if", "SyncedSlavesOff")
		require.NotContains(t, err.Error(), "the replicas of", "nobody knows of any")

		accepting := cfg
		accepting.CheckLockSyncedSlaves = config.SyncedSlavesOff
		requireLocks(t, accepting)

		server.Do(t, strings.Fields("ACL SETUSER app "+rights)...)
		client := fixture.Client(t, cfg, nil)
		_, err = rlock.New(client, "order").Lock(t.Context())
		require.NoError(t, err)
		require.Empty(t, client.Unchecked())
	}
	require.EqualValues(t, 1, pair.Replicas()[0].Do(t, "EXISTS", "order").Int())
}

func TestOpenAcceptsAServerThatLacksINFOAndWAIT(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for _, lacked := range []string{"INFO WAIT", "INFO", "WAIT"} { // the ACL forbids the other command
		proxy := redistest.NewRelay(t, server)
		proxy.OnRequest(func(cmd []string) redistest.Action {
			if strings.Contains(lacked, cmd[0]) {
				return redistest.AnswerError("ERR unknown command '" + cmd[0] + "'")
			}
			return redistest.Pass()
		})
		requireLocks(t, asUserWithout(t, server, "-info -wait", config.Single(proxy.URL())))
	}
}

func TestOpenDemandsOnlyOneOfBothRightsAtALoneServer(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for _, rule := range []string{"-wait", "-info"} {
		requireLocks(t, asUserWithout(t, server, rule, config.Single(server.URL())))
		requireLocks(t, asUserWithout(t, server, rule, config.Primary(server.URL())))
	}
}

// Nobody can grant a command that the server lacks.
func TestOpenAcceptsReplicasAtAServerWithoutWAIT(t *testing.T) {
	t.Parallel()
	proxy := redistest.NewRelay(t, redistest.StartReplicated(t, 1, redistest.Steady()).Master())
	proxy.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "WAIT" {
			return redistest.AnswerError("ERR unknown command 'WAIT'")
		}
		return redistest.Pass()
	})
	client := fixture.Open(t, proxy.URL())
	fixture.IsFree(t, rlock.New(client, "order"))
	require.Equal(t, []string{proxy.Addr()}, client.Unchecked())
}

// The master lists a tool such as redis-cli --rdb as a replica, but nobody can promote that tool.
func TestSingleTakesABackupToolForNoReplica(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0"))
	tool, err := new(net.Dialer).DialContext(t.Context(), "tcp", server.Addr())
	require.NoError(t, err)
	defer tool.Close()
	_, err = io.WriteString(tool, "SYNC\r\n")
	require.NoError(t, err)
	fixture.Until(t, func() bool {
		return strings.Contains(server.Do(t, "INFO", "replication").Text(), "port=0,state=online")
	}, "the tool to be listed")
	requireLocks(t, asUserWithout(t, server, "-wait", config.Single(server.URL())))
	requireLocks(t, config.Config{Servers: config.Single(server.URL())})
	require.Zero(t, server.CommandStats(t)["wait"])
}
