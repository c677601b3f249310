//go:build unix

package soak

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// endTimeout is far longer than any wait of a worker.
const endTimeout = 2 * time.Minute

// process is a process with workers. It is a process group, with the JVM if its locks are in Java.
type process struct {
	settings
	relays []*redistest.Relay // through which it reaches each server
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	output *bytes.Buffer // the standard error
	begun  chan struct{} // closed when the workers begin, or the process ends
	idle   chan struct{} // the same for their end
}

func (p *process) start(t testing.TB) {
	t.Helper()
	p.Starts++
	text, err := json.Marshal(p.settings)
	require.NoError(t, err)
	p.output = new(bytes.Buffer)
	p.cmd = exec.Command(os.Args[0])
	p.cmd.Env = append(os.Environ(), envSettings+"="+string(text))
	p.cmd.Stderr = p.output
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.stdin, err = p.cmd.StdinPipe()
	require.NoError(t, err)
	stdout, err := p.cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, p.cmd.Start())
	p.begun, p.idle = make(chan struct{}), make(chan struct{})
	go func(begun, idle chan struct{}) {
		lines := bufio.NewReader(stdout)
		for _, said := range []chan struct{}{begun, idle} {
			_, _ = lines.ReadString('\n')
			close(said)
		}
	}(p.begun, p.idle)
}

// works says whether the workers have begun.
func (p *process) works() bool {
	select {
	case <-p.begun:
		return true
	default:
		return false
	}
}

// signal reaches the whole group.
func (p *process) signal(t testing.TB, s syscall.Signal) {
	t.Helper()
	require.NoError(t, syscall.Kill(-p.cmd.Process.Pid, s))
}

// kill ends the process as a crash does, and returns when it is gone.
func (p *process) kill(t testing.TB) {
	t.Helper()
	p.signal(t, syscall.SIGKILL)
	require.ErrorContains(t, p.cmd.Wait(), "signal: killed", "%s had ended before:\n%s", p.Name, p.output)
}

// abandon ends the process if the test has not done it.
func (p *process) abandon() {
	if p.cmd.ProcessState == nil {
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // it may have ended
		_ = p.cmd.Wait()
	}
}

// stop lets the workers finish. The client stays open.
func (p *process) stop() { _, _ = io.WriteString(p.stdin, "\n") }

// awaitIdle waits until they have. A process that hangs shows its goroutines.
func (p *process) awaitIdle(t testing.TB) {
	t.Helper()
	select {
	case <-p.idle:
	case <-time.After(endTimeout):
		_ = p.cmd.Process.Signal(syscall.SIGQUIT)
	}
}

// end closes the client, and ends the process.
func (p *process) end(t testing.TB) {
	t.Helper()
	_ = p.stdin.Close()
	defer time.AfterFunc(2*endTimeout, func() { _ = p.cmd.Process.Signal(syscall.SIGQUIT) }).Stop()
	assert.NoError(t, p.cmd.Wait(), "%s:\n%s", p.Name, p.output)
}
