package gocron_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	cron "github.com/go-co-op/gocron/v2"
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
	}, redlatch.WithMinHold(10*time.Second)) // above the clocks' skew, below the interval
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
			for _, want := range []int32{1, 1, 2} { // after 0, 6 and 12 s
				require.NoError(t, scheduler.Jobs()[0].RunNow())
				time.Sleep(6 * time.Second)
				require.Equal(t, want, runs.Load())
			}
		}))
	})
}
