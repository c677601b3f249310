package periodic_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
)

const (
	troubleWarning = `level=WARN msg="a job may skip or repeat scheduled runs" lock=lock:job:report error=`
	setBackWarning = troubleWarning + `"the clock was set back by `
	year           = 365 * 24 * time.Hour
)

func TestJobGoesOnEachTimeThatTheClockIsSetBackByHours(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{65 * time.Minute, 8 * time.Hour, year} {
		fleetCase(t, step.String(), func(t *testing.T, f *fleet) {
			f.stepClock(3 * step) // the host boots with a wrong clock
			f.start(1)
			var want []string
			for i := range 4 {
				at(time.Duration(i)*interval + 2*time.Minute)
				want = append(want, f.now().Add(-2*time.Minute).UTC().Format("15:04"))
				require.Equal(t, want, f.dueTimes())
				require.Equal(t, i, f.log.Count(setBackWarning), "%s", &f.log)
				f.stepClock(-step)
			}
		})
	}
}

func TestShortStepBackIsLoggedAndRepeatsNoRun(t *testing.T) {
	t.Parallel()
	for _, step := range size.SampleOf([]time.Duration{4 * time.Minute, 30 * time.Minute, time.Hour}) {
		fleetCase(t, step.String(), func(t *testing.T, f *fleet) {
			f.start(1)
			at(interval + 10*time.Second)
			f.stepClock(-step)
			at(interval + step + interval - time.Second)
			f.requireRuns("00:05 finished", "00:10 finished")
			at(interval + step + interval + 2*time.Second)
			f.requireRuns("00:05 finished", "00:10 finished", "00:15 finished")
			require.Equal(t, 1, f.log.Count(setBackWarning), "%s", &f.log)
		})
	}
}

func TestProcessThatWaitsForTheLockNoticesALongStepBack(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.stepClock(year)
		f.start(1)
		hold := fixture.Take(t, rlock.New(f.Java(), name))
		at(10 * time.Second)
		f.stepClock(-year)
		at(20 * time.Second)
		fixture.Release(t, hold)
		at(maxDelay)
		require.Len(t, f.runs(), 1)
		require.Equal(t, firstDue, f.runs()[0].due.UTC())
	})
}

// Otherwise the mark would stay for a year, and then keep the true run from beginning.
func TestStepBackDuringARunLeavesNoLastingMark(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.stepClock(year)
		p := f.start(1, periodic.WithAttempts(2))
		at(500 * ms)
		f.stepClock(-year)
		at(10 * time.Second)
		p.stop()
		require.Contains(t, f.Keys(), name+":"+firstDue.Add(year).Format(time.RFC3339))
		f.Advance(interval + time.Hour + 10*time.Minute)
		require.Empty(t, f.Keys())
	})
}

// The clock of all pods jumps in both directions, at any time and also during runs.
func TestJobNeverStallsWithoutAWordInRandomStepsOfTheClock(t *testing.T) {
	t.Parallel()
	for n := range max(*seeds/4, 1) { // each seed takes virtual hours
		n += seed.Of(t)
		fleetCase(t, fmt.Sprint("seed ", n), func(_ *testing.T, f *fleet) {
			random := rand.New(rand.NewPCG(n, 2))
			draw := func(limit time.Duration) time.Duration { return time.Duration(random.Int64N(int64(limit))) }
			f.work = takes(draw(2 * time.Minute))
			f.options = []periodic.Option{periodic.WithAttempts(1 + random.IntN(3))}
			pods := []*pod{f.start(1), f.start(1)}
			var reached time.Time
			var longestLag time.Duration
			step := func() {
				reached = latestOf(reached, f.now())
				f.stepClock(time.Duration(1-2*random.IntN(2)) * draw([]time.Duration{time.Minute, time.Hour, 5 * time.Hour}[random.IntN(3)]))
				longestLag = max(longestLag, reached.Sub(f.now()))
			}
			for range 4 {
				time.Sleep(draw(3 * interval))
				step()
			}
			time.Sleep(time.Hour + 2*interval) // the longest step that a job waits out
			f.requireEachDueTimeRuns(3)
			for _, p := range pods {
				p.run.Waits()
			}
			f.requireNoOverlap()
			f.requireNoSilentGap()
			if longestLag <= time.Hour {
				f.requireNoPodRepeatsADueTime()
			}
		})
	}
}

func latestOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// requireEachDueTimeRuns lets n due times pass, and checks that each gets one run.
func (f *fleet) requireEachDueTimeRuns(n int) {
	f.t.Helper()
	due := f.schedule.Next(f.now())
	time.Sleep(due.Sub(f.now()) - ms)
	for range n {
		before := len(f.runs())
		time.Sleep(interval)
		require.Len(f.t, f.runs(), before+1, "at %v: %v", due, f.outcomes())
		require.WithinDuration(f.t, due, f.runs()[before].due, 0)
		due = due.Add(interval)
	}
}

// requireNoSilentGap allows for steps that are too short for a sleeping pod to see.
func (f *fleet) requireNoSilentGap() {
	f.t.Helper()
	runs := f.runs()
	for i, run := range runs[1:] {
		if gap := run.began.Sub(runs[i].began); gap > 3*interval {
			require.Positive(f.t, f.log.Count(setBackWarning), "no run for %v before %v", gap, run.due)
		}
	}
}

func (f *fleet) requireNoPodRepeatsADueTime() {
	f.t.Helper()
	latest := map[*pod]time.Time{}
	for _, run := range f.runs() {
		require.True(f.t, run.due.After(latest[run.pod]), "a pod has gone back to %v: %v", run.due, f.outcomes())
		latest[run.pod] = run.due
	}
}
