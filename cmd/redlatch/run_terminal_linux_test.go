package main

import (
	"bufio"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// runInTerminal starts run as the first program of a terminal, with one pipe for stdout and stderr.
func runInTerminal(t *testing.T, command []string) (run *tool, keyboard *os.File) {
	t.Helper()
	keyboard, tty := terminalPair(t)
	out, outEnd := pipe(t)
	lines := bufio.NewScanner(out)
	cmd := launchIn(t, tty, outEnd, with(redistest.Start(t), nil, command)...)
	return &tool{t: t, cmd: cmd, out: lines, notes: lines}, keyboard
}

func TestCtrlCReachesACommandThatHasLeftTheToolsGroup(t *testing.T) {
	t.Parallel()
	for _, wrapper := range [][]string{{"--", "timeout", "1h"}, {"--", "setsid", "--wait"}} {
		run, keyboard := runInTerminal(t, append(wrapper, script("")[1:]...))
		run.job()
		fmt.Fprint(keyboard, "\x03")
		run.lineWith("interrupt")
	}
}

func TestShieldedProgramGetsOnlyACtrlCAfterTheCommandsExit(t *testing.T) {
	t.Parallel()
	run, keyboard := runInTerminal(t, script(`trap 'echo caught' INT; trap exit USR1; setsid "$0" child stubborn & while :; do wait || continue; exit; done;`))
	run.job()
	fmt.Fprint(keyboard, "\x03")
	run.says("caught")
	run.signal(syscall.SIGUSR1)
	require.Contains(t, run.line(), "the lock is kept")
	fmt.Fprint(keyboard, "\x03")
	run.says("interrupt")
}

func TestSIGHUPReachesTheWholeJobOnlyIfTheTerminalIsClosed(t *testing.T) {
	t.Parallel()
	run, keyboard := runInTerminal(t, script(`trap 'echo reload' HUP; trap '' TERM; "$0" child stubborn & while :; do wait || continue; exit; done;`))
	run.job()
	run.signal(syscall.SIGHUP)
	run.says("reload")
	run.signal(syscall.SIGTERM)
	run.says("terminated")
	require.NoError(t, keyboard.Close())
	run.lineWith("hangup")
}
