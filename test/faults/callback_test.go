package faults_test

import (
	"context"
	"log/slog"
	"math"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// A hold's context asks the client whether the hold is live.
func TestShutdownWithTheContextOfAHoldEndsWithIt(t *testing.T) {
	t.Parallel()
	for kind, combine := range map[string]func(redlatch.Locker) redlatch.Locker{
		"plain": func(l redlatch.Locker) redlatch.Locker { return l },
		"multi": func(l redlatch.Locker) redlatch.Locker { return multilock.New(l) },
	} {
		client := redlatchtest.New(t).Client()
		ctx, cancel := context.WithCancel(context.Background())
		hold, err := combine(rlock.New(client, "a")).Lock(ctx)
		require.NoError(t, err, kind)
		time.AfterFunc(fixture.Span(50*time.Millisecond), cancel)
		require.ErrorIs(t, fixture.Go(t, func() error { return client.Shutdown(hold.Context()) }).Fails(), context.Canceled, kind)
	}
}

// ended is a member whose code ends the goroutine, as the FailNow of a test does.
type ended struct{ redlatch.Locker }

func (ended) Lock(context.Context, ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	runtime.Goexit()
	return nil, nil
}

func (m ended) TryLock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return m.Lock(ctx, opts...)
}

func TestMemberThatEndsItsGoroutineLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, combine := range map[string]func(...redlatch.Locker) *multilock.Lock{"All": multilock.New, "Majority": multilock.NewRed} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redlatchtest.New(t)
			client := server.Client()
			l := combine(rlock.New(client, "a"), rlock.New(client, "b"), ended{rlock.New(client, "c")})
			for _, take := range []func(context.Context, ...redlatch.AcquireOption) (*redlatch.Hold, error){l.Lock, l.TryLock} {
				call := fixture.Go(t, func() error { _, err := take(context.Background()); return err })
				require.NoError(t, call.Ends(), "it has returned")
				fixture.Until(t, func() bool { return len(server.Keys()) == 0 }, "a member is left")
			}
		})
	}
}

// A context can panic when it is used too late, or is nil.
func TestUnlockWhoseContextPanicsReleases(t *testing.T) {
	t.Parallel()
	server := redlatchtest.New(t)
	client := server.Client()
	for _, lock := range []redlatch.Locker{rlock.New(client, "a"), multilock.New(rlock.New(client, "a"), rlock.New(client, "b"))} {
		hold := fixture.Take(t, lock, redlatch.WithLease(time.Hour))
		require.Panics(t, func() { _ = hold.Unlock(nil) }) //nolint:staticcheck // that is the fault
		require.Empty(t, server.Keys())
	}
}

// strict ends the goroutine that logs a warning, as the log of a test may do.
type strict struct{ slog.Handler }

func (strict) Enabled(context.Context, slog.Level) bool { return true }

func (strict) Handle(_ context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		runtime.Goexit()
	}
	return nil
}

func TestLogThatEndsTheGoroutineOfUnlockKeepsNoLock(t *testing.T) {
	t.Parallel()
	server := redlatchtest.New(t)
	lock := rlock.New(server.Client(redlatch.WithLogger(slog.New(strict{}))), "a")
	outer := fixture.Take(t, lock)
	inner, err := lock.Lock(outer.Context())
	require.NoError(t, err)
	for _, hold := range []*redlatch.Hold{outer, inner} { // the first one is a warning
		require.NoError(t, fixture.Go(t, func() error { return hold.Unlock(context.Background()) }).Ends())
	}
	require.Empty(t, server.Keys())
}

func TestObserverThatEndsItsGoroutineGetsTheNextEvents(t *testing.T) {
	t.Parallel()
	seen := make(fixture.Events, 100)
	client := redlatchtest.New(t).Client(redlatch.WithObserver(observer(func(e redlatch.Event) {
		seen <- e
		runtime.Goexit()
	})))
	fixture.Release(t, fixture.Take(t, rlock.New(client, "a")))
	seen.Await(t, redlatch.EventAcquired)
	seen.Await(t, redlatch.EventReleased)
}

// Some callers say "for ever" like this. In Redis, the waiter would count as alive for as long.
func TestWaiterWithTheLongestWaitLeavesTheQueueAfterAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		lock := fairlock.New(server.Client(), "a")
		redlatchtest.Hold(t, fairlock.New(server.Java(), "a"), redlatch.WithLease(time.Hour))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		left := make(chan error)
		go func() { _, err := lock.Lock(ctx, redlatch.WithWait(math.MaxInt64)); left <- err }()
		time.Sleep(time.Second / 2)
		require.Len(t, server.Keys(), 4, "the lock, its queue, and the two sets of deadlines")
		server.Down()
		require.Error(t, <-left)
		time.Sleep(time.Minute)
		server.Up()
		time.Sleep(time.Minute)
		// An attempt can have met the cut connection. Its tombstone lives from the settling on.
		require.Equal(t, []string{"a"}, fixture.Locks(server.Keys()))
		time.Sleep(lifetime.TombstoneTTL)
		require.Equal(t, []string{"a"}, server.Keys())
	})
}

// blocked is a log whose reader has stopped, such as a full pipe.
type blocked struct {
	slog.Handler
	until chan struct{}
}

func (blocked) Enabled(context.Context, slog.Level) bool { return true }

func (b blocked) Handle(context.Context, slog.Record) error { <-b.until; return nil }

func TestBlockedLogDelaysNeitherWaitersNorClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server, log := redlatchtest.New(t), blocked{until: make(chan struct{})}
		defer close(log.until)
		client := server.Client(redlatch.WithLogger(slog.New(log)))
		java := redlatchtest.Hold(t, rlock.New(server.Java(), "a"))
		waiter := make(chan error)
		go func() { _, err := rlock.New(client, "a").Lock(t.Context()); waiter <- err }()
		synctest.Wait()
		server.Down() // the client logs that it has no connection for messages
		time.Sleep(time.Second)
		server.Up()
		time.Sleep(time.Minute)
		released := time.Now()
		require.NoError(t, java.Unlock(t.Context()))
		require.NoError(t, <-waiter)
		require.Less(t, time.Since(released), time.Second, "no message has woken it")
		server.Down()
		time.Sleep(time.Minute)
		closing := time.Now()
		require.NoError(t, client.Close())
		require.Less(t, time.Since(closing), time.Minute)
	})
}
