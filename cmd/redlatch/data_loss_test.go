//go:build unix

package main

import (
	"encoding/json"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestTokensGrowThroughAFlush(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	flags := "job --kind fenced --redis " + server.URL()
	code, stdout, stderr := here(t, strings.Fields("acquire --json --lease 1h "+flags)...)
	require.Zero(t, code, stderr)
	var first struct{ Token int64 }
	require.NoError(t, json.Unmarshal([]byte(stdout), &first))
	require.EqualValues(t, -1, server.Do(t, "PTTL", "redisson_lock_token:{job}").Int())

	server.Do(t, "FLUSHALL")
	code, stdout, stderr = here(t, strings.Fields("run --token-idle-after 1h "+flags+" -- printenv "+envToken)...)
	require.Zero(t, code, stderr)
	second, err := strconv.ParseInt(strings.TrimSpace(stdout), 10, 64)
	require.NoError(t, err)
	require.Greater(t, second, first.Token)
	require.Positive(t, server.Do(t, "PTTL", "redisson_lock_token:{job}").Int())
}

func TestDataLossFlags_AreRefusedByName(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for flags, words := range map[string]string{
		"--token-idle-after 1h":               "--token-idle-after needs --kind fenced",
		"--kind fenced --token-idle-after 1s": "--token-idle-after is 1s; must be between 1m and",
		"--restart-delay -1s":                 "--restart-delay is -1s; must be between",
	} {
		flags += " --redis " + server.URL()
		for _, line := range []string{"acquire job --lease 1m " + flags, "run job " + flags + " -- true"} {
			code, _, stderr := here(t, strings.Fields(line)...)
			require.Equal(t, cli.ExitUsage, code, line)
			require.Contains(t, stderr, words, line)
		}
	}
}

func TestRestartDelayFlag_KeepsAJobFromAYoungServer(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for flags, want := range map[string]int{"1h -n": cli.ExitUnavailable, "1h --wait 1s": cli.ExitUnavailable, "2s": 0} {
		code, _, stderr := here(t, strings.Fields("run job --redis "+server.URL()+" --restart-delay "+flags+" -- true")...)
		require.Equal(t, want, code, "%s: %s", flags, stderr)
	}
}

func TestRestartDelayFlag_IsNoPartOfAnOutage(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	line := append(strings.Fields("run -v --outage 20s --restart-delay 1h job"), quickFile(t, server.URL())...)
	server.Kill(t)
	// With --permits, the first attempt fails without a wait for the connection.
	standby := launch(t, append(append(line, "--permits", "1"), child("print")...)...)
	standby.notesThat("for the server to recover")
	server.Restart(t)
	standby.notesThat("the server recovered")
	standby.signal(syscall.SIGTERM)
	require.Equal(t, 128+int(syscall.SIGTERM), standby.ends())
}

func TestRestartDelayFlag_IsNamedAsTheReasonOfAWait(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	launch(t, with(server, []string{"-v", "--restart-delay", "1h"}, child("print"))...).notesThat("waiting; the server has just started")

	launch(t, with(server, []string{"--restart-delay", "1ms"}, child("print"))...).says("job")
	launch(t, with(server, []string{"-v", "--restart-delay", "1ms"}, child("print"))...).notesThat("holds it for another")
}
