//go:build unix

package main

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/target"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
)

// with returns a command line of run, for the lock "job".
func with(server *redistest.Server, flags, command []string) []string {
	args := append([]string{"run", "--redis", server.URL()}, flags...)
	return append(append(args, "job"), command...)
}

// other returns the same lock for another client.
func other(t *testing.T, server *redistest.Server) *rlock.Lock {
	t.Helper()
	client, err := redlatch.Open(t.Context(), redistest.Unhurried(config.Config{Servers: config.Single(server.URL())}))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	return rlock.New(client, "job")
}

func locked(t *testing.T, server *redistest.Server) bool {
	t.Helper()
	return server.Do(t, "EXISTS", "job").Int() == 1
}

func TestCommandRunsUnderTheLockWithItsOwnInputAndOutput(t *testing.T) {
	server := redistest.Start(t)
	c := launch(t, with(server, nil, child("print"))...)
	c.says("job")
	require.True(t, locked(t, server))
	_, err := other(t, server).TryLock(t.Context())
	require.ErrorIs(t, err, redlatch.ErrNotAcquired)
	fmt.Fprintln(c.in, "hello")
	c.says("hello")
	require.NoError(t, c.in.Close())
	require.Equal(t, 0, c.ends())
	require.False(t, locked(t, server))
	require.Empty(t, c.errors.String(), "no message if all is well")
}

func TestExitCodeIsTheCommandsAndTheLockIsFreeAfterwards(t *testing.T) {
	server := redistest.Start(t)
	for _, want := range []int{0, 3, 75, 255} {
		code, _, stderr := here(t, with(server, nil, child("exit", strconv.Itoa(want)))...)
		require.Equal(t, want, code)
		require.Empty(t, stderr)
		require.False(t, locked(t, server))
	}
}

func TestRunWritesNotesAsJSON(t *testing.T) {
	server := redistest.Start(t)
	type line struct {
		Lock, Text string
		ExitCode   int
	}
	notes := func(want int, flags ...string) (lines []line) {
		code, stdout, stderr := here(t, with(server, append(flags, "--json", "-v"), child("exit", "3"))...)
		require.Equal(t, want, code)
		require.Empty(t, stdout)
		for text := range strings.Lines(stderr) {
			var l line
			require.NoError(t, json.Unmarshal([]byte(text), &l), text)
			lines = append(lines, l)
		}
		return lines
	}
	all := notes(3) // a slow acquisition adds a line
	require.Equal(t, line{"job", "released", 0}, all[len(all)-1])
	fixture.Take(t, other(t, server))
	refused := notes(cli.ExitNotAcquired, "-n")[1]
	require.Equal(t, cli.ExitNotAcquired, refused.ExitCode)
	require.Contains(t, refused.Text, "was not acquired on the first attempt")
}

func TestAllThatRunWritesWithJSONIsJSON(t *testing.T) {
	file := write(t, "redisson.yaml", "singleServerConfig:\n  address: "+redistest.Start(t).URL()+"\n  commandMapper: !<com.example.Mapper> {}\n")
	for line, want := range map[string]cli.JSONMessage{
		"run --json --config " + file + " job -- true": {Lock: "job", Text: "commandMapper"},
		"run --json --nonsense job -- true":            {Text: "unknown flag: --nonsense", ExitCode: cli.ExitUsage},
		"run --nonsense --json job -- true":            {Text: "unknown flag: --nonsense", ExitCode: cli.ExitUsage},
		"run --json -n --wait 1s job -- true":          {Text: "[no-wait wait]", ExitCode: cli.ExitUsage},
		"run --json job true":                          {Text: `put "--" between`, ExitCode: cli.ExitUsage},
		"run --json --wait -2s job -- true":            {Lock: "job", Text: "--wait is -2s", ExitCode: cli.ExitUsage},
	} {
		code, _, stderr := here(t, strings.Fields(line)...)
		require.Equal(t, want.ExitCode, code, line)
		var said cli.JSONMessage
		require.NoError(t, json.Unmarshal([]byte(stderr), &said), "one object: %s: %s", line, stderr)
		require.Contains(t, said.Text, want.Text)
		want.At, want.Text = said.At, said.Text
		require.Equal(t, want, said)
	}
	code, _, stderr := here(t, "run", "--nonsense", "job", "--", "true", "--json")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "redlatch: unknown flag", "the flag is that of the command")
}

