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

// forwarded are the signals that the command gets.
var forwarded = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
}

// Notify relays the signals for the command to c, until signal.Stop. It leaves out those that this
// program ignores from its start, such as SIGHUP under nohup.
func Notify(c chan<- os.Signal) {
	for _, sig := range forwarded {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

// Ends says whether a signal ends this program while it waits for the lock. SIGUSR1 and SIGUSR2
// don't, because they are meant for the command.
func Ends(sig os.Signal) bool {
	return sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGHUP || sig == syscall.SIGQUIT
}

// inForeground says whether this program's group has the terminal. Then its child must stay in that
// group.
func inForeground() bool {
	tty, err := unix.Open("/dev/tty", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false // the process has no terminal
	}
	defer unix.Close(tty)
	group, err := unix.IoctlGetInt(tty, unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

// fromTerminal says whether the terminal sends a signal to the whole foreground group.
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
	var others []proc
	if toAll {
		others = c.members(processes())
	}
	var err error
	if c.shared {
		err = c.cmd.Process.Signal(sig)
	} else { // a group keeps its number as long as it has a process, also after the end of its leader
		err = killIfAny(-command, number)
	}
	for _, p := range others {
		if p.pid != command && (c.shared || p.group != command) {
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

// groupLeft is the fallback for left where processes can't be listed. It can't see into a shared
// process group.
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
