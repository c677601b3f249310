package fencedlock_test

import (
	"encoding/json"
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const exactCounter = "redisson_lock_token:{exact}"

// People set a counter to a time in nanoseconds after a loss of data. Lua has no such integers.
func TestTokensAreExactUpToTheLargest(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	client := fixture.Open(t, s.URL())
	lock := fencedlock.New(client, "exact")
	for _, last := range []int64{1<<53 - 2, 1 << 53, 1_800_000_000_000_000_001, math.MaxInt64 - 3} {
		s.Do(t, "SET", exactCounter, strconv.FormatInt(last, 10))
		first := fixture.Take(t, lock)
		require.Equal(t, last+1, first.Token())
		inner, err := lock.Lock(first.Context())
		require.NoError(t, err)
		require.Equal(t, last+1, inner.Token())
		fixture.Release(t, inner)

		waiter := fixture.Start(t, lock)
		fixture.Until(t, func() bool { return client.Stats().Waiters == 1 })
		fixture.Release(t, first)
		next := waiter.Succeeds()
		require.Equal(t, last+3, next.Token())
		seen, err := lock.Inspect(t.Context())
		require.NoError(t, err)
		text, err := json.Marshal(seen)
		require.NoError(t, err)
		require.Contains(t, string(text), `"token":`+strconv.FormatInt(last+3, 10))
		fixture.Release(t, next)
	}
}

func TestLockWithoutANextTokenIsRefused(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	client := fixture.Open(t, s.URL())
	lock := fencedlock.New(client, "exact")
	const words = "the counter of the fencing tokens"
	for _, last := range []int64{math.MaxInt64, -2, math.MinInt64} {
		s.Do(t, "SET", exactCounter, strconv.FormatInt(last, 10))
		_, err := lock.Lock(t.Context())
		require.ErrorContains(t, err, words)
		require.Equal(t, strconv.FormatInt(last, 10), s.Do(t, "GET", exactCounter).Text())
		require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
		require.Zero(t, s.Do(t, "EXISTS", "exact").Int())
	}

	// Who has the last token keeps the lock, and can release it while another one waits.
	s.Do(t, "SET", exactCounter, strconv.FormatInt(math.MaxInt64-1, 10))
	hold := fixture.Take(t, lock)
	_, err := lock.Lock(hold.Context())
	require.ErrorContains(t, err, words)
	require.NoError(t, hold.Err())
	waiter := fixture.Start(t, lock)
	fixture.Until(t, func() bool { return client.Stats().Waiters == 1 })
	fixture.Release(t, hold)
	require.ErrorContains(t, waiter.Fails(), words)
	require.Zero(t, s.Do(t, "EXISTS", "exact").Int())
}
