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

// HasSignals is true if the system can ask a command to exit before the command is killed.
const HasSignals = true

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
	tty, err := openTerminal()
	if err != nil {
		return false // the process has no terminal
	}
	defer unix.Close(tty)
	group, err := unix.IoctlGetInt(tty, unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

// hasTerminal reports whether this program has a terminal that is still open.
func hasTerminal() bool {
	tty, err := openTerminal()
	if err != nil {
		return false
	}
	_ = unix.Close(tty) // nothing was written
	return true
}

func openTerminal() (int, error) {
	return unix.Open("/dev/tty", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
}

// fromTerminal reports whether sig is the signal of Ctrl-C or Ctrl-\. The terminal sends these
// signals to the whole foreground process group.
func fromTerminal(sig os.Signal) bool { return sig == syscall.SIGINT || sig == syscall.SIGQUIT }

// send sends sig to the command or its process group, and to the rest of the job if sig is meant
// for all. It skips the processes that already have sig from the terminal.
func (c *child) send(sig os.Signal) error {
	number, ok := sig.(syscall.Signal)
	if !ok {
		return c.cmd.Process.Signal(sig)
	}
	toAll := c.meantForAll(sig) // decided first, because sig can end the command
	job := c.members(processes())
	command := c.cmd.Process.Pid
	typed := c.shared && fromTerminal(sig)
	toGroup := !c.shared || typed && c.leadsGroup()
	var err error
	if toGroup { // the group id stays valid while the group has a process, even after its leader exits
		err = killIfAny(-command, number)
	} else if !typed {
		err = c.cmd.Process.Signal(sig)
	}
	if !toAll {
		return err
	}
	for _, p := range job {
		reached := p.pid == command || toGroup && p.group == command || typed && p.group == unix.Getpgrp()
		if !reached {
			err = cmp.Or(killIfAny(p.pid, number), err)
		}
	}
	return err
}

// leadsGroup reports whether the command runs in its own process group, as timeout(1) does even in
// a terminal.
func (c *child) leadsGroup() bool {
	group, err := unix.Getpgid(c.cmd.Process.Pid)
	return err == nil && group == c.cmd.Process.Pid && !c.hasExited()
}

// meantForAll reports whether sig goes to the whole job.
func (c *child) meantForAll(sig os.Signal) bool {
	switch {
	case c.shared && fromTerminal(sig): // the command may shield its children from Ctrl-C on purpose
		return c.exitedBeforeCtrlC()
	case c.hasExited():
		return true
	case c.shared && sig == syscall.SIGHUP: // in an open terminal, SIGHUP can mean "reload"
		return !hasTerminal()
	default:
		return Ends(sig) || sig == syscall.SIGKILL
	}
}

// killRest sends SIGKILL to the job, and returns the names of the processes for which the system
// refuses the signal, as it does for those of another user.
func (c *child) killRest() (refused []string) {
	job := c.members(processes())
	for _, p := range job { // one by one, because a signal to a group succeeds if any process gets it
		if killIfAny(p.pid, syscall.SIGKILL) != nil {
			refused = append(refused, p.String())
		}
	}
	if len(job) == 0 && c.signal(syscall.SIGKILL) != nil { // /proc is missing, or hides other users
		return c.left()
	}
	return refused
}

// sysKill is replaced by tests, which can't start a process of another user.
var sysKill = syscall.Kill

func killIfAny(pid int, sig syscall.Signal) error {
	if err := sysKill(pid, sig); !errors.Is(err, syscall.ESRCH) {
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

// signalled reports whether the exit code shows that a signal ended the command. A shell also exits
// with such a code if a signal ended its last program. Call signalled only after the command has
// exited.
func (c *child) signalled() bool {
	const shells, signals = 128, 64
	code := exitCode(c.state)
	return code > shells && code <= shells+signals
}

// exitCode returns the command's exit code, or 128 plus the signal that ended it, as shells do.
func exitCode(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}
