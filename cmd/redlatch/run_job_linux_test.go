package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locking"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/supervise"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// script is a shell that runs a stubborn program in its foreground, behind the words of wrapper.
// It prints its own process id first.
func script(wrapper string) []string {
	return []string{"--", "sh", "-c", `echo $$; ` + wrapper + ` "$0" child stubborn; echo done`, os.Args[0]}
}

// job waits until a script and its program are ready.
func (c *tool) job() (shell, program int) {
	c.t.Helper()
	shell, err := strconv.Atoi(c.line())
	require.NoError(c.t, err)
	program, err = strconv.Atoi(c.line())
	require.NoError(c.t, err)
	process, err := os.FindProcess(program) // the handle stays valid even if the pid is reused
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = process.Kill() })
	c.says("ready")
	return shell, program
}

// keepsTheLockFor checks that the tool waits for the program under the lock, and ends the program.
func (c *tool) keepsTheLockFor(server *redistest.Server, program int) {
	c.t.Helper()
	c.notesThat(fmt.Sprintf("%s (%d)", strings.TrimSpace(procFile(program, "comm")), program))
	require.True(c.t, locked(c.t, server))
	require.NoError(c.t, syscall.Kill(program, syscall.SIGKILL))
}

func TestLockIsKeptUntilTheProgramOfADeadScriptHasEnded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		wrapper string
		sig     syscall.Signal
		toShell bool
		code    int
	}{
		"SIGTERM":                         {sig: syscall.SIGTERM, code: 143},
		"SIGHUP":                          {sig: syscall.SIGHUP, code: 129},
		"SIGUSR1":                         {sig: syscall.SIGUSR1, code: 138},
		"the shell alone is killed":       {sig: syscall.SIGKILL, toShell: true, code: 137},
		"the program has its own group":   {wrapper: "timeout 1h", sig: syscall.SIGTERM, code: 143},
		"the program has its own session": {wrapper: "setsid --wait", sig: syscall.SIGTERM, code: 143},
		"the session's shell dies first":  {wrapper: `setsid --fork --wait sh -c '"$@"; echo done' sh`, sig: syscall.SIGTERM, code: 143},
		"the shell catches it and exits":  {wrapper: `trap 'exit 3' TERM; "$0" child stubborn & wait;`, sig: syscall.SIGTERM, code: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			run := launch(t, with(server, nil, script(c.wrapper))...)
			shell, program := run.job()
			if c.toShell {
				require.NoError(t, syscall.Kill(shell, c.sig))
			} else {
				run.signal(c.sig)
				run.says(c.sig.String())
			}
			run.keepsTheLockFor(server, program)
			require.Equal(t, c.code, run.ends())
			require.False(t, locked(t, server))
		})
	}
}

func TestLockIsKeptAfterCtrlCUntilTheProgramHasEnded(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	keyboard, tty := terminalPair(t)
	out, outEnd := pipe(t)
	lines := bufio.NewScanner(out)
	job := script(`trap 'exit 130' INT; "$0" child stubborn & wait;`)
	run := &tool{t: t, cmd: launchIn(t, tty, outEnd, with(server, nil, job)...), out: lines, notes: lines}
	_, program := run.job()
	_, err := keyboard.WriteString("\x03")
	require.NoError(t, err)
	run.keepsTheLockFor(server, program)
	require.Error(t, run.cmd.Wait())
	require.Equal(t, 130, run.cmd.ProcessState.ExitCode())
	require.False(t, locked(t, server))
}

func TestProgramOfADeadScriptGetsSignalsAndEndsWithTheLock(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	_, tty := terminalPair(t) // in a terminal, the command has no process group of its own
	out, outEnd := pipe(t)
	run := &tool{t: t, cmd: launchIn(t, tty, outEnd, with(server, impatient, script(""))...), out: bufio.NewScanner(out)}
	shell, _ := run.job()
	require.NoError(t, syscall.Kill(shell, syscall.SIGKILL))
	run.lineWith("the lock is kept")
	run.signal(syscall.SIGUSR1)
	run.lineWith("user defined signal 1")
	_, err := other(t, server).ForceUnlock(t.Context())
	require.NoError(t, err)
	run.lineWith("sending SIGKILL")
	for run.out.Scan() {
		continue
	}
	require.NoError(t, run.out.Err(), "the program still has its output open")
	require.Error(t, run.cmd.Wait())
	require.Equal(t, cli.ExitLost, run.cmd.ProcessState.ExitCode())
}

func TestProgramOfAScriptDoesNotOutliveAKilledTool(t *testing.T) {
	t.Parallel()
	run := launch(t, with(redistest.Start(t), nil, script(""))...)
	run.job()
	run.signal(syscall.SIGKILL)
	run.ends() // until nobody has the output open
}

