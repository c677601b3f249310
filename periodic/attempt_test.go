package periodic_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
)

// The trouble comes after the longest delay of a first attempt.
func TestInterruptedRunIsRepeatedOnlyWithAttempts(t *testing.T) {
	t.Parallel()
	for how, interrupt := range map[string]func(*fleet, *pod){
		"stop":                  func(_ *fleet, p *pod) { p.stop() },
		"crash":                 (*fleet).crash,
		"lost lock":             func(f *fleet, _ *pod) { f.Lose(name) },
		"outage beyond a lease": func(f *fleet, _ *pod) { f.Down(); time.Sleep(lease + time.Second); f.Up() },
	} {
		for attempts, runs := range map[int][]string{1: {"00:05 interrupted"}, 2: {"00:05 interrupted", "00:05 finished"}} {
			fleetCase(t, fmt.Sprint(how, " with ", attempts, " attempts"), func(_ *testing.T, f *fleet) {
				f.work = takes(100 * time.Second)
				f.options = append(f.options, periodic.WithAttempts(attempts))
				p := f.start(1)
				at(maxDelay + 5*time.Second)
				interrupt(f, p)
				f.start(1)
				at(interval - time.Second)
				f.requireRuns(runs...)
			})
		}
	}
}

// A run that kills its pod must not kill all pods, one after the other.
func TestNoMoreRunsBeginThanAttempts(t *testing.T) {
	withFleet(t, func(_ *testing.T, f *fleet) {
		f.work = takes(time.Hour)
		for range 6 {
			p := f.start(1, periodic.WithAttempts(3))
			time.Sleep(lease + 10*time.Second)
			f.crash(p)
		}
		f.requireRuns("00:05 interrupted", "00:05 interrupted", "00:05 interrupted")
	})
}

func TestInterruptedRunIsNotRepeatedAfterTheNextDueTime(t *testing.T) {
	withFleet(t, func(_ *testing.T, f *fleet) {
		f.work = takes(time.Hour)
		p := f.start(1, periodic.WithAttempts(3))
		at(interval - time.Minute)
		f.start(1, periodic.WithAttempts(3))
		at(interval - 5*time.Second)
		f.crash(p) // its lease outlasts the next due time
		at(interval + maxDelay)
		f.requireRuns("00:05 interrupted", "00:10 running")
	})
}

// Errors of the work's own locks and calls must not be taken for those of the job.
func TestFailedRunIsReportedAndNotRepeated(t *testing.T) {
	t.Parallel()
	for _, failure := range []error{
		errWork, redlatch.ErrNotAcquired, redlatch.ErrUnavailable, redlatch.ErrNotStarted, redlatch.ErrClosed, context.Canceled,
	} {
		fleetCase(t, failure.Error(), func(t *testing.T, f *fleet) {
			f.schedule, f.work = periodic.Every(time.Minute), func(context.Context) error { return failure }
			f.start(2, periodic.WithAttempts(3), periodic.WithMaxDelay(30*time.Second))
			at(80 * time.Second)
			f.requireRuns("00:05 failed", "00:06 failed")
			f.requireReports("00:05 failed", "00:06 failed")
			require.ErrorContains(t, f.reports()[0].Err, failure.Error())
		})
	}
}

func TestPanicOfTheWorkReachesTheCallerAndInterruptsTheRun(t *testing.T) {
	t.Parallel()
	for attempts, runs := range map[int][]string{1: nil, 2: {"00:05 finished"}} {
		fleetCase(t, fmt.Sprint(attempts, " attempts"), func(t *testing.T, f *fleet) {
			f.options = append(f.options, periodic.WithAttempts(attempts))
			client := f.Client()
			require.PanicsWithValue(t, "a bug", func() {
				_ = periodic.New(client, name, f.schedule, f.options...).Run(t.Context(), func(context.Context) error { panic("a bug") })
			})
			require.Empty(t, client.Holds())
			fixture.IsFree(t, rlock.New(client, name))
			f.start(1)
			at(lease - time.Second)
			f.requireRuns()
			at(lease + 10*time.Second)
			f.requireRuns(runs...)
		})
	}
}

// Otherwise one bug would end three processes within a moment.
func TestEachAttemptAfterAPanicWaitsForALease(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.work = func(context.Context) error { panic(errBug) }
		f.start(4, periodic.WithAttempts(3))
		at(interval + time.Second)
		f.requireRuns("00:05 interrupted", "00:05 interrupted", "00:05 interrupted", "00:10 interrupted")
		runs := f.runs()
		for i, before := range runs[:2] {
			require.WithinRange(t, runs[i+1].began, before.ended.Add(lease), before.ended.Add(lease+6*time.Second))
		}
	})
}

func TestRunThatEndsWhileItsProcessStopsIsNotRepeated(t *testing.T) {
	t.Parallel()
	for how, c := range map[string]struct {
		stop func(*pod) error
		want error
	}{
		"Drain":    {func(p *pod) error { return p.client.Drain(context.Background()) }, redlatch.ErrClosed},
		"Shutdown": {func(p *pod) error { return p.client.Shutdown(context.Background()) }, redlatch.ErrClosed},
		"cancel":   {func(p *pod) error { p.cancel(); return nil }, context.Canceled},
	} {
		fleetCase(t, how, func(t *testing.T, f *fleet) {
			f.work = func(ctx context.Context) error { return takes(10 * time.Second)(context.WithoutCancel(ctx)) }
			p := f.start(1, periodic.WithAttempts(2))
			at(5 * time.Second)
			f.start(1, periodic.WithAttempts(2))
			require.NoError(t, c.stop(p))
			require.ErrorIs(t, p.run.Ends(), c.want)
			require.WithinDuration(t, firstDue.Add(10*time.Second), time.Now(), time.Second)
			p.stop()
			at(2 * lease)
			f.requireRuns("00:05 finished")
			f.requireReports("00:05 succeeded")
		})
	}
}

