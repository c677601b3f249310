package edges_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// line is a client behind a relay, and a rival at the same server.
type line struct {
	*testing.T
	server        *redistest.Server
	relay         *redistest.Relay
	client, rival *redlatch.Client
}

func newLine(t *testing.T) *line {
	server := redistest.Start(t)
	fixture.LoadScripts(t, &server.Endpoint)
	relay := redistest.NewRelay(t, server)
	return &line{t, server, relay, open(t, relay.URL()), open(t, server.URL())}
}

// A delay is the half of a round trip in which the event arrives.
type delay = func(until <-chan struct{}) redistest.Action

var delays = map[string]delay{"request ": redistest.HoldRequest, "reply ": redistest.HoldReply}

// during calls begin, and then event while the nth script of the lock from now on is in flight.
func (l *line) during(nth int32, hold delay, begin, event func()) {
	l.Helper()
	var count atomic.Int32
	sent, resume := make(chan struct{}), make(chan struct{})
	fits := redistest.SendsScript(name)
	l.relay.OnRequest(func(cmd []string) redistest.Action {
		if !fits(cmd) || count.Add(1) != nth {
			return redistest.Pass()
		}
		close(sent)
		return hold(resume)
	})
	defer close(resume)
	begin()
	fixture.WithinLimit(l, time.Minute, sent, "the request")
	time.Sleep(10 * time.Millisecond)
	event()
	time.Sleep(10 * time.Millisecond)
}

// inFlight runs a test for each kind, for both halves of each of the first requests.
func inFlight(t *testing.T, requests int32, test func(l *line, newLock fixture.MakeLock, during func(begin, event func()))) {
	t.Helper()
	t.Parallel()
	for nth := int32(1); nth <= requests; nth++ {
		for half, hold := range delays {
			eachKind(t, fmt.Sprint(half, nth, " "), func(t *testing.T, newLock fixture.MakeLock) {
				l := newLine(t)
				test(l, newLock, func(begin, event func()) { l.during(nth, hold, begin, event) })
			})
		}
	}
}

// The second attempt follows the subscription, so the message arrives before its refusal.
func TestReleaseDuringAnAttemptWakesItsWaiter(t *testing.T) {
	inFlight(t, 2, func(l *line, newLock fixture.MakeLock, during func(begin, event func())) {
		hold := fixture.Take(l, newLock(l.rival, name), longLease)
		var waiter *fixture.Call
		during(func() { waiter = fixture.Start(l, newLock(l.client, name)) }, func() { fixture.Release(l, hold) })
		began := time.Now()
		fixture.Release(l, waiter.Succeeds())
		require.Less(l, time.Since(began), 2*time.Second)
	})
}

func TestCallerThatLeavesDuringAnAttemptLeavesTheLockFree(t *testing.T) {
	inFlight(t, 2, func(l *line, newLock fixture.MakeLock, during func(begin, event func())) {
		hold := fixture.Take(l, newLock(l.rival, name), longLease)
		ctx, leave := context.WithCancel(l.Context())
		defer leave()
		var waiter *fixture.Call
		during(func() { waiter = fixture.StartAs(l, ctx, newLock(l.client, name), longLease) }, func() {
			fixture.Release(l, hold)
			leave()
			require.ErrorIs(l, waiter.Fails(), context.Canceled)
		})
		time.Sleep(2 * time.Second)
		fixture.IsFree(l, newLock(l.rival, name))
	})
}

func TestFlushDuringAGrantLeavesNoHoldThatRedisLacks(t *testing.T) {
	inFlight(t, 1, func(l *line, newLock fixture.MakeLock, during func(begin, event func())) {
		var call *fixture.Call
		during(func() { call = fixture.Start(l, newLock(l.client, name), longLease) }, func() { l.server.FlushAll(l) })
		hold := call.Succeeds()
		time.Sleep(flushNoticed)
		if hold.Err() == nil {
			fixture.IsHeld(l, newLock(l.rival, name))
		} else {
			require.ErrorIs(l, hold.Err(), redlatch.ErrLost)
		}
	})
}

func TestFlushDuringARenewalEndsTheHold(t *testing.T) {
	inFlight(t, 2, func(l *line, newLock fixture.MakeLock, during func(begin, event func())) {
		hold := fixture.Take(l, newLock(l.client, name))
		during(func() {}, func() { l.server.FlushAll(l) })
		time.Sleep(flushNoticed)
		require.ErrorIs(l, hold.Err(), redlatch.ErrLost)
		fixture.IsFree(l, newLock(l.rival, name))
	})
}