func TestRunLeavesAloneWhatIsMeantToStay(t *testing.T) {
	t.Parallel()
	for line, code := range map[string]int{
		`"$0" child stubborn 2>&- & read go`:                    0,
		`setsid "$0" child stubborn 2>&- & read go; kill -9 $$`: 137,
	} {
		server := redistest.Start(t)
		run := launch(t, with(server, nil, []string{"--", "sh", "-c", "echo $$; " + line, os.Args[0]})...)
		_, program := run.job()
		fmt.Fprintln(run.in)
		_ = run.cmd.Wait()
		require.Equal(t, code, run.cmd.ProcessState.ExitCode())
		require.False(t, locked(t, server))
		require.NoError(t, syscall.Kill(program, syscall.SIGUSR1))
		run.says("user defined signal 1")
	}
}

func TestDaemonOutlivesAStoppedJob(t *testing.T) {
	t.Parallel()
	const line = `echo $$; setsid -f "$0" child stubborn 2>&-; echo detached >&2; read go`
	run := launch(t, with(redistest.Start(t), nil, []string{"--", "sh", "-c", line, os.Args[0]})...)
	_, daemon := run.job()
	run.notesThat("detached")
	run.signal(syscall.SIGTERM)
	require.False(t, run.notes.Scan(), "the tool waits for the daemon")
	require.EqualError(t, run.cmd.Wait(), "exit status 143")
	require.NoError(t, syscall.Kill(daemon, syscall.SIGUSR1))
	run.says("user defined signal 1")
}

func TestDaemonOutlivesAStoppedJobUnderANestedRun(t *testing.T) {
	t.Parallel()
	const line = `echo $$; setsid -f "$0" child stubborn 2>&-; echo detached >&2; read go`
	server := redistest.Start(t)
	run := launch(t, with(server, nil, []string{
		"--", os.Args[0], "tool", "run", "--redis", server.URL(), "inner", "--", "sh", "-c", line, os.Args[0],
	})...)
	_, daemon := run.job()
	run.notesThat("detached")
	run.signal(syscall.SIGTERM)
	require.False(t, run.notes.Scan(), "the tool waits for the daemon")
	require.EqualError(t, run.cmd.Wait(), "exit status 143")
	require.NoError(t, syscall.Kill(daemon, syscall.SIGUSR1))
	run.says("user defined signal 1")
}

func TestRunNamesTheProcessesThatItCouldNotKill(t *testing.T) {
	acquirer := locking.NewAcquirer(cli.Stdio{}, locking.Options{Name: "job"})
	err := runResult(acquirer, supervise.Outcome{Stopped: supervise.ErrEnding, Survivors: "backup (7)"}, nil)
	require.Equal(t, cli.ExitLost, cli.CodeOf(err))
	require.ErrorContains(t, err, "is still running without the lock, because SIGKILL was refused for backup (7)")
}

func TestOrphansOfARunningJobDoNotStayAsZombies(t *testing.T) {
	t.Parallel()
	run := launch(t, with(redistest.Start(t), nil, []string{"--", "sh", "-c", `(sleep 0.1 & echo $!); read go`})...)
	orphan, err := strconv.Atoi(run.line())
	require.NoError(t, err)
	fixture.Until(t, func() bool { return procFile(orphan, "stat") == "" })
	fmt.Fprintln(run.in)
	require.Zero(t, run.ends())
}

func TestRunSaysOnATerminalForWhomItWaits(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	holder := fixture.Client(t, config.Config{Servers: config.Single(server.URL()), OwnerLabel: "web-1"}, nil)
	hold := fixture.Take(t, rlock.New(holder, "job"))
	keyboard, tty := terminalPair(t)
	require.NoError(t, keyboard.SetReadDeadline(time.Now().Add(patience)))
	cron := launch(t, with(server, nil, child("exit", "0"))...)
	run := &tool{t: t, cmd: launchIn(t, tty, tty, with(server, nil, child("exit", "0"))...), out: bufio.NewScanner(keyboard)}
	require.Regexp(t, hold.Owner().String()+` \(Go process web-1 at 127.0.0.1:\d+\) holds it`, run.lineWith("waiting"))
	fixture.Release(t, hold)
	run.lineWith("acquired after")
	require.NoError(t, run.cmd.Wait())
	require.Zero(t, cron.ends())
	require.Empty(t, cron.errors.String(), "cron would send it as a mail")
}

// procFile is a file of a process in /proc; empty if there is no such process.
func procFile(pid int, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return string(text)
}
