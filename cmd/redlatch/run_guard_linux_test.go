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
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// shortLease saves time, and still lets a job start on a busy machine.
var shortLease = []string{"--watchdog-timeout", "6s", "--grace", "2s"}

// stateOf returns the letter of a process's state, such as "T" for stopped, or "" after its end.
func stateOf(pid int) string {
	_, rest, _ := strings.Cut(procFile(pid, "stat"), ") ")
	state, _, _ := strings.Cut(rest, " ")
	return strings.Trim(state, "ZX")
}

func TestGuardKillsTheWholeJobOfAKilledTool(t *testing.T) {
	t.Parallel()
	for name, wrapper := range map[string]string{
		"a child of the script":         "",
		"in a group of its own":         "timeout 1h",
		"in another session, as for su": `trap '' HUP; nohup setsid --fork --wait env -i </dev/null`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inTerminal, _ := runInTerminal(t, script(wrapper))
			for _, run := range []*tool{inTerminal, launch(t, with(redistest.Start(t), nil, script(wrapper))...)} {
				_, program := run.job()
				run.signal(syscall.SIGKILL)
				fixture.Until(t, func() bool { return stateOf(program) == "" }, "the program works on")
			}
		})
	}
}

func TestGuardKillsAnOrphanThatHasOverwrittenItsEnvironment(t *testing.T) {
	t.Parallel()
	// The outer run keeps the terminal open, which would otherwise end the job by SIGHUP. The
	// neighbour is an orphan of the same group, and younger than the job.
	const line = `"$0" tool run --redis "$1" inner -- sh -c "$2" "$0" & read go; echo $$; (env -i "$0" child stubborn &); read go`
	const job = `echo $PPID; (env -i "$0" child stubborn &); exec sleep 1h`
	run, keyboard := runInTerminal(t, []string{"--", "sh", "-c", line, os.Args[0], redistest.Start(t).URL(), job})
	inner, program := run.job()
	fmt.Fprintln(keyboard)
	_, neighbour := run.job()
	guard := guardOf(t, inner)
	require.NoError(t, syscall.Kill(inner, syscall.SIGKILL))
	fixture.Until(t, func() bool { return stateOf(program)+stateOf(guard) == "" }, "the program or the guard works on")
	require.NoError(t, syscall.Kill(neighbour, syscall.SIGUSR1))
	run.lineWith("user defined signal 1")
}

func TestGuardThatDiesIsReplaced(t *testing.T) {
	t.Parallel()
	run := launch(t, with(redistest.Start(t), nil, script(""))...)
	_, program := run.job()
	guard := guardOf(t, run.cmd.Process.Pid)
	for range 3 {
		dead := guard
		require.NoError(t, syscall.Kill(dead, syscall.SIGKILL))
		fixture.Until(t, func() bool {
			guard = findGuard(t, run.cmd.Process.Pid)
			return guard != 0 && guard != dead
		}, "the run has no new guard")
	}
	run.notesThat("the guard died")
	require.NotEmpty(t, stateOf(program))
	run.signal(syscall.SIGKILL)
	fixture.Until(t, func() bool { return stateOf(program)+stateOf(guard) == "" }, "the program or the guard works on")
}

func TestGuardSparesDaemonsAndTheOtherProgramsOfTheGroup(t *testing.T) {
	t.Parallel()
	// The outer run only provides a terminal's group, in which the inner run has a neighbour.
	const line = `echo $$; "$0" child stubborn & read go; "$0" tool run --redis "$1" inner -- sh -c "$2" "$0"; read go`
	const job = `echo $PPID; setsid -f "$0" child stubborn; read go; echo $$; "$0" child stubborn; echo done`
	run, keyboard := runInTerminal(t, []string{"--", "sh", "-c", line, os.Args[0], redistest.Start(t).URL(), job})
	_, neighbour := run.job()
	fmt.Fprintln(keyboard)
	inner, daemon := run.job()
	fmt.Fprintln(keyboard)
	_, program := run.job()
	guard := guardOf(t, inner)
	require.NoError(t, syscall.Kill(inner, syscall.SIGKILL))
	fixture.Until(t, func() bool { return stateOf(program)+stateOf(guard) == "" }, "the program or the guard works on")
	for _, spared := range []int{neighbour, daemon} {
		require.NoError(t, syscall.Kill(spared, syscall.SIGUSR1))
		run.lineWith("user defined signal 1")
	}
}

func guardOf(t *testing.T, run int) int {
	t.Helper()
	guard := findGuard(t, run)
	require.NotZero(t, guard, "the run has no guard")
	return guard
}

func findGuard(t *testing.T, run int) int {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	require.NoError(t, err)
	for _, entry := range entries {
		pid, _ := strconv.Atoi(entry.Name())
		if strings.HasPrefix(procFile(pid, "cmdline"), "redlatch-guard") && strings.Contains(procFile(pid, "status"), fmt.Sprintf("\nPPid:\t%d\n", run)) {
			return pid
		}
	}
	return 0
}

func TestGuardKillsTheJobOfASuspendedTool(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"SIGSTOP", "Ctrl-Z"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			_, tty := terminalPair(t)
			out, outEnd := pipe(t)
			lines := bufio.NewScanner(out)
			run := &tool{t: t, cmd: launchIn(t, tty, outEnd, with(server, shortLease, script(""))...), out: lines, notes: lines}
			_, program := run.job()
			stopped := run.cmd.Process.Pid
			if how == "Ctrl-Z" { // which stops the whole group, but the kernel ignores it without a shell
				stopped = -stopped
			}
			require.NoError(t, syscall.Kill(stopped, syscall.SIGSTOP))
			// The margin before the lock's end is too small for a busy machine, so the order of the two
			// ends is left to the tests of package supervise.
			fixture.Until(t, func() bool { return stateOf(program) == "" }, "the program works on")
			require.Equal(t, "T", stateOf(run.cmd.Process.Pid))
			require.NoError(t, syscall.Kill(stopped, syscall.SIGCONT))
			require.Error(t, run.cmd.Wait())
			require.Equal(t, cli.ExitLost, run.cmd.ProcessState.ExitCode())
		})
	}
}

func TestGuardLeavesARenewedJobAloneAndEndsWithTheRun(t *testing.T) {
	t.Parallel()
	run := launch(t, with(redistest.Start(t), shortLease, child("obey"))...)
	run.says("ready")
	guard := guardOf(t, run.cmd.Process.Pid)
	require.Empty(t, procFile(guard, "environ"), "it could have a password")
	time.Sleep(7 * time.Second) // beyond the first lease
	require.NoError(t, syscall.Kill(guard, syscall.SIGTERM))
	run.signal(syscall.SIGSTOP)
	run.signal(syscall.SIGCONT)
	run.signal(syscall.SIGUSR1)
	run.says("user defined signal 1")
	require.NotEmpty(t, stateOf(guard), "systemd sends SIGTERM to all processes")
	run.signal(syscall.SIGTERM)
	require.Equal(t, 5, run.ends())
	require.Empty(t, stateOf(guard))
}
