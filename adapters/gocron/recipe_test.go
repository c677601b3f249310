package gocron_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	lockcron "github.com/redlatch/redlatch/adapters/gocron"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// addJob is the code of docs/recipes.md, which test/docs checks.
func addJob(scheduler gocron.Scheduler, client *redlatch.Client, name, crontab string,
	shortestInterval time.Duration, task gocron.Task,
) (gocron.Job, error) {
	locker := lockcron.NewLocker(func(job string) redlatch.Locker {
		return rlock.New(client, "lock:job:"+job)
	}, redlatch.WithMinHold(shortestInterval/2)).RetryFor(10 * time.Second)
	return scheduler.NewJob(gocron.CronJob(crontab, false), task,
		gocron.WithName(name), gocron.WithDistributedJobLocker(locker))
}

// withScheduler calls use with a scheduler that has one daily job.
func withScheduler(client *redlatch.Client, report func() error, use func(gocron.Scheduler)) error {
	scheduler, err := gocron.NewScheduler(gocron.WithLocation(time.UTC))
	if err != nil {
		return err
	}
	_, err = addJob(scheduler, client, "report", "0 23 * * *", 24*time.Hour, gocron.NewTask(report))
	if err == nil {
		use(scheduler)
	}
	return errors.Join(err, scheduler.Shutdown())
}

// countedJob counts its runs in all pods.
type countedJob struct {
	crontab         string
	interval, takes time.Duration
	runs            atomic.Int32
}

// runPods runs three pods with a limit of two concurrent jobs, from midnight until after 00:10.
func runPods(t *testing.T, jobs ...*countedJob) {
	t.Helper()
	server := redlatchtest.New(t)
	for range 3 {
		client := server.Client()
		scheduler, err := gocron.NewScheduler(gocron.WithLocation(time.UTC), gocron.WithLimitConcurrentJobs(2, gocron.LimitModeWait))
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, scheduler.Shutdown()) })
		for i, job := range jobs {
			_, err := addJob(scheduler, client, fmt.Sprint("job", i), job.crontab, job.interval, gocron.NewTask(func() {
				job.runs.Add(1)
				time.Sleep(job.takes)
			}))
			require.NoError(t, err)
		}
		scheduler.Start()
	}
	time.Sleep(10*time.Minute + 30*time.Second)
}

// gocron asks for a lock when the job leaves its queue, long after another pod has done the job.
func TestQueuedJobsRunOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		jobs := make([]*countedJob, 12)
		for i := range jobs {
			jobs[i] = &countedJob{crontab: "3 0 * * *", interval: 24 * time.Hour, takes: 20 * time.Second}
		}
		runPods(t, jobs...)
		for i, job := range jobs {
			assert.EqualValues(t, 1, job.runs.Load(), "job %d", i)
		}
	})
}

func TestFrequentJobMissesNoRunBesideADailyJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		daily := &countedJob{crontab: "3 0 * * *", interval: 24 * time.Hour, takes: 2 * time.Minute}
		frequent := &countedJob{crontab: "* * * * *", interval: time.Minute, takes: time.Second}
		yearly := &countedJob{crontab: "5 0 1 1 *", interval: 365 * 24 * time.Hour}
		runPods(t, daily, frequent, yearly)
		require.EqualValues(t, 1, daily.runs.Load())
		require.EqualValues(t, 10, frequent.runs.Load())
		require.EqualValues(t, 1, yearly.runs.Load(), "half a year is a valid minimum hold")
	})
}

func TestRetryOfAFailedJobIsSkippedWithinTheMinimumHold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		report := func() error {
			runs.Add(1)
			return errors.New("no paper")
		}
		server := redlatchtest.New(t)
		require.NoError(t, withScheduler(server.Client(), report, func(scheduler gocron.Scheduler) {
			scheduler.Start()
			for _, want := range []int32{1, 1, 2} { // after 0, 7 and 14 hours
				require.NoError(t, scheduler.Jobs()[0].RunNow())
				time.Sleep(time.Second)
				server.Advance(7 * time.Hour)
				require.Equal(t, want, runs.Load())
			}
		}))
	})
}

func TestOneProcessDoesTheRunIfRedisStallsWhenItIsDue(t *testing.T) {
	t.Parallel()
	for _, frozen := range []bool{false, true} {
		for _, stall := range []time.Duration{0, 200 * time.Millisecond, 3500 * time.Millisecond, 8 * time.Second} {
			t.Run(fmt.Sprint("frozen ", frozen, " for ", stall), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					server := redlatchtest.New(t)
					var runs atomic.Int32
					report := func() error { runs.Add(1); return nil }
					var processes sync.WaitGroup
					for _, skew := range []time.Duration{0, 0, 100 * time.Millisecond} {
						client := server.Client()
						processes.Go(func() {
							assert.NoError(t, withScheduler(client, report, func(scheduler gocron.Scheduler) {
								scheduler.Start()
								time.Sleep(time.Minute + skew)
								assert.NoError(t, scheduler.Jobs()[0].RunNow())
								time.Sleep(time.Minute)
							}))
						})
					}
					begin, end := server.Down, server.Up
					if frozen {
						begin, end = server.Freeze, server.Thaw
					}
					time.Sleep(time.Minute - time.Millisecond)
					begin()
					time.Sleep(stall)
					end()
					processes.Wait()
					require.EqualValues(t, 1, runs.Load())
				})
			})
		}
	}
}

// With a limit of concurrent jobs, a process asks for one lock after the other. If it waited for
// each, the minimum holds of the later jobs would be over before it asks.
func TestProcessThatLosesDoesNotWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		redlatchtest.Hold(t, rlock.New(server.Client(), "lock:job:report"))
		client := server.Client()
		locker := lockcron.NewLocker(func(job string) redlatch.Locker { return rlock.New(client, "lock:job:"+job) })
		lockTakes := func(ctx context.Context, l *lockcron.Locker, want error) time.Duration {
			began := time.Now()
			lock, err := l.Lock(ctx, "report")
			require.Nil(t, lock)
			require.ErrorIs(t, err, want)
			return time.Since(began)
		}
		_, err := locker.RetryFor(10).Lock(t.Context(), "report")
		require.ErrorContains(t, err, "RetryFor: 10ns is less than 1ms")
		retrying := locker.RetryFor(5 * time.Second)
		require.Zero(t, lockTakes(t.Context(), retrying, redlatch.ErrNotAcquired))

		server.Down()
		require.Less(t, lockTakes(t.Context(), locker, redlatch.ErrUnavailable), time.Second, "without RetryFor")
		require.InDelta(t, 5, lockTakes(t.Context(), retrying, redlatch.ErrUnavailable).Seconds(), 0.5)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.Equal(t, time.Second, lockTakes(ctx, retrying, context.DeadlineExceeded))
	})
}
