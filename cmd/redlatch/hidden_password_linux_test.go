package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// commandLines returns what ps shows of a process and of all its descendants.
func commandLines(t *testing.T, pid string) string {
	t.Helper()
	line, err := os.ReadFile("/proc/" + pid + "/cmdline")
	require.NoError(t, err)
	all := []string{strings.ReplaceAll(string(line), "\x00", " ") + "\n"}
	processes, err := filepath.Glob("/proc/[0-9]*/status")
	require.NoError(t, err)
	for _, path := range processes {
		if status, _ := os.ReadFile(path); strings.Contains(string(status), "\nPPid:\t"+pid+"\n") { // a process may have ended
			all = append(all, commandLines(t, filepath.Base(filepath.Dir(path))))
		}
	}
	return strings.Join(all, "")
}

func TestNoProcessOfARunShowsThePasswordOfItsAddress(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, strings.Fields("ACL SETUSER app on >MadeUp1 ~* &* +@all")...)
	for _, flag := range []string{"--redis redis://app:MadeUp1@%s", "--redis=redis://app@%s?password=MadeUp1"} {
		args := strings.Fields("run job " + fmt.Sprintf(flag, server.Addr()))
		run := launch(t, append(args, child("obey")...)...)
		run.says("ready")
		shown := commandLines(t, strconv.Itoa(run.cmd.Process.Pid))
		require.Contains(t, shown, "run job --redis")
		require.Contains(t, shown, "redlatch-guard")
		require.NotContains(t, shown, "MadeUp")
		run.signal(syscall.SIGTERM)
		run.ends()
	}
}
