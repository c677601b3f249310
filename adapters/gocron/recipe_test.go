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

	cron "github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/adapters/gocron"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// withScheduler has the code of docs/recipes.md, which test/docs checks.
func withScheduler(client *redlatch.Client, report func() error, use func(cron.Scheduler)) error {
	locker := gocron.NewLocker(func(job string) redlatch.Locker {
		return rlock.New(client, "lock:job:"+job)
	}, redlatch.WithMinHold(15*time.Second)).RetryFor(5 * time.Second)
	scheduler, err := cron.NewScheduler(cron.WithDistributedLocker(locker))
	if err != nil {
		return err
	}
	_, err = scheduler.NewJob(cron.CronJob("0 3 * * *", false), cron.NewTask(report), cron.WithName("report"))
	if err == nil {
		use(scheduler)
	}
	return errors.Join(err, scheduler.Shutdown())
}

func TestRetryOfAFailedJobIsSkippedWithinTheMinimumHold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		report := func() error {
			runs.Add(1)
			return errors.New("no paper")
		}
		require.NoError(t, withScheduler(redlatchtest.New(t).Client(), report, func(scheduler cron.Scheduler) {
			scheduler.Start()
			for _, want := range []int32{1, 1, 2} { // after 0, 8 and 16 s
				require.NoError(t, scheduler.Jobs()[0].RunNow())
				time.Sleep(8 * time.Second)
				require.Equal(t, want, runs.Load())
			}
		}))
	})
}

func TestOneProcessDoesTheRunIfRedisStallsWhenItIsDue(t *testing.T) {
	t.Parallel()
	for _, frozen := range []bool{false, true} {
		for _, stall := range []time.Duration{0, 200 * time.Millisecond, 3500 * time.Millisecond} {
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
							assert.NoError(t, withScheduler(client, report, func(scheduler cron.Scheduler) {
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
		locker := gocron.NewLocker(func(job string) redlatch.Locker { return rlock.New(client, "lock:job:"+job) })
		lockTakes := func(ctx context.Context, l *gocron.Locker, want error) time.Duration {
			began := time.Now()
			lock, err := l.Lock(ctx, "report")
			require.Nil(t, lock)
			require.ErrorIs(t, err, want)
			return time.Since(began)
		}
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