func TestRunSaysThatALockNeverEnds(t *testing.T) {
	server := redistest.Start(t)
	const java = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	server.Do(t, "HSET", "job", java, "1")
	code, _, stderr := here(t, with(server, []string{"-n"}, child("print"))...)
	require.Equal(t, cli.ExitNotAcquired, code)
	require.Contains(t, stderr, java+" holds it, and it never expires")
}

// The time to connect is a part of the time to wait.
func TestRunWaitsNoLongerForAFrozenServerThanItIsTold(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Stop(t)
	file := filepath.Join(t.TempDir(), "redisson.yaml")
	settings := "singleServerConfig: {address: '" + server.URL() + "', timeout: 600000, connectTimeout: 600000}"
	require.NoError(t, os.WriteFile(file, []byte(settings), 0o600))
	began := time.Now()
	code, _, stderr := here(t, append([]string{"run", "--config", file, "--wait", "1s", "job"}, child("print")...)...)
	require.Equal(t, cli.ExitUnavailable, code, stderr)
	require.Less(t, time.Since(began), time.Minute, "it has waited for a timeout of the connection")
}

func TestLockThatIsHeldIsNotAcquired(t *testing.T) {
	server := redistest.Start(t)
	hold, err := other(t, server).Lock(t.Context())
	require.NoError(t, err)
	for wait, words := range map[string]string{"0": "on the first attempt", "3s": "within 3s"} { // connecting counts, too
		code, stdout, stderr := here(t, with(server, []string{"--wait", wait}, child("print"))...)
		require.Equal(t, cli.ExitNotAcquired, code)
		require.Empty(t, stdout, "the command must not run")
		require.Contains(t, stderr, words)
		require.Contains(t, stderr, hold.Owner().String()+" holds it")
		require.Equal(t, 1, strings.Count(stderr, "\n"), "one line")
	}
	require.NoError(t, hold.Unlock(t.Context()))
}

func TestRunTakesTheKindOfLockThatIsNamed(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for _, kind := range target.Kinds {
		c := launch(t, with(server, []string{"--kind", kind.Name, "--label", "cron"}, child("print"))...)
		if kind.Name == "fenced" {
			require.Regexp(t, `^job\d{16}$`, c.line(), "with its token")
		} else {
			c.says("job")
		}
		l := examine(t, 0, "--redis", server.URL(), "job")
		require.Equal(t, "cron", l.Holders[0].Client.Label)
		if kind.Name != "fair" { // a fair lock without waiters looks plain
			require.Equal(t, kind.Name, l.Kind)
		}
		code, _, stderr := here(t, with(server, []string{"--kind", kind.Name, "-n", "-E", "3"}, child("exit", "0"))...)
		if kind.Name == "read" {
			require.Equal(t, 0, code, "readers enter together")
		} else {
			require.Equal(t, 3, code)
			require.Contains(t, stderr, "was not acquired on the first attempt")
		}
		require.NoError(t, c.in.Close())
		require.Equal(t, 0, c.ends(), "%s", c.errors)
	}
}

func TestLockThatBecomesFreeIsWaitedFor(t *testing.T) {
	server := redistest.Start(t)
	hold, err := other(t, server).Lock(t.Context())
	require.NoError(t, err)
	c := launch(t, with(server, []string{"-v"}, child("exit", "4"))...)
	c.notesThat("waiting for the lock")
	require.NoError(t, hold.Unlock(t.Context()))
	require.Equal(t, 4, c.ends())
	require.Contains(t, c.errors.String(), "acquired after")
	require.Contains(t, c.errors.String(), "released")
}

