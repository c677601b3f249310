package main

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// sides are a JVM and a Go client on one server.
type sides struct {
	server *redistest.Server
	java   *jvm
	client *redlatch.Client
}

// The tests share one build, and all but the first share one JVM.
func TestRunOnce(t *testing.T) {
	t.Parallel()
	classpath := build(t)
	t.Run("the two services write each report once", func(t *testing.T) {
		t.Parallel()
		servicesShareTheJob(t, classpath)
	})
	t.Run("calls", func(t *testing.T) {
		t.Parallel()
		server := redistest.Start(t)
		s := sides{server, startJVM(t, classpath, server, "calls"), fixture.Open(t, server.URL())}
		t.Run("Go skips a run that Java has done", s.javaFirst)
		t.Run("Java skips a run that Go has done", s.goFirst)
		t.Run("both start together, and one does the run", s.race)
		t.Run("a busy lock leaves the run to Go", s.busyLock)
		t.Run("Java waits for the attempt lock of Go, but not for a mark", s.attemptLockAndMark)
		t.Run("the mark has the latest due time, and outlasts the next", s.dueTimes)
		t.Run("Go refuses some of Spring's lines, and reads others as other days", s.cronLines)
		t.Run("a line that is never due only logs", s.neverDue)
		t.Run("a clock that is set back repeats no run", s.clockSetBack)
		t.Run("a failed run frees the lock, and is not repeated", s.failedRun)
		t.Run("an interrupt before the run leaves the run to Go", s.interruptBefore)
		t.Run("a lost lock hides no result, and stays with its next owner", s.lostLock)
	})
}

var report = regexp.MustCompile(`(Java|Go) writes the report of (\S+)`)

// This runs ReportJob.java beside main.go. A process that stalls may skip a due time, so the other
// tests show that no run is lost.
func servicesShareTheJob(t *testing.T, classpath string) {
	source, err := os.ReadFile("ReportJob.java")
	require.NoError(t, err)
	for _, value := range []string{jobName, jobLine, jobZone} {
		require.Contains(t, string(source), strconv.Quote(value))
	}
	server := redistest.Start(t)
	java := startJVM(t, classpath, server, "service")
	var ofGo fixture.LogBuffer
	var ofJava []string
	writers := func() map[string][]string { // by due time
		for len(java.output) > 0 {
			ofJava = append(ofJava, java.answer(t))
		}
		all := make(map[string][]string)
		for _, match := range report.FindAllStringSubmatch(ofGo.String()+strings.Join(ofJava, "\n"), -1) {
			all[match[2]] = append(all[match[2]], match[1])
		}
		return all
	}
	awaitReports := func(further int, phase string) {
		wanted := len(writers()) + further
		for end := time.Now().Add(patience); len(writers()) < wanted; time.Sleep(10 * time.Millisecond) {
			require.True(t, time.Now().Before(end), "no reports with %s: %v", phase, writers())
		}
	}

	awaitReports(2, "Java alone")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	service := fixture.Go(t, func() error { return run(ctx, server.URL(), &ofGo) })
	awaitReports(2, "both")
	java.stop()
	server.Do(t, "DEL", jobName) // the killed JVM may hold the lock, which Go would await for 30 s
	awaitReports(2, "Go alone")
	stop()
	require.ErrorIs(t, service.Ends(), context.Canceled)

	var languages []string
	for due, names := range writers() {
		require.Len(t, names, 1, "the writers of the report of %s", due)
		languages = append(languages, names[0])
	}
	slices.Sort(languages)
	require.Equal(t, []string{"Go", "Java"}, slices.Compact(languages))
}
