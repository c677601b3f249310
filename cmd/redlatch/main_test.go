//go:build unix

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locking"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// The test binary is also the tool ("<binary> tool ARG…") and the commands that the tool runs
// ("<binary> child NAME …").
func TestMain(m *testing.M) {
	locking.InspectTimeout = patience
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case "tool":
			os.Args = os.Args[1:]
			main()
		case "child":
			os.Exit(runChild(os.Args[2:]))
		}
	}
	for _, name := range []string{cli.EnvRedis, cli.EnvPassword, cli.EnvConfig, envLock, envToken} {
		if err := os.Unsetenv(name); err != nil {
			panic(err)
		}
	}
	// Under nohup or in the background of a script, children ignore these signals unless this
	// process listens for them.
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
	fixture.Main(m)
}

// runChild returns the exit code.
func runChild(args []string) int {
	switch args[0] {
	case "exit":
		code, _ := strconv.Atoi(args[1])
		return code
	case "print": // the lock's name with its token, if it has one, and then its input
		fmt.Println(os.Getenv(envLock) + os.Getenv(envToken))
		_, _ = io.Copy(os.Stdout, os.Stdin)
		return 0
	case "obey": // prints each signal, and ends with SIGTERM
		return printSignals(syscall.SIGTERM)
	case "stubborn": // prints its process id, and ends only with SIGKILL
		fmt.Println(os.Getpid())
		return printSignals(nil)
	default: // "parent" has a stubborn child with the same output, and ends with SIGTERM
		cmd := exec.Command(os.Args[0], "child", "stubborn")
		cmd.Stdout = os.Stdout
		_ = cmd.Run()
		return 0
	}
}

var allSignals = []os.Signal{syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGTERM}

func printSignals(last os.Signal) int {
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, allSignals...)
	fmt.Println("ready")
	for sig := range signals {
		fmt.Println(sig)
		if sig == last {
			return 5
		}
	}
	return 0
}

// child returns the command line of a child.
func child(args ...string) []string {
	return append([]string{"--", os.Args[0], "child"}, args...)
}

// tool is the tool as a process without a terminal.
type tool struct {
	t      *testing.T
	cmd    *exec.Cmd
	out    *bufio.Scanner // stdout of the tool and its child
	errors *bytes.Buffer  // stderr of both, to read after the end
	notes  *bufio.Scanner // the same, to read before the end
	in     io.WriteCloser
}

const patience = time.Minute

func launch(t *testing.T, args ...string) *tool {
	t.Helper()
	notes, notesEnd := pipe(t)
	return launchWith(t, notes, notesEnd, args...)
}

// launchWith starts the tool with a pipe for stderr.
func launchWith(t *testing.T, notes, notesEnd *os.File, args ...string) *tool {
	t.Helper()
	c := &tool{t: t, cmd: exec.Command(os.Args[0], append([]string{"tool"}, args...)...), errors: new(bytes.Buffer)}
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, outEnd := pipe(t)
	c.out = bufio.NewScanner(out)
	c.notes = bufio.NewScanner(io.TeeReader(notes, c.errors))
	c.cmd.Stdout, c.cmd.Stderr = outEnd, notesEnd
	var err error
	c.in, err = c.cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, c.cmd.Start())
	require.NoError(t, outEnd.Close())
	require.NoError(t, notesEnd.Close())
	t.Cleanup(func() { _ = c.cmd.Process.Kill() })
	return c
}

func pipe(t *testing.T) (read, write *os.File) {
	t.Helper()
	read, write, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _ = read.Close() })
	require.NoError(t, read.SetReadDeadline(time.Now().Add(patience)))
	return read, write
}

// fullPipe returns a pipe that blocks its next writer.
func fullPipe(t *testing.T) (read, write *os.File) {
	t.Helper()
	read, write = pipe(t)
	raw, err := write.SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) { // writes what fits into the pipe
		_, err = syscall.Write(int(fd), bytes.Repeat([]byte("\n"), 1<<20))
	}))
	require.NoError(t, err)
	return read, write
}

// line waits for the next line on stdout.
func (c *tool) line() string {
	c.t.Helper()
	if !c.out.Scan() {
		require.NoError(c.t, c.out.Err(), "no line on stdout")
		code := c.ends()
		c.t.Fatalf("no more output; the exit code is %d: %s", code, c.errors)
	}
	return c.out.Text()
}

// lineWith waits for a line on stdout with the text.
func (c *tool) lineWith(text string) string {
	c.t.Helper()
	for {
		if line := c.line(); strings.Contains(line, text) {
			return line
		}
	}
}

func (c *tool) says(want string) {
	c.t.Helper()
	require.Equal(c.t, want, c.line())
}

// stubborn waits until a stubborn child is ready. awaitDeath waits until it is dead.
func (c *tool) stubborn() (awaitDeath func()) {
	c.t.Helper()
	pid, err := strconv.Atoi(c.line())
	require.NoError(c.t, err)
	c.says("ready")
	return func() {
		require.Eventually(c.t, func() bool { return syscall.Kill(pid, 0) != nil }, patience, time.Millisecond)
	}
}

// notesThat waits for a line on stderr with one of the texts.
func (c *tool) notesThat(texts ...string) {
	c.t.Helper()
	for c.notes.Scan() {
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(c.notes.Text(), text) }) {
			return
		}
	}
	c.t.Fatalf("ended without %q: %s", texts, c.errors)
}

func (c *tool) signal(sig os.Signal) {
	c.t.Helper()
	require.NoError(c.t, c.cmd.Process.Signal(sig))
}

// ends waits until nobody has the output open, and returns the tool's exit code.
func (c *tool) ends() int {
	c.t.Helper()
	for c.out.Scan() {
		c.t.Logf("stdout: %s", c.out.Text())
	}
	require.NoError(c.t, c.out.Err(), "a process still has stdout open")
	for c.notes.Scan() {
		continue
	}
	_ = c.in.Close()
	_ = c.cmd.Wait()
	return c.cmd.ProcessState.ExitCode()
}

// here runs the tool in this process, for tests without signals.
func here(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errors bytes.Buffer
	code = execute(t.Context(), args, cli.Stdio{In: strings.NewReader(""), Out: &out, Err: &errors})
	return code, out.String(), errors.String()
}
