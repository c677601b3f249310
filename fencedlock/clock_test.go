package fencedlock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/embedded"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/fencedlock/gate"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// drawInEveryWay requires that each token is the time of its call. A token that was only counted
// would be older.
func drawInEveryWay(t *testing.T, client *redlatch.Client, opts ...redlatch.AcquireOption) {
	t.Helper()
	lock := fencedlock.New(client, name)
	draw := func(way string, take func() *redlatch.Hold) *redlatch.Hold {
		time.Sleep(2 * time.Millisecond) // the clock must be well ahead of the counter
		before := time.Now().Add(-time.Millisecond)
		hold := take()
		token, err := lock.Token(t.Context())
		require.NoError(t, err)
		require.Equal(t, way != "re-entry", hold.Tokens()[name] == token, way)
		require.WithinRange(t, time.UnixMicro(token), before, time.Now().Add(time.Millisecond), way)
		return hold
	}
	first := draw("grant", func() *redlatch.Hold { return fixture.Take(t, lock, opts...) })
	fixture.Release(t, draw("re-entry", func() *redlatch.Hold { return fixture.TakeAs(t, first.Context(), lock, opts...) }))

	waiter := fixture.Start(t, lock, opts...)
	fixture.Until(t, func() bool { return client.Stats().Waiters == 1 })
	second := draw("hand-off", func() *redlatch.Hold { fixture.Release(t, first); return waiter.Succeeds() })

	ticket, err := second.Detach(t.Context(), time.Hour)
	require.NoError(t, err)
	fixture.Release(t, draw("ticket", func() *redlatch.Hold {
		hold, err := lock.Resume(t.Context(), ticket, opts...)
		require.NoError(t, err)
		return hold
	}))

	all := draw("member", func() *redlatch.Hold { return fixture.Take(t, multilock.New(lock, rlock.New(client, "stock"))) })
	fixture.Release(t, all)
}

func TestClockTokens_ComeWithEveryAcquisition(t *testing.T) {
	t.Parallel()
	_, client := fixture.StartServer(t, func(c *config.Config) { c.HandOffWindow = time.Minute })
	drawInEveryWay(t, client)
	drawInEveryWay(t, client, redlatch.WithNote("packing"))
}

func TestClockTokens_ComeFromAnEmbeddedClient(t *testing.T) {
	t.Parallel()
	client, err := embedded.OpenWith(t.Context(), config.Config{TokenIdleAfter: time.Hour, HandOffWindow: time.Minute})
	require.NoError(t, err)
	defer client.Close()
	drawInEveryWay(t, client)
}

func TestClockTokens_GrowThroughALoss(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, lock, _ := pair(t)
		var orders gate.Memory
		require.NoError(t, orders.Admit(name, 300))
		var late int64 = 300
		for _, loss := range [][]string{{"FLUSHALL"}, {"DEL", tokenKey}, {"SET", tokenKey, "7"}} {
			server.Do(t, loss...)
			time.Sleep(time.Millisecond)
			hold := fixture.Take(t, lock)
			require.NoError(t, orders.Admit(name, hold.Token()), loss)
			require.ErrorIs(t, orders.Admit(name, late), gate.ErrStale, loss)
			fixture.Release(t, hold)
			late = hold.Token()
		}
	})
}

// Java only counts. Its tokens stay in order with those from the clock.
func TestClockTokens_GrowBesideCountingWhereTimeIsForbidden(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do(t, "ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-time")
	lock := fencedlock.New(fixture.Open(t, server.URL(), func(c *config.Config) { c.Username, c.Password = "app", "secret" }), name)
	last := time.Now().Add(-time.Second).UnixMicro()
	for range 50 {
		hold := fixture.Take(t, lock)
		require.Greater(t, hold.Token(), last)
		fixture.Release(t, hold)
		last = server.Do(t, "INCR", tokenKey).Int()
	}
	requireCounter(t, server, last)
}

func TestTokenIdleAfter_LeavesNoKeyAndTakesNoToken(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t, func(c *config.Config) { c.TokenIdleAfter = time.Minute })
		lock := fencedlock.New(client, name)
		hold := fixture.Take(t, lock)
		token := hold.Token()
		time.Sleep(time.Minute - time.Second)
		require.EqualValues(t, 1, server.Do(t, "EXISTS", tokenKey).Int())
		time.Sleep(2 * time.Second)
		require.Equal(t, []string{name}, fixture.Locks(server.Snapshot(t).Keys()))

		require.NoError(t, hold.Extend(t.Context(), time.Minute))
		require.Equal(t, token, hold.Token())
		inner := fixture.TakeAs(t, hold.Context(), lock)
		require.Equal(t, token, inner.Token(), "a re-entry needs no counter to keep its token")
		fixture.Release(t, inner, hold)

		time.Sleep(time.Minute + time.Second)
		require.Empty(t, server.Snapshot(t).Keys())
		require.Greater(t, fixture.Take(t, lock).Token(), inner.Token())
	})
}
