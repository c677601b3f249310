package supervise

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// Command says what to run.
type Command struct {
	Path           string // of the program
	Args           []string
	Env            []string // the whole environment
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// child is the running command, from its start to its reaping.
type child struct {
	cmd    *exec.Cmd
	shared bool          // the command shares this program's process group
	exited chan struct{} // closed after the end, when state is set
	state  *os.ProcessState

	adopts    bool  // the orphans of the job become children of this program
	strangers []int // children of this program that are no part of the job
}

// pipeBound is how long output is copied after the command's end, if a process in the background
// keeps the pipe open. Files are inherited and need no copying.
const pipeBound = time.Second

// start starts the command, in this program's process group or in its own. A script without "#!"
// goes to the shell, as it does under cron, env and flock.
func start(c Command, shared, alone bool) (*child, error) {
	ch, err := startProgram(c, shared, alone)
	if errors.Is(err, syscall.ENOEXEC) && isText(c.Path) {
		c.Path, c.Args = "/bin/sh", append([]string{"--", c.Path}, c.Args...)
		return startProgram(c, shared, alone)
	}
	return ch, err
}

// isText reports whether a file looks like a script. A binary for another platform must not be
// passed to the shell.
func isText(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	const enough = 256
	head, err := io.ReadAll(io.LimitReader(f, enough))
	line, _, _ := bytes.Cut(head, []byte("\n"))
	return err == nil && bytes.IndexByte(line, 0) < 0 && !bytes.HasPrefix(line, []byte("\x7fELF"))
}

func startProgram(c Command, shared, alone bool) (*child, error) {
	cmd := exec.Command(c.Path) //nolint:gosec,noctx // the caller chooses the command, and the lock ends it, not a context
	cmd.Args, cmd.Env = append([]string{c.Path}, c.Args...), c.Env
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, c.Stdout, c.Stderr
	cmd.WaitDelay = pipeBound
	ch := &child{cmd: cmd, shared: shared, exited: make(chan struct{})}
	if alone {
		ch.adopts, ch.strangers = adoptOrphans(), ownChildren()
	}
	cmd.SysProcAttr = attributes(shared)
	started := make(chan error)
	go ch.own(started)
	return ch, <-started
}

// own starts the command and waits for its end. It keeps its thread until then, because the kernel
// sends the parent-death signal when the thread that started the child ends.
func (c *child) own(started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := c.cmd.Start(); err != nil {
		started <- err
		return
	}
	started <- nil
	// An error is about the exit code, which is also in the state, or about copying the output.
	_ = c.cmd.Wait()
	c.state = c.cmd.ProcessState
	close(c.exited)
}

func (c *child) done() <-chan struct{} { return c.exited }

// signalled reports whether a signal ended the command, or the last program that its shell ran.
// Call it only after the command has exited.
func (c *child) signalled() bool {
	const shells, signals = 128, 64
	code := exitCode(c.state)
	return code > shells && code <= shells+signals
}

// signal sends a signal to the job. It is no error if the command has just ended.
func (c *child) signal(sig os.Signal) error {
	err := c.send(sig)
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}
