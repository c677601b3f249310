package synclock_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/adapters/synclock"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestASyncLockerExcludesGoroutinesAndProcesses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		one, two := synclock.New(t.Context(), rlock.New(server.Client(), "count")), synclock.New(t.Context(), rlock.New(server.Client(), "count"))
		count := 0 // the race detector watches it
		var all sync.WaitGroup
		for _, l := range []sync.Locker{one, one, two, two} {
			all.Go(func() {
				for range 10 {
					l.Lock()
					count++
					l.Unlock()
				}
			})
		}
		all.Wait()
		require.Equal(t, 40, count)
	})
}

// waitForNews waits as the documentation of sync.Cond says, until there is news or a panic.
func waitForNews(news *sync.Cond, is *bool) (reason any) {
	defer func() { reason = recover() }()
	news.L.Lock()
	defer news.L.Unlock()
	for !*is {
		news.Wait()
	}
	return nil
}

func TestACondWaitsThroughAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		// A wait limit of the client is none for a sync.Locker.
		client := server.Open(config.Config{MaxWait: time.Second})
		news, is := sync.NewCond(synclock.New(t.Context(), rlock.New(client, "news"))), false
		ended := make(chan any)
		go func() { ended <- waitForNews(news, &is) }()
		synctest.Wait()
		server.Down()
		news.Broadcast()
		time.Sleep(size.Of(10*time.Minute, time.Hour))
		server.Up()
		time.Sleep(time.Minute)
		hold := redlatchtest.Hold(t, rlock.New(server.Java(), "news"))
		synctest.Wait()
		is = true
		news.Broadcast()
		time.Sleep(time.Minute)
		require.Empty(t, ended)
		require.NoError(t, hold.Unlock(t.Context()))
		require.Nil(t, <-ended)
	})
}

func TestTheEndOfTheContextComesOutOfACond(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		ctx, cancel := context.WithCancel(t.Context())
		news, is := sync.NewCond(synclock.New(ctx, rlock.New(server.Client(), "news"))), false
		ended := make(chan any, 2)
		for range cap(ended) {
			go func() { ended <- waitForNews(news, &is) }()
		}
		synctest.Wait()
		cancel()
		news.Broadcast()
		for range cap(ended) {
			require.EqualError(t, (<-ended).(error), `redlatch: lock "news": context canceled`)
		}
		require.Empty(t, server.Keys())
	})
}

// Otherwise the deferred Unlock of the caller that has failed would release the lock of the other.
func TestNobodyGetsTheLockAfterAPanic(t *testing.T) {
	t.Parallel()
	lock := redlatchtest.NewLocker("count")
	l := synclock.New(t.Context(), lock)
	lock.Fail(redlatch.ErrWrongType)
	require.Panics(t, l.Lock)
	lock.Fail(nil)
	require.Panics(t, l.Lock)
	l.Unlock()
	require.Zero(t, lock.Holds())
}

func TestPanicInACallersCodeKeepsNobodyWaiting(t *testing.T) {
	t.Parallel()
	server := redlatchtest.New(t)
	redlatchtest.Hold(t, rlock.New(server.Java(), "count"))
	l := synclock.New(t.Context(), rlock.New(server.Client(), "count", rlock.Spin(func() backoff.BackOff { panic("a bug in the back-off") })))
	require.PanicsWithValue(t, "a bug in the back-off", l.Lock)
	require.Panics(t, l.Lock)
	l.Unlock()
}

func TestUnlockWithoutTheLockPanics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const cause = `synclock: Unlock of "count", which is not locked`
		server := redlatchtest.New(t)
		l := synclock.New(t.Context(), rlock.New(server.Client(), "count"))
		require.PanicsWithError(t, cause, l.Unlock, "before the first Lock")
		for range 2 { // the panic leaves the sync.Locker usable
			l.Lock()
			require.Contains(t, server.Keys(), "count")
			l.Unlock()
			require.PanicsWithError(t, cause, l.Unlock)
		}

		java := redlatchtest.Hold(t, rlock.New(server.Java(), "count"))
		var waiter sync.WaitGroup
		waiter.Go(l.Lock)
		synctest.Wait()
		require.PanicsWithError(t, cause, l.Unlock, "while another goroutine waits")
		require.NoError(t, java.Unlock(t.Context()))
		waiter.Wait()
		l.Unlock()
	})
}