func TestServerThatStartsLaterIsWaitedFor(t *testing.T) {
	server := redistest.Start(t)
	server.Kill(t)
	c := launch(t, with(server, []string{"-v", "--wait", "1m"}, child("exit", "4"))...)
	c.notesThat("waiting for the server")
	server.Restart(t)
	require.Equal(t, 4, c.ends())

	guarded := redistest.Start(t, redistest.WithPassword("s3cret"))
	line := []string{"run", "--redis", "redis://" + guarded.Addr(), "--wait", "1h", "job"}
	code, _, stderr := here(t, append(line, child("exit", "0")...)...)
	require.Equal(t, cli.ExitUnavailable, code)
	require.Contains(t, stderr, "requires authentication")
}

func TestSignalsAreForwarded(t *testing.T) {
	server := redistest.Start(t)
	c := launch(t, with(server, nil, child("obey"))...)
	c.says("ready")
	for _, sig := range allSignals {
		c.signal(sig)
		c.says(sig.String())
	}
	require.Equal(t, 5, c.ends(), "the command's own exit code")
	require.False(t, locked(t, server))
}

func TestSignalEndsTheWaitForTheLock(t *testing.T) {
	server := redistest.Start(t)
	hold, err := other(t, server).Lock(t.Context())
	require.NoError(t, err)
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT} {
		c := launch(t, with(server, []string{"-v"}, child("print"))...)
		c.notesThat("waiting for the lock")
		c.signal(syscall.SIGUSR1) // has no effect before the command starts
		c.signal(sig)
		require.Equal(t, cli.ExitSignalled+int(sig), c.ends())
		require.Contains(t, c.errors.String(), "before the command was started")
	}
	require.NoError(t, hold.Unlock(t.Context()))
	require.False(t, locked(t, server))
}

// With these flags, a renewal notices after six seconds that the lock is lost. The command has
// more than five seconds between SIGTERM and SIGKILL, so it can say that it got the first also on
// a busy machine.
var impatient = []string{"--watchdog-timeout", "18s", "--grace", "6s"}

func TestACommandIsStoppedWhenTheLockIsReleasedByForce(t *testing.T) {
	t.Parallel()
	for name, code := range map[string]string{"obey": "5", "stubborn": "137", "parent": "143"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			c := launch(t, with(server, impatient, child(name))...)
			if name == "obey" {
				c.says("ready")
			} else {
				c.stubborn()
			}
			lock := other(t, server)
			freed, err := lock.ForceUnlock(t.Context())
			require.NoError(t, err)
			require.True(t, freed)
			hold, err := lock.Lock(t.Context())
			require.NoError(t, err)
			c.says("terminated")
			require.Equal(t, cli.ExitLost, c.ends(), "and no child is left")
			require.Contains(t, c.errors.String(), "the command was stopped (exit code "+code+") because lock lost")
			require.NoError(t, hold.Unlock(t.Context()), "the tool does not release the lock of the next owner")
		})
	}
}

func TestRunGoesOnWhenNobodyReadsItsMessages(t *testing.T) {
	server := redistest.Start(t)
	notes, notesEnd := pipe(t)
	require.NoError(t, notes.Close())
	c := launchWith(t, notes, notesEnd, with(server, []string{"-v"}, []string{"--", "sh", "-c", "echo at work; kill -PIPE $$"})...)
	c.says("at work")
	require.Equal(t, cli.ExitSignalled+int(syscall.SIGPIPE), c.ends(), "the command itself gets the signal")
	require.False(t, locked(t, server))
}

func TestDemoRemovesItsKeysAlthoughNobodyReadsItsOutput(t *testing.T) {
	server := redistest.Start(t)
	unread, out := pipe(t)
	require.NoError(t, unread.Close())
	cmd := exec.Command(os.Args[0], "tool", "demo", "--redis", server.URL(), "--for", "10m", "--lease", "1m", "--crash=false")
	cmd.Stdout = out
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	fixture.Until(t, func() bool { return len(server.Do(t, "KEYS", "redlatch-demo:{*}").Texts()) > 0 }, "no section has ended")
	require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
	require.Error(t, cmd.Wait())
	require.Equal(t, cli.ExitSignalled+int(syscall.SIGINT), cmd.ProcessState.ExitCode(), "as after a good verdict, and not by SIGPIPE")
	fixture.RequireNothingLeft(t, server)
}

