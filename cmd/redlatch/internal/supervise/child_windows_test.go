package supervise

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/windows"
)

const patience = time.Minute

// TestMain also serves as three programs, of which each starts the next.
func TestMain(m *testing.M) {
	switch os.Args[len(os.Args)-1] {
	case "tool":
		_, _ = Run(newHold(os.Stdout), script(os.Stdin, os.Stdout), Options{Grace: time.Second})
	case "script": // starts the work at the first line of its input, and exits with the second line
		var code int
		_, _ = fmt.Scanln()
		work := exec.Command(os.Args[0], "work")
		work.Stdout = os.Stdout
		_ = work.Start() // the test misses the work's output then
		_, _ = fmt.Scanln(&code)
		os.Exit(code)
	case "work":
		fmt.Println(os.Getpid())
		time.Sleep(3 * patience)
	default:
		m.Run()
	}
}

func script(in, out *os.File) Command {
	return Command{Path: os.Args[0], Args: []string{"script"}, Stdin: in, Stdout: out}
}

// announcingHold prints a line when the watch begins. The command is in its job object by then.
type announcingHold struct {
	out     *os.File
	watched atomic.Bool
	lost    chan struct{}
}

func newHold(out *os.File) *announcingHold {
	return &announcingHold{out: out, lost: make(chan struct{})}
}

func (h *announcingHold) Lost() <-chan struct{} { return h.lost }

func (h *announcingHold) Err() error {
	select {
	case <-h.lost:
		return ErrEnding
	default:
		return nil
	}
}

func (h *announcingHold) ValidUntil() time.Time {
	if !h.watched.Swap(true) {
		fmt.Fprintln(h.out, "watched")
	}
	if h.Err() != nil {
		return time.Time{}
	}
	return time.Now().Add(time.Hour)
}

// job is a script whose work runs.
type job struct {
	input   *os.File
	work    windows.Handle
	hold    *announcingHold
	signals chan os.Signal
	reports chan string
	outcome chan Outcome
}

func pipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = w.Close(), r.Close() })
	return r, w
}

// startJob lets launch start the script, and returns when the work runs.
func startJob(t *testing.T, launch func(j *job, in, out *os.File)) *job {
	in, input := pipe(t)
	output, out := pipe(t)
	j := &job{
		input: input, hold: newHold(out),
		signals: make(chan os.Signal), reports: make(chan string, 10), outcome: make(chan Outcome, 1),
	}
	launch(j, in, out)
	lines := bufio.NewReader(output)
	_, err := lines.ReadString('\n')
	require.NoError(t, err)
	fmt.Fprintln(input)
	var pid uint32
	_, err = fmt.Fscanln(lines, &pid)
	require.NoError(t, err)
	j.work, err = windows.OpenProcess(windows.SYNCHRONIZE|windows.PROCESS_TERMINATE, false, pid)
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = windows.TerminateProcess(j.work, 1) // it may have ended
		j.workEnds(patience)
		_ = windows.CloseHandle(j.work)
	})
	return j
}

func inThisProcess(j *job, in, out *os.File) {
	go func() {
		report := func(text string) { j.reports <- text }
		outcome, _ := Run(j.hold, script(in, out), Options{Grace: 2 * patience, Signals: j.signals, Report: report})
		j.outcome <- outcome
	}()
}

func (j *job) workEnds(within time.Duration) bool {
	event, _ := windows.WaitForSingleObject(j.work, uint32(within.Milliseconds()))
	return event == windows.WAIT_OBJECT_0
}

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(patience):
		t.Fatalf("no %T has come", value)
	}
	return value
}

func TestLossKillsTheWholeJobWithoutGrace(t *testing.T) {
	j := startJob(t, inThisProcess)
	close(j.hold.lost)
	require.Equal(t, Outcome{Code: 1, Stopped: ErrEnding}, receive(t, j.outcome))
	require.True(t, j.workEnds(patience))
	require.Contains(t, receive(t, j.reports), "killing the command and its child processes")
	require.Empty(t, j.reports)
}

// On Windows, 130 is an ordinary exit code.
func TestCommandThatEndsByItselfLeavesItsDaemon(t *testing.T) {
	j := startJob(t, inThisProcess)
	fmt.Fprintln(j.input, 130)
	require.Equal(t, Outcome{Code: 130}, receive(t, j.outcome))
	require.False(t, j.workEnds(time.Second))
}

func TestCtrlCWaitsForTheWholeJobAndAFurtherOneKillsIt(t *testing.T) {
	j := startJob(t, inThisProcess)
	j.signals <- os.Interrupt
	fmt.Fprintln(j.input, 3)
	require.Contains(t, receive(t, j.reports), "the lock is kept")
	require.False(t, j.workEnds(0))
	j.signals <- os.Interrupt
	require.Equal(t, Outcome{Code: 3}, receive(t, j.outcome))
	require.True(t, j.workEnds(patience))
}

func TestClosedConsoleKillsTheWholeJobAndIsNoLoss(t *testing.T) {
	j := startJob(t, inThisProcess)
	j.signals <- syscall.SIGTERM
	require.Equal(t, Outcome{Code: 1}, receive(t, j.outcome))
	require.True(t, j.workEnds(patience))
	require.Contains(t, receive(t, j.reports), "the console was closed")
	require.Empty(t, j.reports)
}

func TestClosedConsoleWithoutAJobObjectLeavesTheLock(t *testing.T) {
	createJobObject = func(*windows.SecurityAttributes, *uint16) (windows.Handle, error) {
		return 0, windows.ERROR_ACCESS_DENIED
	}
	t.Cleanup(func() { createJobObject = windows.CreateJobObject })
	j := startJob(t, inThisProcess)
	j.signals <- syscall.SIGTERM
	require.Equal(t, Outcome{Code: 1, MayStillRun: true}, receive(t, j.outcome))
	require.False(t, j.workEnds(0))
}

func TestJobDiesWithTheTool(t *testing.T) {
	tool := exec.Command(os.Args[0], "tool")
	j := startJob(t, func(_ *job, in, out *os.File) {
		tool.Stdin, tool.Stdout = in, out
		require.NoError(t, tool.Start())
	})
	require.NoError(t, tool.Process.Kill())
	require.Error(t, tool.Wait())
	require.True(t, j.workEnds(patience))
}
