package main

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/render"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

const (
	javaOwner = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	goOwner   = "ff43c9c0-0795-4907-87fd-6c719a6b4586:4611686018427387905"
)

// proposed finds the command in the tool's output that begins with the verb.
func proposed(t *testing.T, verb string, args ...string) string {
	t.Helper()
	_, stdout, stderr := here(t, args...)
	command := regexp.MustCompile(`(?m)redlatch ` + verb + ` .*$`).FindString(stdout + stderr)
	require.NotEmpty(t, command, "%q proposes no %s: %s%s", args, verb, stdout, stderr)
	return command
}

// pasted runs a command in bash on a terminal, types the keys, and waits for output with the words.
func pasted(t *testing.T, command, keys, words string) {
	t.Helper()
	keyboard, tty := terminalPair(t)
	out, outEnd := pipe(t)
	shell := exec.Command("bash", "-c", `redlatch() { exec "$0" tool "$@"; }; `+command, os.Args[0])
	shell.Stdin, shell.Stdout, shell.Stderr = tty, outEnd, outEnd
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	require.NoError(t, shell.Start())
	defer func() { _ = shell.Process.Kill(); _ = shell.Wait() }()
	require.NoError(t, outEnd.Close())
	_, err := keyboard.WriteString(keys)
	require.NoError(t, err)
	var printed bytes.Buffer
	for lines := bufio.NewScanner(io.TeeReader(out, &printed)); lines.Scan(); {
		if strings.Contains(lines.Text(), words) {
			return
		}
	}
	t.Fatalf("%s\nprinted no %q:\n%s", command, words, &printed)
}

func TestEachProposedCommandWorksAsPrinted(t *testing.T) {
	t.Parallel()
	const password = `p@ss, w/rd`
	for name, inAddress := range map[string]bool{"-x": false, "--force": true, "订单 it's $HOME\n": false, "a{1..3}": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t, redistest.WithPassword(password))
			conn := server.Dial(t)
			do := func(words ...string) { _, err := conn.Do(words...); require.NoError(t, err) }
			do("SELECT", "3")
			flags, keys := []string{"--redis", server.Addr(), "--cluster=false", "--database", "3", "--password-file", write(t, "pass word", password)}, ""
			if inAddress {
				flags, keys = []string{"--redis", "redis://:p%40ss%2C%20w%2Frd@" + server.Addr() + "/3"}, password+"\n"
			}
			line := func(verb string, args ...string) []string {
				return append(append(append([]string{verb}, flags...), "--"), args...)
			}
			doctor := append([]string{"doctor", "--no-trial"}, flags...)

			do("HSET", "shop:"+name, javaOwner, "1")
			pasted(t, proposed(t, "ls", line("inspect", name)...), keys, javaOwner)
			pasted(t, proposed(t, "ls", line("ls", name)...), keys, javaOwner)
			do("DEL", "shop:"+name)

			for _, from := range [][]string{line("inspect", name), doctor} {
				do("HSET", name, javaOwner, "1")
				pasted(t, proposed(t, "inspect", append(append([]string{"run", "-n"}, flags...), "--", name, "--", "true")...), keys, javaOwner)
				pasted(t, proposed(t, "unlock", from...), keys+"y\n", "which was held by "+javaOwner)
			}
			do("HSET", name, javaOwner, "1")
			do("PEXPIRE", name, "3600000")
			pasted(t, proposed(t, "watch", line("inspect", name)...), keys, javaOwner)
			pasted(t, strings.Join(render.WrapCommand(proposed(t, "unlock", line("inspect", name)...), 150), "\n"), keys+"y\n", "freed ")

			queue := config.Prefixed(config.QueuePrefix, name)
			do("RPUSH", queue, javaOwner)
			pasted(t, proposed(t, "inspect", line("inspect", queue)...), keys, javaOwner)
			pasted(t, proposed(t, "fair drop", line("inspect", name)...), keys, "removed "+javaOwner)
		})
	}
}

func TestNameWithADashIsExplained(t *testing.T) {
	t.Parallel()
	code, _, stderr := here(t, "inspect", "-x")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, `put "--" before a name that begins with a dash`)
}

