//go:build unix

package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/free"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func TestUnlockFreesEveryKindAndWakesTheNextWaiter(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	unlocksEveryKind(t, server.URL())
	relay := redistest.NewRelay(t, server)
	relay.OnRequest(redistest.ManagedProxy(true))
	unlocksEveryKind(t, relay.URL())
}

func unlocksEveryKind(t *testing.T, url string) {
	t.Helper()
	holder, waiter := fixture.Open(t, url), fixture.Open(t, url, fixture.NoFallbackPoll)
	kinds := fixture.EveryKind()
	delete(kinds, "multi") // it is several locks
	for name, lock := range kinds {
		hold := fixture.Take(t, lock(holder, name))
		if name == "read" {
			lock = kinds["write"] // another reader would not have to wait
		}
		next := fixture.Start(t, lock(waiter, name))
		fixture.Until(t, func() bool {
			l := examine(t, 0, "--redis", url, name)
			return l.Listening > 0 || len(l.Queue) > 0 && l.Queue[0].Listening
		}, name)
		require.Equal(t, hold.Owner().String(), list(t, "--redis", url)[name].Holders[0].Owner)
		code, stdout, stderr := here(t, "unlock", "--force", "--redis", url, name)
		require.Equal(t, 0, code, stderr)
		require.Contains(t, stdout, "freed "+name+", which was held by "+hold.Owner().String())
		fixture.Release(t, next.Succeeds())
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)

		code, stdout, _ = here(t, "unlock", "--force", "--json", "--redis", url, name)
		require.Equal(t, cli.ExitFailed, code)
		require.Contains(t, stdout, `"freed":false`)
	}
}

func TestUnlockFreesNothingByMistake(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	server.Do(t, "HSET", "user", "name", "x")
	code, _, stderr := here(t, "unlock", "--force", "--redis", server.URL(), "user")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, stderr, "is not a lock; nothing was changed")

	hold := fixture.Take(t, rlock.New(c, "job"))
	code, _, stderr = here(t, "unlock", "--redis", server.URL(), "job")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "add --force")

	servers, err := locks.Open(t.Context(), config.Config{Servers: config.Single(server.URL())}, "")
	require.NoError(t, err)
	defer servers.Close()
	seen, err := servers.Inspect(t.Context(), "job")
	require.NoError(t, err)
	for answer, sure := range map[string]bool{"y\n": true, "Yes\n": true, "n\n": false, "\n": false, "": false} {
		var question bytes.Buffer
		err := confirm(cli.Stdio{In: strings.NewReader(answer), Err: &question}, &seen)
		require.Equal(t, sure, err == nil, answer)
		require.Contains(t, question.String(), hold.Owner().String())
	}
	fixture.Release(t, hold)
	hold = fixture.Take(t, rlock.New(c, "job"))
	_, err = free.Lock(t.Context(), servers, &seen)
	require.ErrorIs(t, err, free.ErrChanged, "the lock has another holder than the one that was shown")
	fixture.Release(t, hold)
}

// The others still wait after the unlock, for a waiter that was killed.
func TestUnlockSaysThatADeadWaiterKeepsTheLockFromTheOthers(t *testing.T) {
	t.Parallel()
	const dead = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	server, c := fixture.StartServer(t)
	fixture.Take(t, fairlock.New(c, "job"))
	server.Do(t, "RPUSH", "redisson_lock_queue:{job}", dead)
	server.Do(t, "ZADD", "redisson_lock_timeout:{job}", "99999999999999", dead)
	for _, want := range []struct {
		code  int
		flags []string
		says  string
	}{{0, nil, "freed job"}, {cli.ExitFailed, nil, "nobody held job"}, {cli.ExitFailed, []string{"--json"}, `"freed":false`}} {
		code, stdout, stderr := here(t, append([]string{"unlock", "--force", "--redis", server.URL(), "job"}, want.flags...)...)
		require.Equal(t, want.code, code, stderr)
		require.Contains(t, stdout, want.says)
		require.Contains(t, stdout, "redlatch fair drop job "+dead)
	}
}

// A waiter that was killed keeps a free lock from the others, until it is removed.
func TestFairDropLetsTheNextOneIn(t *testing.T) {
	t.Parallel()
	const dead = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	server, c := fixture.StartServer(t, fixture.NoFallbackPoll)
	lock := fairlock.New(c, "stuck")
	server.Do(t, "RPUSH", "redisson_lock_queue:{stuck}", dead)
	server.Do(t, "ZADD", "redisson_lock_timeout:{stuck}", "99999999999999", dead)
	next := fixture.Start(t, lock)
	fixture.Until(t, func() bool {
		l := examine(t, 0, "--redis", server.URL(), "stuck")
		return len(l.Queue) == 2 && !l.Queue[0].Listening && l.Queue[1].Listening
	})
	next.Waits()
	for _, want := range []struct {
		code int
		says string
	}{{0, "removed " + dead}, {cli.ExitFailed, dead + " is not in the queue"}} {
		code, stdout, stderr := here(t, "fair", "drop", "--redis", server.URL(), "stuck", dead)
		require.Equal(t, want.code, code, stderr)
		require.Contains(t, stdout, want.says)
	}
	fixture.Release(t, next.Succeeds())
}
