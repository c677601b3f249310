package supervise

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestGuardSparesARunThatWasStoppedWhileItPassedOnTheMark(t *testing.T) {
	m := newMark()
	startMarked := func() *exec.Cmd {
		stopMarking := m.passToChildren()
		defer stopMarking()
		cmd := exec.CommandContext(t.Context(), "sleep", "3600")
		cmd.Env = []string{m.variable()}
		require.NoError(t, cmd.Start())
		return cmd
	}
	// The exit code shows which signal came first: the guard's SIGKILL, or this SIGTERM.
	terminate := func(cmd *exec.Cmd) int {
		require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
		require.Error(t, cmd.Wait())
		return exitCode(cmd.ProcessState)
	}
	tool, job := startMarked(), startMarked()
	session, err := unix.Getsid(0)
	require.NoError(t, err)

	// A run that is still starting the command has not told the guard the command's id.
	order{Run: id(tool.Process.Pid), Session: id(session)}.killJob(m, "sleep")

	require.Equal(t, 128+int(syscall.SIGKILL), terminate(job))
	require.Equal(t, 128+int(syscall.SIGTERM), terminate(tool), "the guard has killed the run")
}
