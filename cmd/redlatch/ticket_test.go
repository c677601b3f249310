//go:build unix

package main

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// on returns a command line for a server.
func on(server *redistest.Server, line string) []string {
	words := strings.Fields(line)
	return append([]string{words[0], "--redis", server.URL()}, words[1:]...)
}

// exits runs a command line here, and checks its exit code.
func exits(t *testing.T, want int, args ...string) (stdout, stderr string) {
	t.Helper()
	code, stdout, stderr := here(t, args...)
	require.Equal(t, want, code, "%s: %s", args, stderr)
	return stdout, stderr
}

func TestTicketHoldsEachKindUntilItsReleaseAndFreesNobodyElse(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for name, kind := range map[string]string{
		"a": "--kind plain", "b": "--kind fair", "c": "--kind write", "d": "--kind fenced", "e": "--permits 1",
	} {
		acquire := on(server, "acquire -n --lease 1h "+kind+" "+name)
		ticket, stderr := exits(t, 0, acquire...)
		require.Regexp(t, `^rl1\.\S+\n$`, ticket)
		require.Regexp(t, "^"+map[string]string{"d": `redlatch: lock "d": the token is \d{16}\n`}[name]+"$", stderr)
		require.InDelta(t, time.Hour.Milliseconds(), examine(t, 0, "--redis", server.URL(), name).TTLMs, float64(patience.Milliseconds()))
		stdout, _ := exits(t, cli.ExitNotAcquired, acquire...)
		require.Empty(t, stdout)

		var said bytes.Buffer
		code := execute(t.Context(), on(server, "release -"), cli.Stdio{In: strings.NewReader(ticket), Out: &said, Err: &said})
		require.Zero(t, code, said.String())
		require.Empty(t, said.String())

		exits(t, 0, acquire...)
		stdout, stderr = exits(t, cli.ExitLost, on(server, "release --json "+ticket)...)
		require.Contains(t, stdout, `"freed":false`)
		require.Contains(t, stderr, "no longer holds anything: it was already used")
		exits(t, cli.ExitNotAcquired, acquire...)
	}
}

func TestReleaseTakesTheFlagsOfAcquireWhateverTheirMapper(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	servers := "singleServerConfig:\n  address: " + server.URL() + "\n"
	for _, flags := range [][]string{
		{"--config", write(t, "known.yaml", servers+"nameMapper: !<org.redisson.config.PrefixNameMapper> {prefix: 'shop:'}\n")},
		{"--config", write(t, "unknown.yaml", servers+"nameMapper: !<com.example.Mapper> {}\n"), "--name-prefix", "shop:"},
	} {
		stdout, _ := exits(t, 0, append(strings.Fields("acquire job --lease 1h --kind fenced --json"), flags...)...)
		var got struct {
			Ticket, Name, Kind string
			LeaseMs, Token     int64
		}
		require.NoError(t, json.Unmarshal([]byte(stdout), &got))
		require.Equal(t, []any{"shop:job", "fenced", time.Hour.Milliseconds()}, []any{got.Name, got.Kind, got.LeaseMs})
		require.Equal(t, examine(t, 0, "--redis", server.URL(), "shop:job").Token, got.Token)
		stdout, _ = exits(t, 0, append([]string{"release", "--json", got.Ticket}, flags...)...)
		require.JSONEq(t, `{"name":"shop:job","kind":"fenced","freed":true}`, stdout)
		require.Zero(t, server.Do(t, "EXISTS", "shop:job").Int())
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// This test is not parallel, because it signals its own process.
func TestTicketThatNobodyGetsLeavesNothingLocked(t *testing.T) {
	server := redistest.Start(t)
	for want, output := range map[int]writerFunc{
		cli.ExitUnavailable: func([]byte) (int, error) { return 0, syscall.EPIPE },
		cli.ExitSignalled + int(syscall.SIGHUP): func([]byte) (int, error) { // a reader that hangs
			_ = syscall.Kill(os.Getpid(), syscall.SIGHUP)
			<-t.Context().Done()
			return 0, io.ErrClosedPipe
		},
	} {
		for _, what := range []string{"job", "--permits 1 jobs"} {
			var said bytes.Buffer
			code := execute(t.Context(), on(server, "acquire -n --lease 1h --name-prefix a: "+what), cli.Stdio{Out: output, Err: &said})
			require.Equal(t, want, code, said.String())
			require.Contains(t, said.String(), " was released")
			require.Empty(t, list(t, "--redis", server.URL()))
		}
	}
}

func TestTicketIsShownAsATicketAndNotAsAProcess(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	exits(t, 0, on(server, "acquire --lease 1h of-an-ended-process")...)
	_, err := fixture.Take(t, rlock.New(c, "of-a-connected-one")).Detach(t.Context(), time.Hour)
	require.NoError(t, err)
	for _, name := range []string{"of-an-ended-process", "of-a-connected-one"} {
		l := examine(t, 0, "--redis", server.URL(), name)
		require.Equal(t, []shownHolder{{Owner: l.Holders[0].Owner, Count: 1, Ticket: true}}, l.Holders)
		stdout, _ := exits(t, 0, on(server, "inspect "+name)...)
		require.Contains(t, stdout, "A ticket holds the lock until its lease expires in ")
		require.NotRegexp(t, "not connected|Java|renewed", stdout)
		for _, line := range []string{"ls ", "top --for 1ms "} {
			stdout, _ = exits(t, 0, on(server, line+name)...)
			require.Regexp(t, name+" +plain +a ticket ", stdout)
		}
		_, stderr := exits(t, cli.ExitNotAcquired, on(server, "run -n "+name+" -- true")...)
		require.Contains(t, stderr, "a ticket holds it until its lease expires in ")
	}
}