func TestACommandIsStoppedInTimeAlthoughTheReaderOfStderrHangs(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	notes, notesEnd := fullPipe(t)
	c := launchWith(t, notes, notesEnd, with(server, impatient, child("stubborn"))...)
	awaitDeath := c.stubborn()
	_, err := other(t, server).ForceUnlock(t.Context())
	require.NoError(t, err)
	c.says("terminated")
	awaitDeath()
	c.notesThat("sending SIGKILL") // now somebody reads
	require.Equal(t, cli.ExitLost, c.ends())
}

func TestBlockedStderrKeepsNoIdleLock(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	notes, notesEnd := fullPipe(t)
	c := launchWith(t, notes, notesEnd, with(server, []string{"-v"}, child("obey"))...)
	c.says("ready")
	c.signal(syscall.SIGTERM)
	fixture.Until(t, func() bool { return !locked(t, server) })
	for _, text := range []string{"waiting for the lock", "acquired after", "released"} {
		c.notesThat(text) // now somebody reads
	}
	require.Equal(t, 5, c.ends())
}

func TestBlockedStderrHoldsNoTicketBack(t *testing.T) {
	t.Parallel()
	notes, notesEnd := fullPipe(t)
	c := launchWith(t, notes, notesEnd, "acquire", "--redis", redistest.Start(t).URL(), "-v", "--lease", "1h", "job")
	require.NotEmpty(t, c.line())
	require.Zero(t, c.ends())
}

// Package supervise tests the timing of the signals, on the virtual clock.
func TestACommandIsKilledBeforeAFixedLeaseEnds(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	c := launch(t, with(server, []string{"--lease", "18s", "--grace", "6s"}, child("stubborn"))...)
	awaitDeath := c.stubborn()
	c.says("terminated")
	awaitDeath()
	require.Equal(t, cli.ExitLost, c.ends())
}

func TestACommandIsKilledWhenTheServerIsFrozen(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	c := launch(t, with(server, impatient, child("stubborn"))...)
	awaitDeath := c.stubborn()
	server.Stop(t)
	c.says("terminated")
	awaitDeath()
	server.Cont(t)
	require.Equal(t, cli.ExitLost, c.ends())
	require.Contains(t, c.errors.String(), "about to expire")
}

func TestACommandThatEndsAfterTheLockIsNoSuccess(t *testing.T) {
	server := redistest.Start(t)
	c := launch(t, with(server, []string{"--watchdog-timeout", "1h"}, child("print"))...) // no renewal comes
	c.says("job")
	_, err := other(t, server).ForceUnlock(t.Context())
	require.NoError(t, err)
	require.NoError(t, c.in.Close())
	require.Equal(t, cli.ExitLost, c.ends())
	require.Contains(t, c.errors.String(), "but the lock had already ended")
}

func TestHoldAtLeastKeepsTheLockAfterTheCommand(t *testing.T) {
	server := redistest.Start(t)
	c := launch(t, with(server, []string{"--hold-at-least", "1h"}, child("print"))...)
	c.says("job")
	require.NoError(t, c.in.Close())
	require.Zero(t, c.ends())
	require.True(t, locked(t, server))
	require.Greater(t, server.TTL(t, "job"), 59*time.Minute)
}

func TestMaxHoldEndsTheCommand(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	c := launch(t, with(server, []string{"--max-hold", "18s", "--grace", "6s"}, child("obey"))...)
	c.says("ready")
	c.says("terminated")
	c.notesThat("the limit set by --max-hold was reached; sending SIGTERM")
	require.Equal(t, cli.ExitLost, c.ends())
	require.False(t, locked(t, server))
}

func TestKeyThatIsNoLockIsAnError(t *testing.T) {
	server := redistest.Start(t)
	server.Do(t, "SET", "job", "x")
	code, stdout, stderr := here(t, with(server, nil, child("print"))...)
	require.Equal(t, cli.ExitUnavailable, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "holds other data")
}

