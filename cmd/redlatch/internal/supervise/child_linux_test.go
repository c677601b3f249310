package supervise

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRefusedSIGKILLIsNoticedAlthoughTheGroupAcceptsIt(t *testing.T) {
	sysKill = func(pid int, _ syscall.Signal) error {
		if pid < 0 {
			return nil
		}
		return syscall.EPERM
	}
	defer func() { sysKill = syscall.Kill }()
	input, feed, err := os.Pipe()
	require.NoError(t, err)
	defer input.Close()
	defer feed.Close() // ends the command
	hold := holdFor(time.Hour)
	hold.lose()

	outcome, err := run(hold, Command{Path: "cat", Stdin: input}, Options{Grace: grace, Report: func(string) {}}, false)
	require.NoError(t, err)
	require.ErrorIs(t, outcome.Stopped, errLost)
	require.Regexp(t, `^cat \(\d+\)$`, outcome.Survivors)
}

func TestCtrlCThatEndedTheCommandIsNotMeantForAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &child{shared: true, exited: make(chan struct{}), exitedAt: time.Now()}
		close(c.exited)
		require.False(t, c.meantForAll(syscall.SIGINT))
		time.Sleep(time.Second)
		require.True(t, c.meantForAll(syscall.SIGINT))
	})
}

func TestGuardIgnoresTheSignalsOfAnOuterRun(t *testing.T) {
	c, err := start(Command{Path: "sleep", Args: []string{"3600"}}, false, false)
	require.NoError(t, err)
	defer func() { _ = c.signal(syscall.SIGKILL); <-c.exited }()
	stop := c.guard()
	defer stop()
	var want uint64
	for _, sig := range forwarded {
		want |= 1 << (sig.(syscall.Signal) - 1)
	}
	ignoresAll := func(pid int) bool {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		_, mask, _ := strings.Cut(string(status), "SigIgn:")
		var ignored uint64
		_, err := fmt.Sscanf(mask, "%x", &ignored)
		return err == nil && ignored&want == want
	}
	require.Eventually(t, func() bool { return slices.ContainsFunc(ownChildren(), ignoresAll) }, time.Minute, firstPause)
}
