//go:build unix

package supervise

import (
	"cmp"
	"errors"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// forwarded lists the signals that this program forwards to the command.
var forwarded = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
}

// Notify relays the signals in forwarded to c, until signal.Stop is called. It skips signals that
// were already ignored when this program started, such as SIGHUP under nohup.
func Notify(c chan<- os.Signal) {
	for _, sig := range forwarded {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

// Ends reports whether sig makes this program stop waiting for the lock and exit. It returns false
// for SIGUSR1 and SIGUSR2, because they are meant for the command.
func Ends(sig os.Signal) bool {
	return sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGHUP || sig == syscall.SIGQUIT
}

// inForeground reports whether this program is in the terminal's foreground process group. If so,
// the command must stay in that group to use the terminal.
func inForeground() bool {
	tty, err := unix.Open("/dev/tty", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false // the process has no terminal
	}
	defer unix.Close(tty)
	group, err := unix.IoctlGetInt(tty, unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

// fromTerminal reports whether sig is the signal of Ctrl-C or Ctrl-\. The terminal sends these
// signals to the whole foreground process group.
func fromTerminal(sig os.Signal) bool { return sig == syscall.SIGINT || sig == syscall.SIGQUIT }

// send sends sig to the command. If the command has its own process group, the whole group gets
// sig. All other processes of the job also get sig in these cases:
//   - sig is SIGTERM or SIGKILL.
//   - sig is another terminating signal, and the command has its own process group.
//   - The command has already exited.
func (c *child) send(sig os.Signal) error {
	number, ok := sig.(syscall.Signal)
	if !ok {
		return c.cmd.Process.Signal(sig)
	}
	command := c.cmd.Process.Pid
	toAll := number == syscall.SIGTERM || number == syscall.SIGKILL || !c.shared && Ends(sig)
	select {
	case <-c.exited:
		toAll = true
	default:
	}
	others := c.members(processes())
	var err error
	if c.shared {
		err = c.cmd.Process.Signal(sig)
	} else { // the group id stays valid while the group has a process, even after its leader exits
		err = killIfAny(-command, number)
	}
	for _, p := range others {
		if toAll && p.pid != command && (c.shared || p.group != command) {
			err = cmp.Or(killIfAny(p.pid, number), err)
		}
	}
	return err
}

func killIfAny(pid int, sig syscall.Signal) error {
	if err := syscall.Kill(pid, sig); !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}

// groupLeft returns a description of the command's process group if the group still has processes.
// The method left uses groupLeft on systems that can't list processes. groupLeft returns nil if the
// command shares this program's group.
func (c *child) groupLeft() []string {
	if c.shared || errors.Is(syscall.Kill(-c.cmd.Process.Pid, 0), syscall.ESRCH) {
		return nil
	}
	return []string{"the process group " + strconv.Itoa(c.cmd.Process.Pid)}
}

// exitCode returns the command's exit code, or 128 plus the signal that ended it, as shells do.
func exitCode(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}
