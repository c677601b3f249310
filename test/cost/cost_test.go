package cost_test

import (
	"context"
	"net"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// fewGoroutines is by how many the number of goroutines may differ for other reasons than the
// locks: connections that are made meanwhile, a renewal on its way, timers of the tests' own tools.
const fewGoroutines = 25

// What scripts call counts beside the EVALSHA itself, so of an uncontended pair these are all.
func TestUncontendedPairIsTwoScriptsAndNothingElse(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
		client := fixture.Open(t, r.Server.URL())
		l := rlock.New(client, fixture.LockName)
		r.Release(r.Take(l)) // the server has the scripts now
		r.Server.ResetStats(t)
		const pairs = 10
		for range pairs {
			hold, err := l.Lock(context.Background())
			require.NoError(t, err)
			require.NoError(t, hold.Unlock(context.Background()))
		}
		stats := r.Server.CommandStats(t)
		require.EqualValues(t, 2*pairs, stats["evalsha"])
		delete(stats, "hello") // of the synchronous connection, which is made in the background
		require.LessOrEqual(t, stats["info"], int64(2), "that connection asks whom it has reached")
		delete(stats, "info")
		for name := range stats {
			require.Contains(t, []string{"evalsha", "exists", "hkeys", "hset", "pexpire", "del", "publish"}, name)
		}
		require.EqualValues(t, pairs, stats["publish"])
		require.Empty(t, r.Server.Channels(t))
		require.Empty(t, r.Server.Snapshot(t).Entries)
	})
}

func TestUncontendedCallsReadNoLine(t *testing.T) {
	t.Parallel()
	r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
	client := fixture.Open(t, r.Server.URL())
	plain := semaphore.New(client, "plain")
	_, err := plain.TrySetPermits(t.Context(), 1)
	require.NoError(t, err)
	require.NoError(t, plain.Acquire(t.Context(), 1))
	r.Release(r.Take(semaphore.NewExpirable(client, "expirable", semaphore.Total(1))))
	r.Release(r.Take(grouped.New(client, "group", "a", "b")))
	require.Zero(t, r.Server.CommandStats(t)["zrange"])
}

// A slow request makes more objects, and so does a pool that the race detector has emptied. So the
// best single pair counts.
func TestUncontendedPairMakesFewObjects(t *testing.T) {
	l := rlock.New(fixture.Open(t, redistest.Start(t).URL()), fixture.LockName)
	ctx := t.Context()
	objects := 1000.0
	for range 1000 {
		objects = min(objects, testing.AllocsPerRun(1, func() {
			hold, err := l.Lock(ctx)
			require.NoError(t, err)
			require.NoError(t, hold.Unlock(ctx))
		}))
	}
	require.LessOrEqual(t, objects, 8.0)
}

// Run looks at the address of its function, for the record of a hold that lasts.
func TestRunLeavesItsFunctionOnTheStack(t *testing.T) {
	l, calls := redlatch.Locker(nil), 0
	plain := testing.AllocsPerRun(10, func() { _ = redlatch.Run(t.Context(), l, nil) })
	closure := testing.AllocsPerRun(10, func() {
		_ = redlatch.Run(t.Context(), l, func(context.Context) error { calls++; return nil })
	})
	require.Equal(t, plain, closure)
	require.Zero(t, calls)
}

// slowConn sends each packet late.
type slowConn struct {
	net.Conn
	delay time.Duration
}

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(c.delay)
	return c.Conn.Write(b)
}

func TestSlowReplyAllocatesLikeAQuickReply(t *testing.T) {
	server := redistest.Start(t)
	fewestObjects := func(delay time.Duration) float64 {
		l := rlock.New(fixture.Open(t, server.URL(), func(cfg *config.Config) {
			cfg.Dialer = func(ctx context.Context, network, address string) (net.Conn, error) {
				c, err := new(net.Dialer).DialContext(ctx, network, address)
				return slowConn{c, delay}, err
			}
		}), fixture.LockName)
		objects := 1000.0
		for range 20 {
			objects = min(objects, testing.AllocsPerRun(1, func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				require.NoError(t, redlatch.Run(ctx, l, func(context.Context) error { return nil }))
			}))
		}
		return objects
	}
	require.Less(t, fewestObjects(20*time.Millisecond), 1.6*fewestObjects(0))
}

// A waiter of another process asks when it comes, and when it is woken. Now and then it asks once
// more: when the message of the round before arrives only now.
func TestWaiterOfAHotLockCostsTwoScriptsAndNoSubscription(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.Patient)
		client := fixture.Open(t, r.Server.URL(), fixture.NoFallbackPoll)
		theirs := rlock.New(client, fixture.LockName)
		round := func() {
			hold := r.Take(r.OtherLock())
			asked := r.Server.CommandStats(t)["evalsha"]
			waiter := r.Start(theirs)
			r.Until(func() bool { return r.Server.CommandStats(t)["evalsha"] > asked }, "the waiter does not ask")
			r.AwaitListener()
			r.Release(hold)
			r.Release(waiter.Succeeds())
		}
		round()
		const rounds = 10
		dear := 0
		for range rounds {
			r.Server.ResetStats(t)
			round()
			stats := r.Server.CommandStats(t)
			if stats["evalsha"] > 5 { // the holder's two, the waiter's two, and its release
				dear++
			}
			require.LessOrEqual(t, stats["evalsha"], int64(6))
			require.Zero(t, stats["subscribe"])
			require.Zero(t, stats["unsubscribe"])
			require.Zero(t, stats["eval"])
		}
		require.Less(t, dear, rounds/2)
	})
}

