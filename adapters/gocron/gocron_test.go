package gocron_test

import (
	"context"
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
	"github.com/redlatch/redlatch/rwlock"
)

// schedule runs a job each minute on three schedulers for ten minutes, and returns how often each
// of them did it.
func schedule(t *testing.T, option func(client *redlatch.Client) cron.SchedulerOption) *[3]atomic.Int32 {
	t.Helper()
	var runs [3]atomic.Int32
	server := redlatchtest.New(t)
	for i := range runs {
		scheduler, err := cron.NewScheduler(option(server.Client()))
		require.NoError(t, err)
		_, err = scheduler.NewJob(cron.CronJob("* * * * *", false), cron.NewTask(func() { runs[i].Add(1) }), cron.WithName("report"))
		require.NoError(t, err)
		scheduler.Start()
		t.Cleanup(func() { _ = scheduler.Shutdown() })
		time.Sleep(15 * time.Second) // processes start at different times
	}
	time.Sleep(10 * time.Minute)
	return &runs
}

func TestEachRunIsDoneByOneScheduler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		runs := schedule(t, func(client *redlatch.Client) cron.SchedulerOption {
			return cron.WithDistributedLocker(gocron.NewLocker(func(job string) redlatch.Locker {
				return rlock.New(client, "job:"+job)
			}, redlatch.WithMinHold(10*time.Second)))
		})
		require.EqualValues(t, 10, runs[0].Load()+runs[1].Load()+runs[2].Load())
	})
}

func TestTheElectedSchedulerDoesAllRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		runs := schedule(t, func(client *redlatch.Client) cron.SchedulerOption {
			elector := gocron.NewElector(t.Context(), rlock.New(client, "scheduler"))
			t.Cleanup(func() { _ = elector.Close() })
			return cron.WithDistributedElector(elector)
		})
		require.EqualValues(t, 10, runs[0].Load())
		require.Zero(t, runs[1].Load()+runs[2].Load())
	})
}

func TestAnotherSchedulerIsElectedWhenTheFirstOneCloses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		first := gocron.NewElector(t.Context(), rlock.New(server.Client(), "scheduler"))
		synctest.Wait()
		second := gocron.NewElector(t.Context(), rlock.New(server.Client(), "scheduler"))
		time.Sleep(time.Minute)
		require.NoError(t, first.IsLeader(t.Context()))
		require.ErrorIs(t, second.IsLeader(t.Context()), redlatch.ErrNotAcquired)
		require.NoError(t, first.Close())
		time.Sleep(time.Second)
		require.ErrorIs(t, first.IsLeader(t.Context()), gocron.ErrNotLeader)
		require.NoError(t, second.IsLeader(t.Context()))
		require.NoError(t, second.Close())
	})
}

func TestClosingTheClientElectsNobodyBesideJobsThatMayRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		elector := gocron.NewElector(t.Context(), rlock.New(client, "scheduler"))
		synctest.Wait()
		require.NoError(t, client.Close())
		require.ErrorIs(t, elector.IsLeader(t.Context()), redlatch.ErrClosed)
		require.Contains(t, server.Keys(), "scheduler")
		require.NoError(t, elector.Close())
	})
}

func TestAJobThatStartsImmediatelyIsDoneByTheElectedScheduler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		server.Delay(time.Second) // the jobs are due before anybody leads
		var runs atomic.Int32
		for range 3 {
			elector := gocron.NewElector(t.Context(), rlock.New(server.Client(), "scheduler"))
			t.Cleanup(func() { _ = elector.Close() })
			scheduler, err := cron.NewScheduler(cron.WithDistributedElector(elector))
			require.NoError(t, err)
			_, err = scheduler.NewJob(cron.OneTimeJob(cron.OneTimeJobStartImmediately()), cron.NewTask(func() { runs.Add(1) }))
			require.NoError(t, err)
			scheduler.Start()
			t.Cleanup(func() { _ = scheduler.Shutdown() })
		}
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, runs.Load())
	})
}

func TestAnElectorSaysWhyItDoesNotLeadAndTriesAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		other := redlatchtest.Hold(t, rwlock.New(server.Java(), "scheduler").Write())
		elector := gocron.NewElector(t.Context(), rlock.New(server.Client(), "scheduler"))
		require.ErrorIs(t, elector.IsLeader(t.Context()), redlatch.ErrWrongType)
		require.NoError(t, other.Unlock(t.Context()))
		time.Sleep(time.Minute)
		require.NoError(t, elector.IsLeader(t.Context()))

		server.Down()
		time.Sleep(time.Minute)
		require.ErrorIs(t, elector.IsLeader(t.Context()), gocron.ErrNotLeader)
		require.ErrorIs(t, elector.IsLeader(t.Context()), redlatch.ErrUnavailable)
		server.Up()
		time.Sleep(time.Minute)
		require.NoError(t, elector.IsLeader(t.Context()))
		require.NoError(t, elector.Close())
	})
}

func TestIsLeaderEndsWithItsContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		server.Freeze()
		elector := gocron.NewElector(t.Context(), rlock.New(client, "scheduler"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, elector.IsLeader(ctx), context.DeadlineExceeded)
		require.NoError(t, elector.Close())
	})
}

// mockLocker answers each attempt with the same hold and no error.
type mockLocker struct {
	redlatch.Locker
	hold *redlatch.Hold
}

func (l mockLocker) TryLock(context.Context, ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return l.hold, nil
}

func TestNoJobRunsWithoutAHold(t *testing.T) {
	t.Parallel()
	fake := redlatchtest.NewLocker("report")
	released := redlatchtest.Hold(t, fake)
	require.NoError(t, released.Unlock(t.Context()))
	for _, hold := range []*redlatch.Hold{nil, {}, released} {
		mock := mockLocker{fake, hold}
		_, err := gocron.NewLocker(func(string) redlatch.Locker { return mock }).Lock(t.Context(), "report")
		require.ErrorIs(t, err, redlatch.ErrNotStarted)
		require.ErrorContains(t, err, "redlatchtest.NewLocker")

		elector := gocron.NewElector(t.Context(), mock)
		err = elector.IsLeader(t.Context())
		require.ErrorIs(t, err, gocron.ErrNotLeader)
		require.ErrorIs(t, err, redlatch.ErrNotStarted)
		require.NoError(t, elector.Close())
	}
}
