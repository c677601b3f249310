package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestCommandDoesNotOutliveAKilledTool(t *testing.T) {
	server := redistest.Start(t)
	c := launch(t, with(server, nil, child("stubborn"))...)
	c.stubborn()
	c.signal(syscall.SIGKILL)
	c.ends()
	require.True(t, locked(t, server), "the lock expires later")
}

// terminalPair opens a pseudo-terminal. What is written to keyboard is typed into tty.
func terminalPair(t *testing.T) (keyboard, tty *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = keyboard.Close() })
	raw, err := keyboard.SyscallConn()
	require.NoError(t, err)
	var number int
	require.NoError(t, raw.Control(func(fd uintptr) {
		if err = unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0); err == nil {
			number, err = unix.IoctlGetInt(int(fd), unix.TIOCGPTN)
		}
	}))
	require.NoError(t, err)
	tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = tty.Close() })
	return keyboard, tty
}

// launchIn starts the tool in the foreground of a terminal.
func launchIn(t *testing.T, tty, out *os.File, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(os.Args[0], append([]string{"tool"}, args...)...)
	cmd.Env = append(os.Environ(), "TERM=xterm-256color", "LANG=C.UTF-8", "NO_COLOR=")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	require.NoError(t, out.Close())
	return cmd
}

func TestCtrlCReachesTheCommandOnce(t *testing.T) {
	keyboard, tty := terminalPair(t)
	out, outEnd := pipe(t)
	cmd := launchIn(t, tty, outEnd, with(redistest.Start(t), nil, child("obey"))...)
	c := &tool{t: t, out: bufio.NewScanner(out)}
	c.says("ready")
	_, err := keyboard.WriteString("\x03")
	require.NoError(t, err)
	c.says("interrupt")
	_, err = keyboard.WriteString("\x1c")
	require.NoError(t, err)
	c.says("quit")
	// The kernel can merge two equal signals, so also send some that only the tool gets.
	for _, sig := range []os.Signal{syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP} {
		require.NoError(t, cmd.Process.Signal(sig))
	}
	c.says("hangup")
	// Signals are forwarded in order, so a second SIGINT would come before this one.
	require.NoError(t, cmd.Process.Signal(syscall.SIGUSR1))
	c.says("user defined signal 1")
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	c.says("terminated")
	var ended *exec.ExitError
	require.ErrorAs(t, cmd.Wait(), &ended)
	require.Equal(t, 5, ended.ExitCode())
}

func TestDemoDrawsATimelineInATerminal(t *testing.T) {
	keyboard, tty := terminalPair(t)
	size := &unix.Winsize{Col: 100, Row: 30}
	require.NoError(t, unix.IoctlSetWinsize(int(tty.Fd()), unix.TIOCSWINSZ, size))
	cmd := launchIn(t, tty, tty, "demo", "--for", "10m", "--lease", "1m")
	require.NoError(t, keyboard.SetReadDeadline(time.Now().Add(patience)))
	var seen bytes.Buffer
	screen := io.TeeReader(keyboard, &seen)
	require.True(t, regexp.MustCompile(`[1-9]\d* done`).MatchReader(bufio.NewReader(screen)), "no section has ended")
	_, err := keyboard.WriteString("\x03")
	require.NoError(t, err)
	_, err = io.ReadAll(screen)
	require.ErrorIs(t, err, syscall.EIO, "the last process has closed the terminal")
	require.Error(t, cmd.Wait())
	require.Equal(t, cli.ExitSignalled+int(syscall.SIGINT), cmd.ProcessState.ExitCode())
	for _, want := range []string{"\x1b[?25l", "\x1b[36mgo-1", "█", "▒", "\x1b[?25h", "\x1b[1;32mOK ", "overlaps 0"} {
		require.Contains(t, seen.String(), want)
	}
}