func TestUnlockDuringARenewalLeavesNeitherTheLockNorItsRecord(t *testing.T) {
	inFlight(t, 2, func(l *line, newLock fixture.MakeLock, during func(begin, event func())) {
		hold := fixture.Take(l, newLock(l.client, name))
		var unlock *fixture.Call
		during(func() {}, func() { unlock = fixture.Go(l, func() error { return hold.Unlock(l.Context()) }) })
		require.NoError(l, unlock.Ends())
		fixture.IsFree(l, newLock(l.rival, name))
		l.awaitNoRecord()
	})
}

func (l *line) awaitNoRecord() {
	l.Helper()
	time.Sleep(15 * time.Second) // records are deleted in the next round
	for _, e := range l.server.Snapshot(l).Entries {
		require.False(l, e.IsRecord(), e.Key)
	}
}

func TestUnlockDuringTheWriteOfARecordLeavesNoRecord(t *testing.T) {
	t.Parallel()
	for half, hold := range delays {
		eachKind(t, half, func(t *testing.T, newLock fixture.MakeLock) {
			l := newLine(t)
			held, resume := fixture.Take(t, newLock(l.client, name), longLease), make(chan struct{})
			write := l.relay.Next(redistest.Sends("SET", name), hold(resume))
			fixture.WithinLimit(t, time.Minute, write.Requested(), "the record")
			unlock := fixture.Go(t, func() error { return held.Unlock(t.Context()) })
			time.Sleep(100 * time.Millisecond)
			close(resume)
			require.NoError(t, unlock.Ends())
			l.awaitNoRecord()
		})
	}
}

// The first member's client notices the flush while the last member's grant is in flight.
func TestMultiLockIsNotGrantedWithAMemberThatWasLostMeanwhile(t *testing.T) {
	t.Parallel()
	for kind, create := range map[string]func(...redlatch.Locker) *multilock.Lock{"all": multilock.New, "red": multilock.NewRed} {
		virtually(t, kind, func(t *testing.T) {
			first, last := newLine(t), newLine(t)
			lock := create(rlock.New(first.client, "a"), rlock.New(last.client, name))
			var call *fixture.Call
			var thief *redlatch.Hold
			last.during(1, redistest.HoldReply, func() { call = fixture.Start(t, lock, longLease) }, func() {
				first.server.FlushAll(t)
				thief = fixture.Take(t, rlock.New(first.rival, "a"))
				time.Sleep(100 * time.Millisecond)
			})
			call.Waits()
			fixture.Release(t, thief)
			fixture.Release(t, call.Succeeds())
		})
	}
}

func TestValueThatIsStoredDuringTheRequestForItsLockIsNotBuilt(t *testing.T) {
	t.Parallel()
	for half, hold := range delays {
		virtually(t, half, func(t *testing.T) {
			l, e := newLine(t), new(entry)
			var value string
			var call *fixture.Call
			l.during(1, hold, func() {
				call = fixture.Go(t, func() (err error) {
					value, err = e.read(t.Context(), flight.NewGroup[string](l.client, name, time.Minute), "built")
					return err
				})
			}, func() { e.value.Store(new("stored")) })
			require.NoError(t, call.Ends())
			require.Equal(t, "stored", value)
		})
	}
}

// After the flush, a rival can build a value of the old data.
func TestChangeRemovesAgainIfItsLockIsLostDuringTheRelease(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		l, e := newLine(t), new(entry)
		remove := func(context.Context, string) error { e.value.Store(nil); return nil }
		var call *fixture.Call
		l.during(2, redistest.HoldRequest, func() {
			g := flight.NewGroup[string](l.client, name, time.Minute)
			call = fixture.Go(t, func() error { return g.Change(t.Context(), "key", remove, func(context.Context) error { return nil }) })
		}, func() {
			l.server.FlushAll(t)
			e.value.Store(new("old"))
		})
		require.ErrorIs(t, call.Ends(), redlatch.ErrLost)
		require.Nil(t, e.value.Load())
	})
}

// The histories of interop depend on this line.
func TestGrantThatArrivesAfterItsCallerHasLeftIsReported(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		l, log := newLine(t), new(fixture.LogBuffer)
		debug := redlatch.WithLogger(slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})))
		client := fixture.Client(t, config.Config{Servers: config.Single(l.relay.URL())}, nil, debug)
		owner := client.NewOwner()
		ctx, leave := context.WithCancel(redlatch.WithOwner(t.Context(), owner))
		defer leave()
		var call *fixture.Call
		l.during(1, redistest.HoldReply, func() { call = fixture.StartAs(t, ctx, rlock.New(client, name)) }, func() {
			leave()
			require.ErrorIs(t, call.Fails(), context.Canceled)
		})
		time.Sleep(time.Second)
		require.Contains(t, log.String(), `"released a lock in the background" lock=`+name+" owner="+owner.String()+" held=true")
	})
}
