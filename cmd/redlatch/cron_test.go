//go:build unix

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// executable writes a file that may be run.
func executable(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "job")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o700))
	return path
}

func TestHostThatSkipsTheJobPrintsNothingUnlessItIsAsked(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	stdout, _ := exits(t, 0, on(server, "run -n -E 0 --hold-at-least 1h job -- echo done")...)
	require.Equal(t, "done\n", stdout)
	stdout, stderr := exits(t, 0, on(server, "run -n -E 0 --hold-at-least 1h job -- echo done")...)
	require.Empty(t, stdout+stderr)
	for _, line := range []string{"run -n -E 0 -v job -- true", "run -n -E 0 --json job -- true", "acquire -n -E 0 --lease 1h job"} {
		_, stderr = exits(t, 0, on(server, line)...)
		require.Contains(t, stderr, "was not acquired", line)
	}
	server.Do(t, "SET", "other", "data")
	_, stderr = exits(t, cli.ExitUnavailable, on(server, "run -n -E 0 other -- true")...)
	require.NotEmpty(t, stderr, "a failure is worth a mail")
}

// These two are not parallel: a file can't be run while another test's child has it open.

func TestScriptWithoutAnInterpreterLineGoesToTheShell(t *testing.T) {
	server := redistest.Start(t)
	stdout, _ := exits(t, 3, with(server, nil, []string{"--", executable(t, `echo "$REDLATCH_LOCK $# $1"; exit 3`), "a b", "c"})...)
	require.Equal(t, "job 2 a b\n", stdout)
}

func TestCommandThatCanNotStartLeavesTheJobToTheNextHost(t *testing.T) {
	server := redistest.Start(t)
	for text, code := range map[string]int{"#!/no/such/interpreter\n": cli.ExitNotFound, "\x7fELF\x02\x01\x01\x00\x00 of another machine": cli.ExitNotRunnable} {
		for _, kind := range []string{"plain", "fair", "write", "fenced"} {
			exits(t, code, with(server, []string{"-n", "--hold-at-least", "1h", "--kind", kind}, []string{"--", executable(t, text)})...)
			require.False(t, locked(t, server), kind)
		}
	}
	exits(t, 127, with(server, []string{"-n", "--hold-at-least", "1h"}, child("exit", "127"))...)
	require.True(t, locked(t, server), "this one has started")
}

// quickFile writes a configuration for the server with which calls give up at once.
func quickFile(t *testing.T, url string) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "redisson.yaml")
	require.NoError(t, os.WriteFile(file, []byte("singleServerConfig:\n  address: "+url+"\n  retryAttempts: 1\n  retryInterval: 10\n"), 0o600))
	return []string{"--config", file}
}

func TestStandbyWaitsThroughEachOutageThatIsShortEnough(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"lock": nil, "permit": {"--permits", "1"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			relay := redistest.NewRelay(t, server)
			active := launch(t, with(server, flags, child("print"))...)
			active.says("job")
			line := func(outage string) []string {
				return append(append([]string{"run", "-v", "--outage", outage, "job"}, append(quickFile(t, relay.URL()), flags...)...), child("print")...)
			}
			standby, hasty := launch(t, line("1h")...), launch(t, line("100ms")...)
			standby.notesThat("waiting; ")
			hasty.notesThat("waiting; ")
			relay.Down()
			require.Equal(t, cli.ExitUnavailable, hasty.ends())
			require.Contains(t, hasty.errors.String(), "--outage elapsed")
			standby.notesThat("for the server to recover")
			relay.Up(t)
			standby.notesThat("the server recovered")
			require.NoError(t, active.in.Close())
			standby.says("job")
		})
	}
}

func TestOutageCoversAServerThatIsMissingAtTheStartButNoRefusal(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithPassword("word"))
	_, stderr := exits(t, cli.ExitUnavailable, "run", "--redis", "redis://:wrong@"+server.Addr(), "--outage", "1h", "job", "--", "true")
	require.Contains(t, stderr, "WRONGPASS")

	relay := redistest.NewRelay(t, redistest.Start(t))
	relay.Down()
	exits(t, cli.ExitUnavailable, "run", "--redis", relay.URL(), "--wait", "200ms", "--outage", "1h", "job", "--", "true")
	standby := launch(t, append([]string{"run", "-v", "--redis", relay.URL(), "--outage", "1h", "job"}, child("print")...)...)
	standby.notesThat("waiting for the server")
	relay.Up(t)
	standby.says("job")
	_, stderr = exits(t, cli.ExitUsage, "run", "-n", "--outage", "1h", "job", "--", "true")
	require.Contains(t, stderr, "no effect with -n")
}