// Neither a hold nor its renewal has a goroutine or a timer of its own.
func TestTenThousandHoldsAreRenewedByOneGoroutine(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		const holds, takers = 10_000, 64
		timeout := fixture.Span(6 * time.Second) // a renewal is due each third of it
		r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
		client := fixture.Open(t, r.Server.URL(), fixture.Watchdog(timeout))
		r.Release(r.Take(rlock.New(client, "the first one")))
		before := runtime.NumGoroutine()

		all := make([]*redlatch.Hold, holds)
		var wg sync.WaitGroup
		for taker := range takers {
			wg.Go(func() {
				for i := taker; i < holds; i += takers {
					h, err := rlock.New(client, "order:"+strconv.Itoa(i)).Lock(context.Background())
					if err != nil {
						t.Errorf("lock %d: %v", i, err)
						return
					}
					all[i] = h
				}
			})
		}
		wg.Wait()
		require.False(t, t.Failed())
		require.Less(t, runtime.NumGoroutine(), before+fewGoroutines)

		<-time.After(timeout + timeout/2)
		require.Less(t, runtime.NumGoroutine(), before+fewGoroutines)
		for i, h := range all {
			require.NoError(t, h.Err(), "hold %d", i)
		}
		for i := 0; i < holds; i += holds / 10 {
			require.Positive(t, r.Server.Do(t, "PTTL", "order:"+strconv.Itoa(i)).Int())
		}
		for taker := range takers {
			wg.Go(func() {
				for i := taker; i < holds; i += takers {
					if err := all[i].Unlock(context.Background()); err != nil {
						t.Errorf("unlock %d: %v", i, err)
					}
				}
			})
		}
		wg.Wait()
		require.NoError(t, client.Close()) // deletes the records of the holders
		require.Zero(t, r.Server.Do(t, "DBSIZE").Int())
	})
}

// What waited for a lock, if only for its first answer, is of no use any more when the lock is
// held. Everything that a hold takes counts here: also its lock, its name and its place in maps.
func TestHoldTakesLittleMemory(t *testing.T) {
	const holds, objects, bytes = 2000, 8, 830
	r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
	client := fixture.Open(t, r.Server.URL())
	r.Release(r.Take(rlock.New(client, "the first one")))
	all, before := make([]*redlatch.Hold, holds), live()
	for i := range all {
		all[i] = r.Take(rlock.New(client, "order:"+strconv.Itoa(i)))
	}
	after := live()
	t.Logf("a hold takes %d bytes in %d objects", (after.HeapAlloc-before.HeapAlloc)/holds, (after.HeapObjects-before.HeapObjects)/holds)
	require.Less(t, after.HeapObjects-before.HeapObjects, uint64(holds*objects))
	require.Less(t, after.HeapAlloc-before.HeapAlloc, uint64(holds*bytes))
	for _, hold := range all {
		r.Release(hold)
	}
}

func live() (m runtime.MemStats) {
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m
}

func TestThousandWaitersCostNoGoroutineButTheirOwn(t *testing.T) {
	const waiters = 1000
	r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
	client := fixture.Open(t, r.Server.URL())
	hold := r.Take(rlock.New(client, fixture.LockName))
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	first := r.StartAs(ctx, rlock.New(client, fixture.LockName))
	r.AwaitListener()
	before := runtime.NumGoroutine()

	var calls []*fixture.Call
	for i := range waiters {
		name := fixture.LockName // one queue
		if i%2 == 0 {
			name += strconv.Itoa(i / 2 % 10) // and ten others
		}
		calls = append(calls, r.StartAs(ctx, rlock.New(client, name)))
	}
	// Ten of them have their locks; all others wait.
	r.Until(func() bool { return len(r.Server.Channels(t)) == 11 }, "not everybody waits")
	r.Until(func() bool { return client.Stats().Waiters == 1+waiters-10 }, "not everybody waits")
	require.Less(t, runtime.NumGoroutine(), before+waiters+fewGoroutines)
	cancel(fixture.ErrCallerLeft)
	require.ErrorIs(t, first.Ends(), fixture.ErrCallerLeft)
	for _, c := range calls {
		if err := c.Ends(); err == nil {
			r.Release(c.Hold)
		} else {
			require.ErrorIs(t, err, fixture.ErrCallerLeft)
		}
	}
	r.Until(func() bool { return runtime.NumGoroutine() < before+fewGoroutines }, "goroutines are left")
	r.Release(hold)
	r.RequireNothingLeft()
}
