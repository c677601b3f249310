// Package observed provides the events and clients that the tests of both observers use. All values
// differ, so that a metric can't pass a test with the value of another metric. The clients need the
// virtual clock.
package observed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// Events returns an event of each kind, and an event for each result that observers treat
// specially. No two times are alike, and all add up without rounding.
func Events() (all []redlatch.Event) {
	const s = time.Second
	taken, down := redlatch.ErrNotAcquired, redlatch.ErrUnavailable
	for _, c := range []struct {
		times int
		redlatch.Event
	}{
		{2, redlatch.Event{Kind: redlatch.EventAcquired, LockKind: "plain", Name: "a:1", Took: 3 * s, RoundTrip: s / 2}},
		{3, redlatch.Event{Kind: redlatch.EventAcquired, LockKind: "fair", Name: "b:1", Took: 5 * s}}, // a hand-off
		{4, redlatch.Event{Kind: redlatch.EventAcquired, LockKind: "read", Name: "c:1", Took: 7 * s, RoundTrip: s / 4, Member: true}},
		{5, redlatch.Event{Kind: redlatch.EventNotAcquired, LockKind: "plain", Name: "a:2", Took: 11 * s, Err: taken}},
		{6, redlatch.Event{Kind: redlatch.EventNotAcquired, LockKind: "plain", Name: "a:3", Took: 13 * s, Err: context.Canceled}},
		{7, redlatch.Event{Kind: redlatch.EventNotAcquired, LockKind: "fair", Name: "b:2", Took: 17 * s, Err: context.DeadlineExceeded, Cause: redlatch.CauseHotLock}},
		{8, redlatch.Event{Kind: redlatch.EventNotAcquired, LockKind: "fair", Name: "b:3", Took: 19 * s, Err: down, Cause: redlatch.CauseOutage}},
		{9, redlatch.Event{Kind: redlatch.EventNotAcquired, LockKind: "read", Name: "c:2", Took: 23 * s, Err: taken, Member: true}},
		{10, redlatch.Event{Kind: redlatch.EventMultiLock, LockKind: "multi", Name: "c:3", Took: 29 * s}},
		{11, redlatch.Event{Kind: redlatch.EventMultiLock, LockKind: "multi", Name: "c:4", Took: 31 * s, Err: taken, Cause: redlatch.CauseHeldLock}},
		{12, redlatch.Event{Kind: redlatch.EventMultiLock, LockKind: "multi", Name: "c:5", Took: 37 * s, Member: true}},
		{13, redlatch.Event{Kind: redlatch.EventReleased, LockKind: "plain", Name: "a:4", Took: 41 * s, RoundTrip: s / 8}},
		{14, redlatch.Event{Kind: redlatch.EventReleased, LockKind: "fair", Name: "b:4", Took: 43 * s, RoundTrip: 2 * s, Err: down}},
		{15, redlatch.Event{Kind: redlatch.EventLost, LockKind: "read", Name: "c:6", Took: 47 * s, Lease: 53 * s, Err: redlatch.ErrLost}},
		{16, redlatch.Event{Kind: redlatch.EventRenewed, LockKind: "plain", Name: "a:5", Took: 59 * s, RoundTrip: s / 16}},
		{17, redlatch.Event{Kind: redlatch.EventRenewalFailed, LockKind: "plain", Name: "a:6", Took: 61 * s, RoundTrip: 4 * s, Err: down}},
		{18, redlatch.Event{Kind: redlatch.EventRenewalFailed, LockKind: "plain", Name: "a:7", Err: redlatch.ErrClosed}},
		{19, redlatch.Event{Kind: redlatch.EventWaiting, LockKind: "plain", Name: "a:8"}},
		// A loss can wrap a deadline that is not the caller's.
		{20, redlatch.Event{Kind: redlatch.EventNotAcquired, LockKind: "write", Name: "d:1", Took: 67 * s, Err: errors.Join(redlatch.ErrLost, context.DeadlineExceeded)}},
	} {
		all = append(all, slices.Repeat([]redlatch.Event{c.Event}, c.times)...)
	}
	for i, kind := range OtherKinds {
		all = append(all, slices.Repeat([]redlatch.Event{{Kind: kind, LockKind: "plain", Name: "e:1", Took: s, RoundTrip: s}}, 21+i)...)
	}
	return all
}

