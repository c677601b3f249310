package multilock_test

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/fencedlock/gate"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// opaqueLocker is a user's wrapper, which hides the type of its lock.
type opaqueLocker struct{ redlatch.Locker }

func TestTokens_HasEachFencedLockWithOneCounter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := redlatchtest.New(t).Client()
		a := fencedlock.New(client, "a")
		b := fencedlock.New(client, "b")
		secondA := fencedlock.New(redlatchtest.New(t).Client(), "a")
		thirdA := fencedlock.New(redlatchtest.New(t).Client(), "a")
		unfenced := rlock.New(client, "c")
		lease := redlatch.WithLease(time.Minute)
		for _, c := range []struct {
			name   string
			lock   redlatch.Locker
			fenced []string
		}{
			{"single", a, []string{"a"}},
			{"plain", unfenced, nil},
			{"plain members", all(client, "c", "d"), nil},
			{"mixed", multilock.New(b, unfenced, a), []string{"a", "b"}},
			{"repeated", multilock.New(a, a), []string{"a"}},
			{"with a lease", redlatch.With(multilock.New(a, b), lease), []string{"a", "b"}},
			{"nested", multilock.New(multilock.New(unfenced, redlatch.With(multilock.New(a))), b), []string{"a", "b"}},
			{"wrapped", multilock.New(redlatch.With(a, lease), opaqueLocker{multilock.New(opaqueLocker{b})}), []string{"a", "b"}},
			{"one name twice", multilock.New(&opaqueLocker{a}, b, &opaqueLocker{a}), []string{"a", "b"}},
			{"two servers", multilock.New(a, secondA, b), []string{"b"}},
			{"three servers", multilock.New(multilock.New(a, secondA), thirdA, b), []string{"b"}},
			{"RedLock", multilock.NewRed(a, secondA, thirdA), nil},
			{"RedLock that needs all members", multilock.NewRed(multilock.New(a), b), nil},
			{"nested RedLock", multilock.New(opaqueLocker{multilock.NewRed(a)}, b), []string{"b"}},
		} {
			hold := redlatchtest.Hold(t, c.lock)
			require.Len(t, hold.Tokens(), len(c.fenced), c.name)
			for _, name := range c.fenced {
				drawn, err := fencedlock.New(client, name).Token(t.Context())
				require.NoError(t, err)
				if c.name == "one name twice" && name == "a" {
					drawn-- // the re-entry has advanced the counter, and kept the first token
				}
				require.Equal(t, drawn, hold.Tokens()[name], c.name)
			}
			require.NoError(t, hold.Unlock(t.Context()), c.name)
			synctest.Wait()
		}
		require.Nil(t, redlatch.HoldOf(t.Context()).Tokens())
	})
}

func TestTokens_LeaveOutANameWithTwoCountersOnOneServer(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	for difference, change := range map[string]func(*config.Config){
		"database": func(c *config.Config) { c.Database = 1 },
		"key":      func(c *config.Config) { c.NameMapper = config.PrefixMapper(keyPrefix) },
	} {
		namesake := fencedlock.New(fixture.Open(t, server.URL(), change), "a")
		hold := fixture.Take(t, multilock.New(fencedlock.New(client, "b"), namesake, fencedlock.New(client, "a")))
		require.Equal(t, []string{"b"}, slices.Collect(maps.Keys(hold.Tokens())), difference)
		fixture.Release(t, hold)
	}
}

func TestTokens_StayAfterALossAndNeedNoServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		both := multilock.New(fencedlock.New(client, "a"), fencedlock.New(client, "b"))
		late := redlatchtest.Hold(t, both)
		drawn := maps.Clone(late.Tokens())
		server.Lose("a", "b")
		<-late.Lost()
		next := redlatchtest.Hold(t, both, redlatch.WithWait(time.Minute))
		require.NoError(t, next.Unlock(t.Context()))
		server.Down()

		clear(late.Tokens()) // the map belongs to the caller
		require.Equal(t, drawn, late.Tokens())
		require.Len(t, drawn, 2)
		require.Len(t, next.Tokens(), 2)
		for name, token := range drawn {
			require.Positive(t, token)
			require.Greater(t, next.Tokens()[name], token)
		}
		require.ErrorContains(t, gate.CheckToken(next.Token()), "Hold.Tokens")
	})
}
