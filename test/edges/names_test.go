package edges_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rwlock"
)

// twins are the ways in which two clients can mean different locks by one name.
var twins = map[string]func(t *testing.T, server *redistest.Server) *redlatch.Client{
	"server ": func(t *testing.T, _ *redistest.Server) *redlatch.Client { return open(t, redistest.Start(t).URL()) },
	"tenant ": func(t *testing.T, server *redistest.Server) *redlatch.Client {
		return open(t, server.URL(), func(c *config.Config) { c.NameMapper = config.PrefixMapper("tenant:") })
	},
}

func TestLockIsNotEnteredOrPassedOnByItsNamesake(t *testing.T) {
	t.Parallel()
	for way, openTwin := range twins {
		eachKind(t, way, func(t *testing.T, newLock fixture.MakeLock) {
			server := redistest.Start(t)
			lock, twin := newLock(open(t, server.URL()), name), newLock(openTwin(t, server), name)
			hold, twinsHold := fixture.Take(t, lock), fixture.Take(t, twin)
			_, err := lock.TryLock(twinsHold.Context())
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
			waiter := fixture.Start(t, lock)
			waiter.Waits()
			fixture.Release(t, twinsHold)
			waiter.Waits()
			fixture.Release(t, hold)
			fixture.Release(t, waiter.Succeeds())
		})
	}
}

func TestMultiLockOfNamesakesTakesBoth(t *testing.T) {
	t.Parallel()
	for way, openTwin := range twins {
		eachKind(t, way, func(t *testing.T, newLock fixture.MakeLock) {
			server := redistest.Start(t)
			lock, twin := newLock(open(t, server.URL()), name), newLock(openTwin(t, server), name)
			hold := fixture.Take(t, multilock.New(lock, twin))
			fixture.IsHeld(t, lock)
			fixture.IsHeld(t, twin)
			fixture.Release(t, hold)
			fixture.IsFree(t, lock, twin)
		})
	}
}

// A server in memory has only one database. Databases share their channels, and the server
// announces a flush to the clients of all databases.
func TestNamesakesInTwoDatabasesOfARealServerStayApart(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client, twinsClient := open(t, server.URL()), open(t, server.URL(), func(c *config.Config) { c.Database = 1 })
	var flushed, spared []*redlatch.Hold
	for kind, newLock := range exclusiveKinds() {
		lock, twin := newLock(client, kind), newLock(twinsClient, kind)
		both := fixture.Take(t, multilock.New(lock, twin))
		fixture.IsHeld(t, lock)
		fixture.IsHeld(t, twin)
		fixture.Release(t, both)
		twinsHold := fixture.Take(t, twin, longLease)
		flushed, spared = append(flushed, fixture.Take(t, lock, longLease)), append(spared, twinsHold)
		_, err := lock.TryLock(twinsHold.Context())
		require.ErrorIs(t, err, redlatch.ErrNotAcquired, kind)
	}
	server.Do(t, "FLUSHDB")
	for _, hold := range flushed {
		fixture.Within(t, hold.Lost(), "the loss")
	}
	fixture.Release(t, spared...)
}

func TestCachesWithOneKeyBuildTheirOwnValues(t *testing.T) {
	t.Parallel()
	for way, openTwin := range twins {
		virtually(t, way, func(t *testing.T) {
			server := redistest.Start(t)
			client := open(t, server.URL())
			groups := []*flight.Group[string]{
				flight.NewGroup[string](client, "price:", time.Minute),
				flight.NewGroup[string](client, "stock:", time.Minute),
				flight.NewGroup[string](openTwin(t, server), "price:", time.Minute),
			}
			began := time.Now()
			var readers sync.WaitGroup
			for i, g := range groups {
				readers.Go(func() {
					value, err := new(entry).read(t.Context(), g, strconv.Itoa(i))
					if assert.NoError(t, err) {
						assert.Equal(t, strconv.Itoa(i), value)
					}
				})
			}
			readers.Wait()
			require.Less(t, time.Since(began), 2*time.Second, "one build has waited for another")

			// A hold of the namesake is no reason to build at once.
			hold, e := fixture.Take(t, groups[2].Locker("key")), new(entry)
			readers.Go(func() { _, _ = e.read(t.Context(), groups[0], "first") })
			time.Sleep(100 * time.Millisecond)
			value, err := e.read(hold.Context(), groups[0], "second")
			require.NoError(t, err)
			require.Equal(t, "first", value)
			readers.Wait()
		})
	}
}

// Thread ids repeat between clients, as they do between JVMs.
func TestFairWaitersWithOneThreadIDKeepTheirOwnPlaces(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		newLock := func() redlatch.Locker { return fairlock.New(open(t, server.URL()), name) }
		ctx := redlatch.WithThreadID(t.Context(), 7)
		hold := fixture.TakeAs(t, ctx, newLock())
		leaving, leave := context.WithCancel(ctx)
		defer leave()
		var waiters []*fixture.Call
		for _, ctx := range []context.Context{ctx, leaving, ctx} {
			waiter := fixture.StartAs(t, ctx, newLock())
			waiter.Waits()
			waiters = append(waiters, waiter)
		}
		leave()
		require.ErrorIs(t, waiters[1].Fails(), context.Canceled)
		fixture.Release(t, hold)
		hold = waiters[0].Succeeds()
		waiters[2].Waits()
		fixture.Release(t, hold)
		fixture.Release(t, waiters[2].Succeeds())
	})
}

func TestReaderKeepsItsRecordWhenAnotherReaderLeaves(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		read := rwlock.New(redlatchtest.New(t).Client(), name).Read()
		early := fixture.Take(t, read)
		time.Sleep(30 * time.Second)
		late := fixture.Take(t, read)
		time.Sleep(30 * time.Second)
		fixture.Release(t, early)
		time.Sleep(30 * time.Second)
		seen, err := read.Inspect(t.Context())
		require.NoError(t, err)
		require.Len(t, seen.Holders, 1)
		require.Equal(t, late.Owner(), seen.Holders[0].Owner)
		require.InEpsilon(t, time.Minute, seen.Holders[0].Age, 0.05)
	})
}

// The values of a grouped lock share its name, and its channel.
func TestStuckValueIsLoggedBesideAValueThatChangesHands(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, log := redlatchtest.New(t), new(fixture.LogBuffer)
		client, other := server.Client(log.Option()), server.Client()
		stuck := fixture.Take(t, grouped.New(other, name, "stuck"))
		for range 12 {
			_, err := grouped.New(client, name, "stuck").Lock(t.Context(), redlatch.WithWait(5*time.Second))
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
			busy := fixture.Take(t, grouped.New(other, name, "busy"))
			waiter := fixture.Start(t, grouped.New(client, name, "busy"))
			waiter.Waits()
			fixture.Release(t, busy)
			fixture.Release(t, waiter.Succeeds())
		}
		require.Regexp(t, "one owner has held for a long time.*"+stuck.Owner().String(), log.String())
	})
}
