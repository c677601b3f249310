package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
)

const (
	waitsOut     = "The lock only waits out a minimum hold or a long lease."
	notConnected = "The holder is not connected"
)

// onlyAt is a schedule with one due time.
type onlyAt time.Time

func (o onlyAt) Next(t time.Time) time.Time {
	if t.Before(time.Time(o)) {
		return time.Time(o)
	}
	return time.Time{}
}

// inspectWhenGone returns the view of inspect, once the server has noticed the holder's end.
func inspectWhenGone(t *testing.T, server *redistest.Server, name string) string {
	t.Helper()
	fixture.Until(t, func() bool {
		return examine(t, 0, "--redis", server.URL(), name).Holders[0].NotConnected
	}, "the holder's connections end")
	stdout, _ := exits(t, 0, on(server, "inspect "+name)...)
	return stdout
}

func TestFinishedJobDoesNotLookLikeACrash(t *testing.T) {
	t.Parallel()
	for name, finish := range map[string]func(*testing.T, *redistest.Server) (lock string){
		"the recipe for cron": func(t *testing.T, server *redistest.Server) string {
			exits(t, 0, on(server, "run --wait 5s -E 0 --hold-at-least 10m job -- true")...)
			return "job"
		},
		"package periodic": func(t *testing.T, server *redistest.Server) string {
			client, due := fixture.Client(t, config.Config{Servers: config.Single(server.URL())}, nil), time.Now().UTC()
			require.NoError(t, periodic.New(client, "job", onlyAt(due)).Run(t.Context(), func(context.Context) error { return nil }))
			require.NoError(t, client.Close())
			return "job:" + due.Format(time.RFC3339Nano)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			lock := finish(t, server)
			view := inspectWhenGone(t, server, lock)
			require.Contains(t, view, "1 hold, left to expire\n")
			require.Contains(t, view, "* "+waitsOut+" Either a job finished, and freeing the lock may let the job run again,")
			require.Equal(t, 1, strings.Count(view, "let the job run again"), view)
			for _, line := range []string{"inspect " + lock, "ls", "top --for 1ms", "watch --for 1ms " + lock, "doctor --no-trial"} {
				_, stdout, _ := here(t, on(server, line)...)
				require.NotEmpty(t, stdout, line)
				require.NotContains(t, stdout, "not connected", line)
				require.NotRegexp(t, "(?m)^(warning|error) .*job", stdout, line)
			}
		})
	}
}

func TestMarkOfALiveProcessWarnsAgainstFreeingIt(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client, due := fixture.Open(t, server.URL()), time.Now().UTC()
	require.NoError(t, periodic.New(client, "job", onlyAt(due)).Run(t.Context(), func(context.Context) error { return nil }))
	fixture.Take(t, rlock.New(client, "job"))
	for name, check := range map[string]require.ComparisonAssertionFunc{"job": require.NotContains, "job:" + due.Format(time.RFC3339Nano): require.Contains} {
		view, _ := exits(t, 0, on(server, "inspect "+name)...)
		check(t, view, "let the job run again")
	}
}

func TestCrashedHolderIsStillCalledNotConnected(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	run := launch(t, with(server, nil, child("obey"))...)
	run.says("ready")
	require.NoError(t, run.cmd.Process.Kill())
	view := inspectWhenGone(t, server, "job")
	require.Contains(t, view, "1 hold, not connected\n")
	require.Regexp(t, notConnected+".* Its process has exited", view)
	require.NotContains(t, view, waitsOut)
	run.ends()
}

func TestCrashUnderALongerWatchdogTimeoutIsNotCalledNormal(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	run := launch(t, with(server, []string{"--watchdog-timeout", "10m"}, child("obey"))...)
	run.says("ready")
	alive, _ := exits(t, 0, on(server, "inspect job")...)
	require.Contains(t, alive, "A TTL this long can result from a long lease or a long watchdog timeout.")
	require.NoError(t, run.cmd.Process.Kill())
	crashed := inspectWhenGone(t, server, "job")
	require.Contains(t, crashed, "or the holder crashed and had a long lease or a long watchdog timeout.")
	require.NotContains(t, alive+crashed, "normal")
	run.ends()
}

func TestLongTTLHidesNoCrashWhereNoMinimumHoldCanBe(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for name, fields := range map[string][]string{
		"reader":     {"mode", "read", goOwner, "1"},
		"re-entered": {"mode", "write", goOwner + ":write", "2"},
	} {
		server.Do(t, append([]string{"HSET", name}, fields...)...)
		server.Do(t, "EXPIRE", name, "3600")
		require.Contains(t, inspectWhenGone(t, server, name), notConnected, name)
	}
}

func TestTTLIsJudgedByTheWatchdogTimeoutOfTheFile(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "HSET", "job", goOwner, "1")
	server.Do(t, "EXPIRE", "job", "600")
	require.Contains(t, inspectWhenGone(t, server, "job"), waitsOut)
	file := write(t, "redisson.yaml", "lockWatchdogTimeout: 600000\nsingleServerConfig:\n  address: "+server.URL()+"\n")
	require.Contains(t, examine(t, 0, "--config", file, "job").Hints[0].Text, notConnected)
}

func TestLiveHolderWithItsOwnClientNameIsNotCalledFinished(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client := fixture.Client(t, config.Config{Servers: config.Single(server.URL()), ClientName: "billing"}, nil)
	fixture.Take(t, rlock.New(client, "job"), redlatch.WithLease(time.Hour))
	hint := examine(t, 0, "--redis", server.URL(), "job").Hints[0].Text
	require.True(t, strings.HasPrefix(hint, waitsOut), hint)
	require.Contains(t, hint, "A live holder whose client has a custom ClientName looks the same.")
}