// OtherKinds lists the kinds of events that observers only count. The counter of the last kind does
// not start at zero.
var OtherKinds = []redlatch.EventKind{
	redlatch.EventWoken, redlatch.EventHandedOff, redlatch.EventHeldLong, redlatch.EventSubscriptionLost, redlatch.EventSubscriptionBack,
	redlatch.EventLayoutChanged, redlatch.EventHeldBack, redlatch.EventShed, redlatch.EventCutOff, redlatch.EventCounted,
}

// Group is the group of a lock in [Events].
func Group(name string) string { return name[:1] }

// Bounds has the upper bounds of every histogram's buckets.
var Bounds = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1800}

// Busy opens a client that has exactly the given counts. Each lock with waiters has two channels.
func Busy(t *testing.T, server *redistest.Server, want redlatch.Stats) *redlatch.Client {
	t.Helper()
	relay := redistest.NewRelay(t, server)
	c, other := fixture.Open(t, relay.URL()), fixture.Open(t, server.URL())
	name := func(use string, i int) string { return fmt.Sprint(use, ":", i, ":", c.ID()) }
	for i := range want.Holds {
		fixture.Take(t, rlock.New(c, name("held", i)))
	}
	for i := range want.Channels / 2 {
		fixture.Take(t, rlock.New(other, name("waited", i)))
	}
	for i := range want.Waiters {
		fixture.Start(t, rlock.New(c, name("waited", i%(want.Channels/2))))
	}
	fixture.Until(t, func() bool { return c.Stats().Channels == want.Channels })
	synctest.Wait()
	relay.OnRequest(func([]string) redistest.Action { return redistest.HoldRequest(t.Context().Done()) })
	for i := range want.InDoubt {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		_, err := rlock.New(c, name("doubt", i)).TryLock(ctx)
		cancel()
		require.ErrorIs(t, err, context.DeadlineExceeded)
	}
	synctest.Wait()
	require.Equal(t, want, c.Stats())
	return c
}

// CutOff opens a client whose three masters have all gone.
func CutOff(t *testing.T) *redlatch.Client {
	t.Helper()
	cluster := redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0))
	c := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil)
	for _, node := range cluster.Nodes() {
		node.Kill(t)
	}
	fixture.Until(t, func() bool { return len(c.Unreachable()) == 3 })
	return c
}

// RefusesWAIT returns the address of a master whose replica no client can check.
func RefusesWAIT(t *testing.T) string {
	t.Helper()
	relay := redistest.NewRelay(t, redistest.StartReplicated(t, 1).Master())
	relay.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "WAIT" {
			return redistest.AnswerError("ERR unknown command")
		}
		return redistest.Pass()
	})
	return relay.URL()
}

// Unchecked opens a client that has met the refusal of a master from [RefusesWAIT].
func Unchecked(t *testing.T, url string) *redlatch.Client {
	t.Helper()
	c := fixture.Client(t, config.Config{Servers: config.Primary(url)}, nil)
	fixture.IsFree(t, rlock.New(c, fixture.LockName))
	return c
}

// Unprotected opens a client whose master has lost its only replica, and has granted a lock since.
// That takes a minute.
func Unprotected(t *testing.T) *redlatch.Client {
	t.Helper()
	servers := redistest.StartReplicated(t, 1)
	c := fixture.Client(t, config.Config{Servers: config.Primary(servers.Master().URL())}, nil)
	lock := rlock.New(c, fixture.LockName)
	fixture.IsFree(t, lock)
	servers.Replicas()[0].Kill(t)
	time.Sleep(time.Minute)
	fixture.IsFree(t, lock)
	return c
}

// Evicting opens a client of three masters, two of which have begun to evict keys afterwards. That
// takes a minute.
func Evicting(t *testing.T) *redlatch.Client {
	t.Helper()
	cluster := redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0), redistest.WithRelays())
	for _, node := range cluster.Nodes() {
		node.Relay().TellEvictionPolicy("noeviction")
	}
	c := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil)
	for _, node := range cluster.Nodes()[1:] {
		node.Relay().TellEvictionPolicy("volatile-lru")
	}
	time.Sleep(time.Minute + time.Second)
	return c
}
