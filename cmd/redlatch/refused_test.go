//go:build unix

package main

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// commandsOf returns the commands that clients have sent since CONFIG RESETSTAT, named as in an ACL
// rule.
func commandsOf(t *testing.T, server *redistest.Server) (names []string) {
	t.Helper()
	for _, found := range regexp.MustCompile(`cmdstat_([^:]+):`).FindAllStringSubmatch(server.Do(t, "INFO", "commandstats").Text(), -1) {
		names = append(names, found[1])
	}
	return names
}

// An operator who reads that nobody holds a lock acts on that. So whichever command the server
// refuses, the tool must either give the same answer or report the failure.
func TestRefusedCommandNeverLooksLikeAFreeLock(t *testing.T) {
	t.Parallel()
	const dead = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	server, c := fixture.StartServer(t)
	fixture.Take(t, rlock.New(c, "plain"))
	fixture.Take(t, fencedlock.New(c, "fenced"))
	fixture.Take(t, fairlock.New(c, "fair"))
	fixture.Take(t, rwlock.New(c, "read").Read())
	fixture.Start(t, rlock.New(fixture.Open(t, server.URL()), "plain"))
	fixture.AwaitWaiter(t, server, "plain")
	for _, lock := range []string{"fair", "stuck"} {
		server.Do(t, "RPUSH", "redisson_lock_queue:{"+lock+"}", dead)
		server.Do(t, "ZADD", "redisson_lock_timeout:{"+lock+"}", "99999999999999", dead)
	}
	server.Do(t, "ACL", "SETUSER", "tool", "on", ">word", "~*", "&*", "+@all")
	login := []string{"--redis", "redis://" + server.Addr(), "--username", "tool", "--password-file", write(t, "password", "word")}
	lines := [][]string{{"ls", "--json"}}
	for _, lock := range []string{"plain", "fenced", "fair", "read", "stuck"} {
		lines = append(lines, []string{"inspect", "--json", lock})
	}
	for _, line := range lines {
		line = append(line, login...)
		server.Do(t, "CONFIG", "RESETSTAT")
		code, stdout, stderr := here(t, line...)
		require.Equal(t, 0, code, "%s: %s", line, stderr)
		all := lasting(t, stdout)
		commands := commandsOf(t, server)
		require.Greater(t, len(commands), 10)
		for _, command := range commands {
			server.Do(t, "ACL", "SETUSER", "tool", "-"+command)
			code, stdout, stderr := here(t, line...)
			if code == 0 {
				require.Equal(t, all, lasting(t, stdout), "%s without %s", line, command)
			} else {
				require.Equal(t, cli.ExitUnavailable, code, "%s without %s", line, command)
				require.Contains(t, stderr, "docs/operations.md", "%s without %s", line, command)
			}
			server.Do(t, "ACL", "SETUSER", "tool", "+@all")
		}
	}
}

// lasting returns the JSON output without the fields that change over time, and without the
// optional names of clients.
func lasting(t *testing.T, stdout string) (all []shown) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(stdout))
	for decoder.More() {
		var l shown
		require.NoError(t, decoder.Decode(&l))
		l.TTLMs = min(max(l.TTLMs, -1), 1)
		for i := range l.Holders {
			l.Holders[i].Client = nil
		}
		for i := range l.Queue {
			l.Queue[i].LeftMs, l.Queue[i].Client = 0, nil
		}
		l.Hints = nil
		all = append(all, l)
	}
	return all
}

// An ACL may hide other locks from a user. The tool must then say that its list is incomplete.
func TestKeysThatTheUserMayNotReadAreCounted(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	fixture.Take(t, rlock.New(c, "app:1"))
	fixture.Take(t, rlock.New(c, "other:1"))
	server.Do(t, "ACL", "SETUSER", "tool", "on", ">word", "~app:*", "~redisson_*", "&*", "+@all")
	login := []string{"--redis", "redis://" + server.Addr(), "--username", "tool", "--password-file", write(t, "password", "word")}
	for pattern, want := range map[string]struct {
		locks int
		left  bool
	}{"*": {1, true}, "app:*": {1, false}, "other:*": {0, true}} {
		code, stdout, stderr := here(t, append([]string{"ls", "--json", pattern}, login...)...)
		require.Equal(t, 0, code, stderr)
		require.Equal(t, want.locks, strings.Count(stdout, "\n"), pattern)
		require.Equal(t, want.left, strings.Contains(stderr, "skipped because this user is not allowed to read them: 1"), pattern)
	}
	_, stdout, _ := here(t, append([]string{"doctor", "--no-trial"}, login...)...)
	require.Contains(t, stdout, "skipped because this user is not allowed to read them: 1.")
}

// While a slot moves, its keys are on two servers.
func TestLocksAreFoundWhileTheirSlotMoves(t *testing.T) {
	t.Parallel()
	servers := redistest.StartCluster(t, redistest.WithReplicas(0))
	c := fixture.Client(t, config.Config{Servers: servers.Servers()}, nil)
	fixture.Take(t, fencedlock.New(c, "job"))
	fixture.Take(t, rlock.New(c, "{job}:2"))
	flags := []string{"--cluster", "--redis", strings.Join(servers.Addresses(), ",")}
	slot := config.Slot("job")
	masters := servers.Masters(t)
	target := masters[slices.IndexFunc(masters, func(n *redistest.Node) bool {
		return !strings.Contains(list(t, flags...)["job"].Server, n.Addr())
	})]
	look := func() {
		t.Helper()
		found := list(t, flags...)
		require.Equal(t, "plain", found["{job}:2"].Kind)
		require.Equal(t, "fenced", found["job"].Kind)
		require.Equal(t, "fenced", examine(t, 0, append(flags, "job")...).Kind)
	}
	servers.BeginMove(t, slot, target)
	look()
	servers.MoveKeys(t, slot, target, "redisson_lock_token:{job}")
	look()
	servers.MoveKeys(t, slot, target, "job")
	look()
}

// A replica does not know a lock's subscribers, so the tool must not judge the lock there.
func TestToolNamesTheMasterOfAReplica(t *testing.T) {
	t.Parallel()
	servers := redistest.StartReplicated(t, 1)
	replica := servers.Replicas()[0].URL()
	for _, line := range []string{"inspect job", "unlock --force job", "fair drop job a", "ls", "top --for 1s", "watch --for 1s job"} {
		code, stdout, stderr := here(t, append(strings.Fields(line), "--redis", replica)...)
		require.Equal(t, cli.ExitUnavailable, code, line)
		require.Empty(t, stdout, line)
		require.Contains(t, stderr, "use its master, which is "+servers.Master().Addr(), line)
	}
}
