//go:build unix

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

var ticketTargets = map[string]string{"a": "--kind plain", "b": "--kind fair", "c": "--kind write", "d": "--kind fenced", "e": "--permits 1"}

func TestTicketIsExtendedAndThenRunsOneCommand(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "SET", "redisson_lock_token:{app:d}", "4000000000000000") // ahead of the clock, so tokens count
	for name, kind := range ticketTargets {
		ticket, _ := exits(t, 0, on(server, "acquire --name-prefix app: --lease 10m "+kind+" "+name)...)
		stdout, _ := exits(t, 0, on(server, "extend --json --lease 2h "+ticket)...)
		require.Contains(t, stdout, `"extended":true`)
		require.Greater(t, examine(t, 0, "--redis", server.URL(), "app:"+name).TTLMs, time.Hour.Milliseconds())
		stdout, _ = exits(t, 0, on(server, "extend --json --lease 1m "+ticket)...)
		require.Regexp(t, `"leaseMs":60000,"ttlMs":[4-7]\d{6}}`, stdout, "the two hours stay")
		exits(t, cli.ExitNotFound, on(server, "run --ticket "+ticket+" -- no-such-command")...)

		job := launch(t, append(on(server, "run --name-prefix other: --ticket -"), child("print")...)...)
		fmt.Fprint(job.in, ticket+"the rest is for the command\n")
		job.says("app:" + name + map[string]string{"d": "4000000000000002"}[name])
		job.says("the rest is for the command")
		exits(t, cli.ExitNotAcquired, on(server, "run -n "+kind+" app:"+name+" -- true")...)
		for _, line := range []string{"run --ticket " + ticket + " -- echo twice", "extend --lease 1h " + ticket} {
			stdout, stderr := exits(t, cli.ExitLost, on(server, line)...)
			require.Empty(t, stdout)
			require.Contains(t, stderr, "no longer holds anything")
		}
		require.NoError(t, job.in.Close())
		require.Zero(t, job.ends())
		exits(t, 0, on(server, "run -n "+kind+" app:"+name+" -- true")...)
	}
}

func TestWrongArgumentsLeaveATicketAsItIs(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	ticket, _ := exits(t, 0, on(server, "acquire --lease 1h job")...)
	for line, words := range map[string]string{
		"extend T": "needs --lease", "extend --lease 0s T": "must be between", "extend --lease 1h": "needs one ticket", "extend --lease 1h job": "does not begin with",
		"run --ticket T job -- true": "no NAME", "run --ticket T": "no NAME", "run --ticket= -- true": "is empty",
		"run --ticket T -n -- true": "omit --no-wait", "run --ticket T --lease 1ms -- true": "must be between",
	} {
		_, stderr := exits(t, cli.ExitUsage, on(server, strings.Replace(line, " T", " "+ticket, 1))...)
		require.Contains(t, stderr, words, line)
	}
	exits(t, 0, on(server, "release "+ticket)...)
}

func TestNotesAreShownAsTextWhateverTheyContain(t *testing.T) {
	t.Parallel()
	const text, escaped = "host 7\n\x1b[2J\u009b\xff\u202e %s", `host 7\n\x1b[2J\u009b\xff\u202e %s`
	server := redistest.Start(t)
	for name, kind := range ticketTargets {
		ticket, _ := exits(t, 0, append(on(server, "acquire --lease 1h "+kind+" "+name), "--note", text)...)
		job := launch(t, append(on(server, "run --ticket "+ticket), child("print")...)...)
		job.line() // the note has come along
		lines := []string{"inspect ", "watch --for 1ms ", "inspect --json ", "watch --json --for 1ms "}
		if name != "e" {
			lines = append(lines, "ls ", "ls --json ", "acquire -n --lease 1h "+kind+" ", "unlock -f ")
		}
		for _, line := range lines {
			_, stdout, stderr := here(t, on(server, line+name)...)
			want := escaped
			if strings.Contains(line, "--json") {
				want = `"host 7\n\u001b[2J\u009b\ufffd\u202e %s"`
			}
			require.Contains(t, stdout+stderr, want, line+name)
			require.NotRegexp(t, "[\x1b\u009b\u202e]", stdout+stderr)
		}
	}
	longest := strings.Repeat("x", redlatch.MaxNoteLength)
	job := launch(t, with(server, []string{"--note", longest}, child("print"))...)
	job.says("job")
	stdout, _ := exits(t, 0, on(server, "inspect job")...)
	require.Contains(t, stdout, "note: "+longest+"\n")
	_, stderr := exits(t, cli.ExitUsage, with(server, []string{"--note", longest + "x"}, child("print"))...)
	require.Contains(t, stderr, "--note is 1025 bytes long")
}

func TestJobThatWaitsForAPermitGetsOneAfterALossOfData(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	exits(t, 0, on(server, "acquire --permits 1 --lease 1h job")...)
	job := launch(t, with(server, []string{"--permits", "1"}, child("print"))...)
	fixture.Until(t, func() bool { return server.Listeners(t, "redisson_sc:{job}") > 0 })
	server.FlushAll(t)
	server.KillPubSub(t) // as a restart does
	job.says("job")
	require.Equal(t, "0", server.Do(t, "GET", "job").Text())
}
