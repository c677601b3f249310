//go:build unix

package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestRunAndAcquireSayOnceThatReplicasAreUnchecked(t *testing.T) {
	t.Parallel()
	master := redistest.StartReplicated(t, 1, redistest.Steady()).Master()
	proxy := redistest.NewRelay(t, master)
	for _, c := range []struct {
		command     string
		answer      redistest.Action
		flag, words string
	}{
		{"INFO", redistest.AnswerError("ERR unknown command"), "--primary", "refuses INFO"},
		{"INFO", redistest.AnswerText("# Server\r\n"), "--primary", "hides its replicas"},
		{"WAIT", redistest.AnswerError("ERR unknown command"), "", "refuses WAIT"},
		{"INFO", redistest.AnswerError("ERR unknown command"), "", ""},
		{"INFO", redistest.Pass(), "--primary", ""},
	} {
		proxy.OnRequest(func(cmd []string) redistest.Action {
			if cmd[0] == c.command {
				return c.answer
			}
			return redistest.Pass()
		})
		master.Do(t, "FLUSHALL")
		flags := c.flag + " --redis " + proxy.URL()
		for _, line := range []string{"run " + flags + " job -- true", "acquire " + flags + " --lease 1m job"} {
			code, _, stderr := here(t, strings.Fields(line)...)
			require.Zero(t, code, stderr)
			if c.words == "" {
				require.NotContains(t, stderr, "a failover can lose", line)
			} else {
				require.Equal(t, 1, strings.Count(stderr, c.words), "%s: %s", line, stderr)
			}
		}
	}
}

func TestUnsafeServerGetsNoNewLocksAndKeepsNoneFromTheirHolders(t *testing.T) {
	t.Parallel()
	for change, remedy := range map[string]string{
		"CONFIG SET maxmemory-policy volatile-lru": "--allow-eviction",
		"ACL SETUSER app -wait":                    "grant +wait",
	} {
		master := redistest.StartReplicated(t, 1, redistest.Steady(), redistest.WithConfig("maxmemory", "1gb")).Master()
		master.Do(t, strings.Fields("ACL SETUSER app on >word ~* &* +@all")...)
		tool := func(want int, line string) string {
			words := strings.Fields(line)
			code, stdout, stderr := here(t, slices.Insert(words, 1, "--redis", "redis://app:word@"+master.Addr())...)
			require.Equal(t, want, code, "%s: %s: %s", change, line, stderr)
			if code != 0 {
				return stdout + stderr
			}
			return strings.TrimSpace(stdout)
		}
		released, resumed := tool(0, "acquire --lease 1m deploy"), tool(0, "acquire --lease 1m backup")
		master.Do(t, strings.Fields(change)...)

		for _, line := range []string{"run job -- true", "acquire --wait 1m --lease 1m job"} {
			complaint := tool(cli.ExitUnavailable, line)
			require.Contains(t, complaint, remedy)
			require.Equal(t, 1, strings.Count(complaint, "\n"), complaint)
		}
		if strings.HasPrefix(remedy, "--") {
			tool(0, "run "+remedy+" job -- true")
		}
		tool(0, "ls")
		tool(0, "inspect deploy")
		tool(0, "extend --lease 2m "+released)
		tool(0, "release "+released)
		tool(0, "run --ticket "+resumed+" -- true")
		require.NotContains(t, tool(cli.ExitFaulty, "doctor"), "Locks cannot be used")
	}
}
