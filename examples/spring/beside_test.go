package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
)

// daily is a job that was due a minute or two ago, and is not due again during a test. So a test
// decides who comes first, and waits for no clock.
type daily struct {
	call
	due     time.Time
	goDelay time.Duration // Go starts this much later
}

// newDaily has a zone whose hour and minute both differ from those of UTC. Its seconds are 0, which
// some of Java's formats leave out. The job was due so long ago that a run of Go does not keep the
// job's lock, so only the mark keeps Java out.
func newDaily(t *testing.T, suffix ...any) daily {
	t.Helper()
	zone, err := time.LoadLocation("Asia/Kathmandu")
	require.NoError(t, err)
	due := time.Now().Add(-time.Minute).Truncate(time.Minute).In(zone)
	line := fmt.Sprintf("0 %d %d * * *", due.Minute(), due.Hour())
	return daily{call: call{name: t.Name() + ":" + fmt.Sprint(suffix...), line: line, zone: zone.String()}, due: due}
}

func (d daily) dueText() string { return d.due.UTC().Format(time.RFC3339) }
func (d daily) mark() string    { return d.name + ":" + d.dueText() }

// until ends a schedule, so that Run returns when it has done or skipped the last run.
type until struct {
	schedule periodic.Schedule
	last     time.Time
}

func (u until) Next(t time.Time) time.Time {
	if next := u.schedule.Next(t); !next.After(u.last) {
		return next
	}
	return time.Time{}
}

// startGo starts the job in Go. runs waits for its end, and returns the due times of its runs.
func (s sides) startGo(t *testing.T, job daily, work func(), opts ...periodic.Option) (runs func() []string) {
	t.Helper()
	schedule, err := springSchedule(job.line, job.zone)
	require.NoError(t, err)
	var dues []string
	opts = append(opts, periodic.WithMaxDelay(10*time.Minute)) // the job is new, and its due time has passed
	running := fixture.Go(t, func() error {
		time.Sleep(job.goDelay)
		return periodic.New(s.client, job.name, until{schedule, job.due}, opts...).Run(t.Context(), func(ctx context.Context) error {
			dues = append(dues, periodic.Due(ctx).UTC().Format(time.RFC3339))
			work()
			return nil
		})
	})
	return func() []string {
		fixture.WithinLimit(t, patience, running.Done, "the end of the job in Go")
		require.NoError(t, running.Err)
		return dues
	}
}

func (s sides) runGo(t *testing.T, job daily, opts ...periodic.Option) []string {
	t.Helper()
	return s.startGo(t, job, func() {}, opts...)()
}

var attempts = []int{1, 3}

func (s sides) javaFirst(t *testing.T) {
	for _, n := range attempts {
		job := newDaily(t, n)
		job.work = func() string {
			fixture.IsHeld(t, rlock.New(s.client, job.name))
			require.Empty(t, s.runGo(t, job, periodic.WithAttempts(n)), "during the run")
			return "return"
		}
		require.Equal(t, ran(job.dueText()), s.java.runOnce(t, job.call))
		fixture.IsFree(t, rlock.New(s.client, job.name))
		require.Empty(t, s.runGo(t, job, periodic.WithAttempts(n)), "after the run")
		require.Equal(t, skipped, s.java.runOnce(t, job.call), "Java's second call")
	}
}

func (s sides) goFirst(t *testing.T) {
	for _, n := range attempts {
		job := newDaily(t, n)
		begun, finish := make(chan struct{}), make(chan struct{})
		runs := s.startGo(t, job, func() {
			close(begun)
			select {
			case <-finish:
			case <-t.Context().Done():
			}
		}, periodic.WithAttempts(n))
		fixture.Within(t, begun)
		require.Equal(t, skipped, s.java.runOnce(t, job.call), "during the run")
		close(finish)
		require.Equal(t, []string{job.dueText()}, runs())
		require.Equal(t, skipped, s.java.runOnce(t, job.call), "after the run")
	}
}

