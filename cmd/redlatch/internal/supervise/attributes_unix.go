//go:build unix && !linux

package supervise

import "syscall"

// attributes returns the process attributes for the command. The command gets its own process group
// unless shared is true. Unlike on Linux, no signal is set to kill the command when this program
// exits.
func attributes(shared bool) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: !shared}
}
