package faults_test

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// A client that is closed while it is being granted a lock does not keep it.
func TestCloseDuringAnAcquisitionLeavesNoLock(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, func(c *config.Config) { c.Timeout = fixture.Patience })
		other := r.Take(rlock.New(r.Client, "order:1002"))
		late := make(chan struct{})
		trap := r.Relay.Next(fixture.RunsScript("acquire"), redistest.HoldReply(late))
		call := r.Start(r.Lock())
		trap.AwaitReply(t)
		closed := fixture.Go(t, r.Client.Close)
		r.Within(other.Lost(), "the closing")
		close(late)
		require.ErrorIs(t, call.Ends(), redlatch.ErrClosed)
		require.Nil(t, call.Hold)
		require.NoError(t, closed.Ends())
		locks := r.LockEntries()
		require.Len(t, locks, 1)
		require.Equal(t, "order:1002", locks[0].Key, "only the hold that was there is left to expire")
	})
}

// A service may keep errors for long, such as the last one for a status page.
func TestErrorOfACallDoesNotKeepTheClosedClient(t *testing.T) {
	// Not parallel: beside busy tests, one garbage collection takes seconds.
	r := fixture.New(t, fixture.Patient)
	freed := make(chan struct{})
	left := func() error {
		part := new([1 << 10]byte) // of what the client has
		runtime.AddCleanup(part, func(int) { close(freed) }, 0)
		client, err := redlatch.Open(t.Context(), config.Config{
			Servers: config.Single(r.Relay.URL()), NameMapper: func(name string) string { part[0]++; return name },
			Timeout: redistest.PatientTimeout,
		})
		require.NoError(t, err)
		answer := make(chan struct{})
		trap := r.Relay.Next(fixture.RunsScript("acquire"), redistest.HoldReply(answer))
		call := r.Start(rlock.New(client, fixture.LockName))
		trap.AwaitReply(t)
		call.GiveUp(fixture.ErrCallerLeft)
		err = call.Fails()
		close(answer)
		require.NoError(t, client.Close())
		return err
	}()
	r.Until(func() bool {
		runtime.GC()
		select {
		case <-freed:
			return true
		default:
			return false
		}
	}, "the client stays in memory")
	require.ErrorIs(t, left, context.Canceled)
}

// Close waits no longer than one command timeout or so for a server that does not answer, and
// everybody is told at once.
func TestCloseDoesNotWaitForAFrozenServer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		hold := r.Take(rlock.New(r.Client, "order:1002"))
		taken := r.Take(r.OtherLock())
		waiter := r.Start(r.Lock())
		r.AwaitListener()
		r.Server.Stop(t)
		asking := r.Start(rlock.New(r.Client, "order:1003"))
		began := time.Now()
		closed := fixture.Go(t, r.Client.Close)
		r.Within(hold.Lost(), "the end of a hold")
		require.ErrorIs(t, hold.Err(), redlatch.ErrClosed)
		require.ErrorIs(t, waiter.Ends(), redlatch.ErrClosed)
		require.Error(t, asking.Ends())
		require.NoError(t, closed.Ends())
		// The closing of the connections for messages has a second of its own.
		require.Less(t, time.Since(began), 4*fixture.CommandTimeout()+2*time.Second+fixture.Span(500*time.Millisecond))
		r.Server.Cont(t)
		r.Release(taken)
		// The key of the hold is left to expire, and maybe one more: what was sent to the frozen server
		// can run when it goes on, and nobody is there any more to take it back.
		left := r.LockEntries()
		require.NotEmpty(t, left)
		require.LessOrEqual(t, len(left), 2)
		for _, l := range left {
			require.Contains(t, []string{"order:1002", "order:1003"}, l.Key)
			require.Positive(t, l.TTL)
		}
	})
}

// A call can send its request when Close has just lost patience with calls. It leaves no goroutine
// that Close does not wait for. The race detector sees it.
func TestCloseWaitsForTheGoroutinesOfCallsUnderWay(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		same := redlatch.WithOwner(context.Background(), r.Client.NewOwner())
		hold := r.TakeAs(same, r.Lock())
		asked := r.Relay.Next(redistest.SendsScript(), redistest.SwallowRequest())
		r.Relay.OnRequest(func([]string) redistest.Action { return redistest.SwallowRequest() })
		entry := r.StartAs(same, r.Lock())
		asked.AwaitRequest(t)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		unlock := fixture.Go(t, func() error { return hold.Unlock(ctx) }) // it waits for the answer to the entry
		r.Until(func() bool { return hold.Err() != nil }, "the release does not begin")
		<-time.After(fixture.CommandTimeout() / 4) // so Close waits for a while after that answer
		require.NoError(t, r.Client.Close())
		require.ErrorIs(t, entry.Fails(), redlatch.ErrClosed)
		require.Error(t, unlock.Ends())
	})
}

// Shutdown with a request in doubt waits for its settling, and not for ever.
func TestShutdownSettlesWhatIsInDoubt(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoRetry)
		hold := r.Take(r.Lock())
		r.Relay.Down()
		require.Error(t, hold.Unlock(context.Background()))
		done := fixture.Go(t, func() error { return r.Client.Shutdown(context.Background()) })
		select {
		case <-done.Done:
			require.Fail(t, "the shutdown did not wait", "%v", done.Err)
		case <-time.After(fixture.CommandTimeout()):
		}
		require.Len(t, r.LockEntries(), 1)
		r.Relay.Up(t)
		require.NoError(t, done.Ends())
		require.Empty(t, r.LockEntries())
	})
}

func TestShutdownInVainSaysWhatIsLeft(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoRetry)
		hold := r.Take(r.Lock())
		r.Relay.Down()
		require.Error(t, hold.Unlock(context.Background()))
		ctx, cancel := context.WithTimeoutCause(context.Background(), fixture.CommandTimeout(), fixture.ErrCallerLeft)
		defer cancel()
		err := r.Client.Shutdown(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, fixture.ErrCallerLeft)
		require.ErrorContains(t, err, "1 request in doubt")
		require.Len(t, r.LockEntries(), 1)
	})
}

// An observer may use the client, and what it is told is in order, also when it is slow.
func TestObserverMayUseTheClient(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		told := make(chan redlatch.EventKind, 100)
		var observed *redlatch.Client
		opened := make(chan struct{})
		observed = fixture.Observed(t, r.Server.URL(), observer(func(e redlatch.Event) {
			<-opened
			if e.Name == fixture.LockName {
				_, _ = rlock.New(observed, "seen by the observer").IsLocked(context.Background())
				told <- e.Kind
			}
		}))
		l := rlock.New(observed, fixture.LockName)
		r.Release(r.Take(l))
		lost := r.Take(l)
		_, err := l.ForceUnlock(context.Background())
		require.NoError(t, err)
		require.ErrorIs(t, lost.Err(), redlatch.ErrLost)
		close(opened)
		for _, want := range []redlatch.EventKind{
			redlatch.EventAcquired, redlatch.EventReleased, redlatch.EventAcquired, redlatch.EventLost,
		} {
			require.Equal(t, want, <-told)
		}
	})
}

type observer func(redlatch.Event)

func (o observer) Observe(e redlatch.Event) { o(e) }
