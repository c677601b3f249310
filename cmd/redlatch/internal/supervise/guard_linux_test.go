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
	// A process that already has a SIGKILL ignores the SIGTERM.
	terminate := func(cmd *exec.Cmd) int {
		require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
		require.Error(t, cmd.Wait())
		return exitCode(cmd.ProcessState)
	}
	tool, job := startMarked(), startMarked()
	session, err := unix.Getsid(0)
	require.NoError(t, err)

	// At that moment, the guard has not been told the command's id.
	order{Run: id(tool.Process.Pid), Session: id(session)}.killJob(m, "sleep")

	require.Equal(t, 128+int(syscall.SIGKILL), terminate(job))
	require.Equal(t, 128+int(syscall.SIGTERM), terminate(tool), "the guard has killed the run")
}
