//go:build unix

package main

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestInspectShowsADeadlineOnlyForAWaiterThatDoesNotListen(t *testing.T) {
	t.Parallel()
	const holder, java = "7d444840-9dc0-11d1-b245-5ffdce74fad2:", "8743c9c0-0795-4907-87fd-6c719a6b4586:"
	server := redistest.Start(t)
	server.Do(t, "HSET", "job", holder+"1", "1")
	waiters := []struct {
		owner string
		left  time.Duration
		state string
	}{
		{java + "1", 10 * time.Minute, "listening"},
		{holder + "2", 10 * time.Minute, "waiting for a hand-off"},
		{java + "2", 10 * time.Minute, `not listening, counts as dead in (9|10)m\w*`},
		{java + "3", -time.Minute, "not listening, counts as dead"},
	}
	for _, w := range waiters {
		server.Do(t, "RPUSH", "redisson_lock_queue:{job}", w.owner)
		server.Do(t, "ZADD", "redisson_lock_timeout:{job}", strconv.FormatInt(time.Now().Add(time.Hour).UnixMilli(), 10), w.owner)
		server.Do(t, "ZADD", "redisson_lock_alive:{job}", strconv.FormatInt(time.Now().Add(w.left).UnixMilli(), 10), w.owner)
	}
	service(t, server, "SUBSCRIBE redisson_lock__channel:{job}:"+java+"1")

	code, stdout, stderr := here(t, "inspect", "--redis", server.URL(), "job")
	require.Zero(t, code, stderr)
	for _, w := range waiters {
		require.Regexp(t, `waiter \d +`+w.owner+`\s+`+w.state+`\n`, stdout)
	}
}

// The state is that of a waiter of Redisson 4.9.0 after a renewal.
func TestToolKnowsRenewedDeadlinesAndWorksWithoutTheirKey(t *testing.T) {
	t.Parallel()
	const alive, java = "redisson_lock_alive:{app:job}", "8743c9c0-0795-4907-87fd-6c719a6b4586:"
	server := redistest.Start(t)
	for _, user := range []string{"older", "newer"} {
		rule := "on >word &* +@all -acl ~app:* ~{app:* ~redisson_lock_[qt]* ~redisson_lock__* ~redisson_[rsuc]*"
		server.Do(t, append([]string{"ACL", "SETUSER", user}, strings.Fields(rule)...)...)
	}
	server.Do(t, "ACL", "SETUSER", "newer", "~redisson_lock_alive:{app:*")
	older, newer := "redis://older:word@"+server.Addr(), "redis://newer:word@"+server.Addr()
	server.Do(t, "HSET", "app:job", java+"1", "1")
	for _, waiter := range []string{java + "2", java + "3"} {
		server.Do(t, "RPUSH", "redisson_lock_queue:{app:job}", waiter)
		for key, left := range map[string]time.Duration{"redisson_lock_timeout:{app:job}": time.Hour, alive: 10 * time.Minute} {
			server.Do(t, "ZADD", key, strconv.FormatInt(time.Now().Add(left).UnixMilli(), 10), waiter)
		}
	}
	run := func(args ...string) string {
		t.Helper()
		code, stdout, stderr := here(t, args...)
		require.Zero(t, code, "%s%s", stdout, stderr)
		return stdout
	}

	require.Regexp(t, `"leftMs": ?[56]\d{5}\b`, run("inspect", "--json", "--redis", newer, "app:job"))
	require.Contains(t, run("inspect", "--json", "--redis", newer, "app:job"), alive)
	require.Regexp(t, `"leftMs": ?3\d{6}\b`, run("inspect", "--json", "--redis", older, "app:job"))
	_, stdout, _ := here(t, "inspect", "--redis", newer, alive)
	require.Contains(t, stdout, "part of the lock app:job")

	for url, warns := range map[string]bool{older: true, newer: false} {
		_, stdout, _ := here(t, "doctor", "--no-trial", "--name", "app:doctor", "--redis", url)
		require.Equal(t, warns, strings.Contains(stdout, "not allowed to use the keys redisson_lock_alive"), stdout)
	}

	run("fair", "drop", "--redis", newer, "app:job", java+"2")
	require.Equal(t, []string{java + "3"}, server.Do(t, "ZRANGE", alive, "0", "-1").Texts())
	run("unlock", "--force", "--redis", older, "app:job")
	service(t, server, "SUBSCRIBE redisson_lock__channel:{app:job}:"+java+"3")
	require.Regexp(t, `(?s)probably paused.*redlatch fair drop .*`+java+"3", run("inspect", "--redis", newer, "app:job"))
	run("fair", "drop", "--redis", older, "app:job", java+"3")
	require.Equal(t, []string{alive}, server.Snapshot(t).Keys())
}
