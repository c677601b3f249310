//go:build unix

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

func TestHolderWithJavasClientNameIsShownAsGo(t *testing.T) {
	t.Parallel()
	file := yaml(t, "singleServerConfig", "address: "+redistest.Start(t).URL(), "clientName: shop-java")
	cfg, _, err := config.LoadFile(file, config.FileOptions{})
	require.NoError(t, err)
	fixture.Take(t, rlock.New(fixture.Client(t, cfg, nil), "job"))
	for want, args := range map[string][]string{
		" Go:shop-java ":            {"ls"},
		`"label":"shop-java"`:       {"ls", "--json"},
		", Go process shop-java at": {"inspect"},
	} {
		_, stdout, stderr := here(t, append(args, "--config", file, "job")...)
		require.Contains(t, stdout, want, stderr)
	}
}

func TestLockOfAnotherKindAdvisesTheSameKindFirst(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	fixture.Take(t, rwlock.New(client, "job").Read())
	_, err := rlock.New(client, "job").TryLock(t.Context())
	require.Regexp(t, "use the same kind .* choose a different name", err)

	code, _, stderr := here(t, "run", "--redis", server.URL(), "-n", "job", "--", "true")
	require.Equal(t, cli.ExitUnavailable, code)
	require.Regexp(t, "read/write.* the same kind with --kind .* choose a different name", stderr)
	code, _, stderr = here(t, "run", "--redis", server.URL(), "-n", "--kind", "write", "job", "--", "true")
	require.Equal(t, cli.ExitNotAcquired, code, stderr)
}

func TestWatchOnAClusterIsNoWaiter(t *testing.T) {
	t.Parallel()
	servers := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.Steady())
	master := servers.MasterOf(t, "job")
	open := func() *rlock.Lock {
		return rlock.New(fixture.Client(t, config.Config{Servers: servers.Servers()}, nil), "job")
	}
	awaitSubscribers := func(channel string, want int64) {
		fixture.Until(t, func() bool { return master.Do(t, "SPUBLISH", channel, "2").Int() == want })
	}
	requireListening := func(want string) {
		_, stdout, stderr := here(t, "ls", "--json", "--cluster", "--redis", master.Addr())
		require.Contains(t, stdout, `"listening":`+want+",", stderr)
	}
	fixture.Take(t, open())
	launch(t, "watch", "--cluster", "--redis", master.Addr(), "job").lineWith("held ")
	awaitSubscribers("redisson_unlock_latch:{job}:line:watchers", 1)
	requireListening("0")
	fixture.Start(t, open())
	awaitSubscribers("redisson_lock__channel:{job}", 2)
	requireListening("1")
}

func TestDoctorMentionsFullCoverageWithoutAWarning(t *testing.T) {
	t.Parallel()
	d := cluster(t)
	findingsAfter := func(command ...string) string {
		for _, master := range d.masters {
			master.Do(t, command...)
		}
		_, stdout, stderr := here(t, append([]string{"doctor", "--no-trial", "--json"}, d.flags...)...)
		require.Contains(t, stdout, "role master", stderr)
		return stdout
	}
	const setting = "cluster-require-full-coverage"
	require.NotContains(t, findingsAfter("CONFIG", "SET", setting, "no"), setting)
	require.Regexp(t, `"level":"ok","text":"[^"]*`+setting+" yes", findingsAfter("CONFIG", "SET", setting, "yes"))
	require.NotRegexp(t, setting+`|config\|get`, findingsAfter("ACL", "SETUSER", "default", "-config"))
}
