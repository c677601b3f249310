package supervise

import "syscall"

// attributes returns the process attributes for the command. The command gets its own process group
// unless shared is true. The kernel kills the command when this program exits.
func attributes(shared bool) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: !shared, Pdeathsig: syscall.SIGKILL}
}
