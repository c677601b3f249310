//go:build unix

package supervise

import (
	"os/exec"
	"strconv"
	"syscall"
)

// guard starts a helper shell that kills the command's process group if this program dies. The
// command must not continue then, because nobody renews the lock. The shell detects the death as
// EOF on its stdin. Call stop to end the shell without a kill. Without /bin/sh, guard does nothing.
func (c *child) guard() (stop func()) {
	if c.shared { // a shared group may contain unrelated programs
		return func() {}
	}
	const script = `read -r line || kill -s KILL -- "-$1"`
	shell := exec.Command("/bin/sh", "-c", script, "redlatch-guard", strconv.Itoa(c.cmd.Process.Pid)) //nolint:gosec,noctx // the argument is a number, and the shell must outlive this program
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true}                                            // so that signals to this program's group do not reach the shell
	input, err := shell.StdinPipe()
	if err != nil || shell.Start() != nil {
		return func() {}
	}
	return func() {
		_, _ = input.Write([]byte("\n")) // it fails if somebody has killed the guard
		_ = shell.Wait()
	}
}
