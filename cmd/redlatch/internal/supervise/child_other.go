//go:build !unix

package supervise

import (
	"os"
	"os/signal"
	"syscall"
)

// Notify relays os.Interrupt to c, until signal.Stop is called. No other signal is forwarded on
// this platform.
func Notify(c chan<- os.Signal) { signal.Notify(c, os.Interrupt) }

// Ends reports whether a signal makes this program stop waiting for the lock and exit. On this
// platform, every signal does.
func Ends(os.Signal) bool { return true }

// inForeground always returns true, because Ctrl-C reaches all programs of a console.
func inForeground() bool { return true }

func attributes(bool) *syscall.SysProcAttr { return nil }

// send kills the command, because this platform has no signal that asks a process to exit. The
// exception is Ctrl-C, which the command already has from the console.
func (c *child) send(sig os.Signal) error {
	if sig == os.Interrupt {
		return nil
	}
	return c.cmd.Process.Kill()
}

// killRest kills the command, and returns its name if the system refuses that.
func (c *child) killRest() (refused []string) {
	if c.signal(os.Kill) != nil {
		return c.left()
	}
	return nil
}

func (c *child) groupLeft() []string { return nil }

func (c *child) guard() (stop func()) { return func() {} }

func exitCode(state *os.ProcessState) int { return state.ExitCode() }