// The languages take the job's lock and the mark in opposite orders. The winner of each round
// starts later in the next, so that the two meet on any machine.
func (s sides) race(t *testing.T) {
	const rounds, step = 100, 100 * time.Microsecond
	var goDelay time.Duration
	byJava := 0
	for round := range rounds {
		job := newDaily(t, round)
		job.goDelay = goDelay
		runs := s.startGo(t, job, func() {}, periodic.WithAttempts(attempts[round%2]))
		time.Sleep(-goDelay)
		java := s.java.runOnce(t, job.call)
		require.Equal(t, "returned", java.end)
		dues := runs()
		if java == skipped {
			goDelay += step
		} else {
			goDelay -= step
			dues = append(dues, java.due)
			byJava++
		}
		require.Equal(t, []string{job.dueText()}, dues, "round %d", round)
	}
	t.Logf("Java has done %d of %d runs", byJava, rounds)
}

func (s sides) busyLock(t *testing.T) {
	job := newDaily(t)
	hold := fixture.Take(t, rlock.New(s.client, job.name))
	require.False(t, s.javaWaits(t, job), "Java would repeat the run of the lock's holder")
	fixture.Release(t, hold)
	require.Equal(t, []string{job.dueText()}, s.runGo(t, job))
}

func (s sides) attemptLockAndMark(t *testing.T) {
	job := newDaily(t)
	attemptLock := fixture.Take(t, rlock.New(s.client, job.mark()))
	began := time.Now()
	require.Equal(t, skipped, s.java.runOnce(t, job.call))
	require.Greater(t, time.Since(began), 900*time.Millisecond)
	fixture.Release(t, attemptLock)
	require.Equal(t, []string{job.dueText()}, s.runGo(t, job))
	require.False(t, s.javaWaits(t, job), "Java would keep the job's lock and Spring's thread in vain")
}

// javaWaits makes a call that must do no run, and reports whether Java has listened for a release.
func (s sides) javaWaits(t *testing.T, job daily) bool {
	t.Helper()
	monitor := s.server.Monitor(t)
	defer monitor.Stop()
	require.Equal(t, skipped, s.java.runOnce(t, job.call))
	return slices.ContainsFunc(monitor.Commands(t), func(c redistest.Command) bool {
		return c.Name() == "SUBSCRIBE" && strings.Contains(c.Args[1], job.name)
	})
}

func (s sides) failedRun(t *testing.T) {
	for how, end := range map[string]string{
		"throw":     "threw java.lang.IllegalStateException: the work has failed",
		"interrupt": "returned, interrupted",
	} {
		job := newDaily(t, how)
		job.work = func() string { return how }
		require.Equal(t, outcome{job.dueText(), end}, s.java.runOnce(t, job.call))
		fixture.IsFree(t, rlock.New(s.client, job.name))
		require.Equal(t, skipped, s.java.runOnce(t, job.call))
		require.Empty(t, s.runGo(t, job, periodic.WithAttempts(3)))
	}
}

func (s sides) interruptBefore(t *testing.T) {
	job := newDaily(t)
	job.interrupted = true
	require.Equal(t, outcome{end: "threw java.lang.InterruptedException"}, s.java.runOnce(t, job.call))
	require.Equal(t, []string{job.dueText()}, s.runGo(t, job))
}

func (s sides) lostLock(t *testing.T) {
	for how, end := range map[string]string{
		"return": "returned",
		"throw":  "threw java.lang.IllegalStateException: the work has failed",
	} {
		job := newDaily(t, how)
		lock := rlock.New(s.client, job.name)
		job.work = func() string {
			s.server.Do(t, "DEL", job.name)
			fixture.Take(t, lock)
			return how
		}
		require.Equal(t, outcome{job.dueText(), end}, s.java.runOnce(t, job.call))
		fixture.IsHeld(t, lock)
		fixture.Until(t, func() bool { return s.java.log.Count(job.name+" was lost") == 1 }, "the warning")
	}
}