func TestInspectClaimsNoRenewalThatItHasNotSeen(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	for _, lease := range []time.Duration{25 * time.Second, 15 * time.Second, time.Hour} {
		hold, err := rlock.New(c, lease.String()).Lock(t.Context(), redlatch.WithLease(lease))
		require.NoError(t, err)
		hints := examine(t, 0, "--redis", server.URL(), lease.String()).Hints
		require.Regexp(t, `^The lock expires in \S+, unless it is renewed\.$`, hints[0].Text)
		require.Len(t, hints, 2)
		_ = hold.Unlock(t.Context()) // a busy machine can have let it end
	}
}

func TestInspectNamesADeadHolderFirst(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	living := fixture.Take(t, rwlock.New(c, "doc").Read()).Owner().String()
	server.Do(t, "HSET", "doc", goOwner, "1")
	_, stdout, _ := here(t, "inspect", "--redis", server.URL(), "doc")
	require.Regexp(t, `holder +`+goOwner+`\n +1 hold, not connected\n +`+living, stdout)
	first := examine(t, 0, "--redis", server.URL(), "doc").Hints[0].Text
	require.Contains(t, first, "The holder is not connected")
	require.Contains(t, first, goOwner)
	require.Equal(t, 1, strings.Count(stdout, "is not connected"))
}

func TestInspectShowsAStringLockAsWhatItIs(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for value, want := range map[string]string{
		"3q2+78r+ur7erb7vyv66vg==": "string lock (redsync)", "3q2-78r-ur7erb7vyv66vg pod-1": "string lock (redislock)", "pod-1": "It may be other data",
	} {
		server.Do(t, "SET", "order", value, "EX", "3600")
		_, stdout, _ := here(t, "inspect", "--redis", server.URL(), "order")
		require.Contains(t, stdout, want)
		require.NotContains(t, stdout, value, "who has the value can free the lock")
		server.Do(t, "PERSIST", "order")
		_, stdout, _ = here(t, "inspect", "--redis", server.URL(), "order")
		require.Contains(t, stdout, "The key is not a lock: it is a string.")
	}
}

func TestInspectNamesAnotherProtocol(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "SET", "job-lock:default:report", "ADDED:2026-01-01T03:00:00.000Z@web-1", "EX", "3600")
	server.Do(t, "SET", "orders:1", "8743c9c0-0795-4907-87fd-6c719a6b4586", "EX", "3600")
	for key, library := range map[string]string{"job-lock:default:report": "ShedLock", "orders:1": "Spring Integration"} {
		_, stdout, _ := here(t, "inspect", "--redis", server.URL(), key)
		require.Regexp(t, "format of "+library+".* another protocol", stdout)
		code, _, stderr := here(t, "run", "--redis", server.URL(), key, "--", "true")
		require.Equal(t, cli.ExitUnavailable, code)
		require.Regexp(t, library+".* a different protocol", stderr)
		server.Do(t, "ACL", "SETUSER", "default", "-getrange")
	}
}

func TestTablesStayAlignedWithLongAndChineseNames(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	names := []string{"a", "订单:1001", strings.Repeat("库存", 30) + ":1001", "x" + strings.Repeat("库存", 30) + ":1001", filepath.Join(strings.Repeat("long/", 30), "1001")}
	for _, name := range names {
		server.Do(t, "HSET", name, goOwner, "1")
	}
	requireAligned := func(text string, width int) {
		lines := strings.Split(strings.TrimSpace(text), "\n")
		require.Len(t, lines, len(names)+1)
		for _, line := range lines[1:] {
			before, _, _ := strings.Cut(line, "  plain")
			require.Equal(t, strings.Index(lines[0], "  KIND"), ansi.StringWidth(before), text)
			require.LessOrEqual(t, ansi.StringWidth(strings.TrimSpace(line)), width, text)
		}
		require.Equal(t, len(names)-1, strings.Count(text, "1001 "), "the ends tell the names apart:\n%s", text)
	}
	for _, command := range [][]string{{"ls"}, {"top", "--for", "1ms"}} {
		_, stdout, _ := here(t, append(command, "--redis", server.URL())...)
		requireAligned(stdout, 1000)
		require.Contains(t, stdout, names[2], "a pipe gets the whole name")
	}
	keyboard, tty := terminalPair(t)
	require.NoError(t, unix.IoctlSetWinsize(int(tty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: 80, Row: 24}))
	require.Zero(t, execute(t.Context(), []string{"ls", "--redis", server.URL()}, cli.Stdio{Out: tty, Err: io.Discard}))
	require.NoError(t, tty.Close())
	seen, _ := io.ReadAll(keyboard) // it ends with an error
	requireAligned(string(seen), 80)
}