func TestCloseDuringARunLetsAnotherProcessRepeatItAtOnce(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.work = takes(time.Minute)
		p := f.start(1, periodic.WithAttempts(2))
		at(time.Second)
		require.NoError(t, p.client.Close())
		require.ErrorIs(t, p.run.Ends(), redlatch.ErrClosed)
		require.Equal(t, []string{name + ":2000-01-01T00:05:00Z:1"}, fixture.Locks(f.Keys()))
		f.start(1, periodic.WithAttempts(2))
		at(2 * time.Second)
		f.requireRuns("00:05 interrupted", "00:05 running")
	})
}

// The work finishes under its lock, but Redis can't be told at once.
func TestRunThatFinishesDuringAnOutageIsASuccessAndIsNotRepeated(t *testing.T) {
	t.Parallel()
	for how, outage := range outages {
		for _, c := range []struct{ finishes, outage time.Duration }{
			{2 * time.Second, 5 * time.Second},
			{2 * time.Second, 20 * time.Second},
			{2 * time.Second, 2 * lease},
			{lease - 2*time.Second, 2 * lease},
		} {
			fleetCase(t, fmt.Sprint("after ", c.finishes, ", ", how, " for ", c.outage), func(_ *testing.T, f *fleet) {
				f.work = takes(c.finishes)
				p := f.start(1, periodic.WithAttempts(3))
				at(time.Second)
				time.AfterFunc(c.outage, outage(f))
				at(c.outage + 15*time.Second)
				p.stop()
				f.start(1, periodic.WithAttempts(3))
				time.Sleep(2 * lease)
				f.requireRuns("00:05 finished")
				f.requireReports("00:05 succeeded")
			})
		}
	}
}

func TestRunIsASuccessAlthoughItsLeaseEndsWhileItsEndIsRecorded(t *testing.T) {
	withFleet(t, func(_ *testing.T, f *fleet) {
		f.config.LockWatchdogTimeout = 2 * time.Second // shorter than the wait for a reply
		f.start(1, periodic.WithAttempts(3))
		at(900 * ms)
		time.AfterFunc(10*time.Second, outages["frozen"](f))
		at(lease)
		f.requireRuns("00:05 finished")
		f.requireReports("00:05 succeeded")
	})
}

func TestOutageAtTheEndOfARunDoesNotKeepTheNextRunFromBeginning(t *testing.T) {
	withFleet(t, func(_ *testing.T, f *fleet) {
		f.start(1, periodic.WithAttempts(3))
		at(500 * ms)
		f.Down()
		at(interval + 20*time.Second)
		f.Up()
		at(interval + maxDelay)
		f.requireRuns("00:05 finished", "00:10 finished")
	})
}

func TestProcessStopsWhileTheEndOfARunIsUnrecorded(t *testing.T) {
	t.Parallel()
	for how, stop := range map[string]func(*pod){
		"cancel": func(p *pod) { p.cancel() },
		"Close":  func(p *pod) { _ = p.client.Close() },
	} {
		fleetCase(t, how, func(t *testing.T, f *fleet) {
			p := f.start(1, periodic.WithAttempts(3))
			at(500 * ms)
			f.Down()
			at(2 * lease)
			stop(p)
			require.Error(t, p.run.Ends()) // within fixture.Patience, and not at the next due time
		})
	}
}

func TestWorkThatSucceedsAfterTheLossOfItsLockIsReportedAsLost(t *testing.T) {
	t.Parallel()
	for _, lasts := range []time.Duration{2 * time.Second, lease} { // the release or a renewal finds the loss
		fleetCase(t, lasts.String(), func(t *testing.T, f *fleet) {
			f.work = func(ctx context.Context) error { return takes(lasts)(context.WithoutCancel(ctx)) }
			f.start(1, periodic.WithAttempts(2))
			at(time.Second)
			f.Lose(name)
			at(2 * lease)
			f.requireRuns("00:05 finished")
			f.requireReports("00:05 failed")
			require.ErrorIs(t, f.reports()[0].Err, redlatch.ErrLost)
		})
	}
}

// The marks are gone, but the processes know that the run has begun in time.
func TestRunIsRepeatedAfterRedisLosesAllData(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.work = takes(90 * time.Second)
		f.start(3, periodic.WithAttempts(3))
		at(maxDelay + 5*time.Second)
		f.Lose()
		at(4 * time.Minute)
		require.Equal(t, []string{"00:05 interrupted", "00:05 finished"}, f.outcomes()) // they overlap until a renewal
		f.requireReports("00:05 failed", "00:05 succeeded")
	})
}

func TestMaxHoldOfTheClientEndsEachAttempt(t *testing.T) {
	withFleet(t, func(_ *testing.T, f *fleet) {
		f.config.MaxHold, f.work = 10*time.Second, takes(time.Minute)
		f.start(1, periodic.WithAttempts(3))
		at(4 * time.Minute)
		f.requireRuns(slices.Repeat([]string{"00:05 interrupted"}, 3)...)
	})
}

func TestWorkCanEnterTheJobsLock(t *testing.T) {
	withFleet(t, func(_ *testing.T, f *fleet) {
		client := f.Client()
		f.work = func(ctx context.Context) error {
			return redlatch.Run(ctx, rlock.New(client, name), takes(0), redlatch.WithWait(0))
		}
		f.startOn(client, periodic.WithAttempts(2))
		at(time.Second)
		f.requireReports("00:05 succeeded")
	})
}
