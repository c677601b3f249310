package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/windows"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/memredis"
)

// The test binary is also the tool ("<binary> tool ARG…") and its command ("<binary> work").
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) > 1 && os.Args[1] == "tool":
		os.Exit(execute(context.Background(), os.Args[2:], cli.ProcessStdio()))
	case len(os.Args) > 1 && os.Args[1] == "work":
		fmt.Println("working")
		time.Sleep(time.Minute)
	default:
		m.Run()
	}
}

// sendCloseEvent does what Windows does for each process of a console that closes: it starts a
// thread there that calls the process's handlers. kernel32 has the same address in all processes.
func sendCloseEvent(t *testing.T, pid int) {
	t.Helper()
	kernel32 := windows.NewLazySystemDLL("kernel32.dll")
	process, err := windows.OpenProcess(windows.PROCESS_ALL_ACCESS, false, uint32(pid)) //nolint:gosec // ids have 32 bits
	require.NoError(t, err)
	thread, _, err := kernel32.NewProc("CreateRemoteThread").Call(uintptr(process), 0, 0,
		kernel32.NewProc("CtrlRoutine").Addr(), windows.CTRL_CLOSE_EVENT, 0, 0)
	require.NotZero(t, thread, err)
	require.NoError(t, windows.CloseHandle(windows.Handle(thread)))
	require.NoError(t, windows.CloseHandle(process))
}

func TestClosedConsoleEndsTheJobAndReleasesTheLock(t *testing.T) {
	server, err := memredis.Listen(memredis.System{})
	require.NoError(t, err)
	defer server.Close()
	tool := exec.Command(os.Args[0], "tool", "run", "--redis", "redis://"+server.Addr(), "job", "--", os.Args[0], "work")
	out, err := tool.StdoutPipe()
	require.NoError(t, err)
	tool.Stderr = tool.Stdout
	require.NoError(t, tool.Start())
	lines := bufio.NewReader(out)
	first, err := lines.ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "working\n", first)
	require.Contains(t, server.Keys(), "job")

	sendCloseEvent(t, tool.Process.Pid)
	rest, err := io.ReadAll(lines) // returns when the tool and the job have ended
	require.NoError(t, err)
	require.Error(t, tool.Wait())
	require.NotContains(t, server.Keys(), "job")
	require.Contains(t, string(rest), "the console was closed")
	require.Equal(t, 1, tool.ProcessState.ExitCode(), "the code of the killed command, and no loss")
}
