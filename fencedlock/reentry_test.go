package fencedlock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/fencedlock/gate"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// The token belongs to the owner for as long as any of its holds lives, however the owner enters.
func TestReentryKeepsTheTokenOfItsOwner(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	lock, other := fencedlock.New(client, name), fencedlock.New(client, "stock")
	setAhead(t, server)
	ctx := redlatch.WithThreadID(t.Context(), 47)
	first := fixture.TakeAs(t, ctx, lock)
	second := fixture.TakeAs(t, ctx, fencedlock.New(client, name), redlatch.WithLease(time.Minute))
	var resource gate.Memory
	require.NoError(t, resource.Admit(name, second.Token()))
	require.NoError(t, resource.Admit(name, first.Token()), "the gate refuses the outer hold")

	fixture.Release(t, first)
	both := fixture.TakeAs(t, ctx, multilock.New(other, lock))
	require.EqualValues(t, ahead+1, both.Tokens()[name])
	require.Equal(t, server.Do(t, "GET", "redisson_lock_token:{stock}").Int(), both.Tokens()["stock"])
	requireCounter(t, server, ahead+3)

	fixture.Release(t, second, both)
	require.EqualValues(t, ahead+4, fixture.TakeAs(t, ctx, lock).Token(), "the owner had no hold left")
}

// Somebody else may have written since the loss, so the old token would be refused for good.
func TestReentryAfterALossGetsANewToken(t *testing.T) {
	t.Parallel()
	for loss, lose := range map[string]func(t *testing.T, hold *redlatch.Hold, rival *fencedlock.Lock){
		"noticed": func(t *testing.T, hold *redlatch.Hold, _ *fencedlock.Lock) {
			require.NoError(t, hold.Extend(t.Context(), fixture.Brief()))
			<-hold.Lost()
		},
		"unnoticed": func(t *testing.T, _ *redlatch.Hold, rival *fencedlock.Lock) {
			_, err := rival.ForceUnlock(t.Context())
			require.NoError(t, err)
		},
	} {
		t.Run(loss, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				_, lock, rival := pair(t)
				ctx := redlatch.WithThreadID(t.Context(), 47)
				lost := fixture.TakeAs(t, ctx, lock, redlatch.WithLease(time.Minute))
				lose(t, lost, rival)
				between := fixture.Take(t, rival)
				fixture.Release(t, between)
				require.Greater(t, fixture.TakeAs(t, ctx, lock).Token(), between.Token())
				require.ErrorIs(t, lost.Err(), redlatch.ErrLost)
				require.Less(t, lost.Token(), between.Token())
			})
		})
	}
}

// A plain lock uses the same hash, so one owner can have holds of both kinds.
func TestHoldOfAPlainLockNeitherGivesNorGetsAToken(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	plain, fenced := rlock.New(client, name), fencedlock.New(client, name)
	setAhead(t, server)
	ctx := redlatch.WithThreadID(t.Context(), 47)
	var tokens []int64
	for _, lock := range []redlatch.Locker{plain, fenced, plain, fenced} {
		tokens = append(tokens, fixture.TakeAs(t, ctx, lock).Token())
	}
	require.Equal(t, []int64{0, ahead + 1, 0, ahead + 1}, tokens)
}