func TestCommandThatCannotRunHasTheShellsCodesAndTakesNoLock(t *testing.T) {
	script := filepath.Join(t.TempDir(), "script")
	require.NoError(t, os.WriteFile(script, []byte("not executable"), 0o600))
	for command, want := range map[string]int{"no-such-command": cli.ExitNotFound, "/no/such/file": cli.ExitNotFound, script: cli.ExitNotRunnable} {
		code, _, stderr := here(t, "run", "--redis", "redis://127.0.0.1:1", "job", "--", command)
		require.Equal(t, want, code, stderr)
		require.Contains(t, stderr, command)
	}
}

func TestACommandThatFailsToStartReleasesTheLock(t *testing.T) {
	server := redistest.Start(t)
	garbage := filepath.Join(t.TempDir(), "garbage")
	require.NoError(t, os.WriteFile(garbage, []byte("\x7fELF garbage"), 0o700))
	code, _, stderr := here(t, with(server, nil, []string{"--", garbage})...)
	require.Equal(t, cli.ExitNotRunnable, code)
	require.Contains(t, stderr, "cannot be executed")
	require.False(t, locked(t, server))
}

func TestPasswordComesFromAFileOrTheEnvironment(t *testing.T) {
	server := redistest.Start(t, redistest.WithPassword(`p"@:/ w`))
	bare := []string{"run", "--redis", "redis://" + server.Addr(), "job"}
	code, _, stderr := here(t, append(bare, child("exit", "0")...)...)
	require.Equal(t, cli.ExitUnavailable, code)
	require.Contains(t, stderr, "NOAUTH")

	file := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(file, []byte(server.Password()+"\n"), 0o600))
	code, _, stderr = here(t, append([]string{"run", "--password-file", file}, append(bare[1:], child("exit", "0")...)...)...)
	require.Equal(t, 0, code, stderr)

	t.Setenv(cli.EnvPassword, server.Password())
	t.Setenv(cli.EnvRedis, server.Addr())
	code, _, stderr = here(t, append([]string{"run", "job"}, child("exit", "0")...)...)
	require.Equal(t, 0, code, stderr)
}

func TestTLSTrustsTheAuthorityThatIsNamed(t *testing.T) {
	o := redistest.Options{Dir: t.TempDir(), TLS: true}
	size.NotShort(t)
	server, err := redistest.Launch(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	code, _, stderr := here(t, with(server, nil, child("exit", "0"))...)
	require.Equal(t, cli.ExitUnavailable, code)
	require.Contains(t, stderr, "certificate")
	require.Contains(t, stderr, "--tls-ca")
	code, _, stderr = here(t, with(server, []string{"--tls-ca", filepath.Join(o.Dir, "ca.pem")}, child("exit", "0"))...)
	require.Equal(t, 0, code, stderr)
}

func TestClientCertificateAndServerNameAreFlags(t *testing.T) {
	client := redistest.ClientCertificate(t)
	key, err := x509.MarshalPKCS8PrivateKey(client.PrivateKey)
	require.NoError(t, err)
	certFile := write(t, "cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: client.Certificate[0]})))
	keyFile := write(t, "key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	o := redistest.Options{Dir: t.TempDir(), TLS: true}
	redistest.WithConfig("tls-ca-cert-file", certFile)(&o)
	redistest.WithConfig("tls-auth-clients", "yes")(&o)
	size.NotShort(t)
	server, err := redistest.Launch(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	flags := []string{"ls", "--redis", server.URL(), "--tls-ca", filepath.Join(o.Dir, "ca.pem")}
	code, _, stderr := here(t, flags...)
	require.Equal(t, cli.ExitUnavailable, code)
	require.Contains(t, stderr, "--tls-cert")
	flags = append(flags, "--tls-cert", certFile, "--tls-key", keyFile)
	code, _, stderr = here(t, append(flags, "--tls-server-name", "example.com")...) // the certificate also has this name
	require.Equal(t, 0, code, stderr)
	code, _, stderr = here(t, append(flags, "--tls-server-name", "other.example.org")...)
	require.Equal(t, cli.ExitUnavailable, code)
	require.Contains(t, stderr, "--tls-server-name")
}
