package semaphore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/locktest"
	"github.com/redlatch/redlatch/semaphore"
)

func TestMain(m *testing.M) { locktest.Main(m, 8) }

const (
	name       = "exports"
	permitsKey = "{exports}:timeout"
	channel    = "redisson_sc:{exports}"
	ms         = time.Millisecond
)

// virtual runs a test with a fixture on the virtual clock. Its waiters depend on messages.
func virtual(t *testing.T, test func(r *fixture.Fixture), changes ...func(*config.Config)) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, append([]func(*config.Config){fixture.NoFallbackPoll}, changes...)...)
		require.NoError(t, r.Other.Close()) // or it would ping for hours
		r.Other = fixture.Open(t, r.Server.URL(), fixture.NoFallbackPoll)
		test(r)
	})
}

// expirable returns the semaphore of the first and of the other client, with so many permits.
func expirable(r *fixture.Fixture, permits int) (own, other *semaphore.Expirable) {
	own, other = semaphore.NewExpirable(r.Client, name), semaphore.NewExpirable(r.Other, name)
	require.True(r, must(other.TrySetPermits(r.Context(), permits))(r))
	return own, other
}

// plain is expirable for the other kind.
func plain(r *fixture.Fixture, permits int) (own, other *semaphore.Semaphore) {
	own, other = semaphore.New(r.Client, name), semaphore.New(r.Other, name)
	require.True(r, must(other.TrySetPermits(r.Context(), permits))(r))
	return own, other
}

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}

// requireState waits until the client has settled everything, and checks what Redis has then.
func requireState(r *fixture.Fixture, free, out int) {
	r.Helper()
	r.Until(func() bool { return r.Client.Stats().InDoubt == 0 }, "a request stays in doubt")
	s := semaphore.NewExpirable(r.Other, name)
	require.Equal(r, [2]int{free, out}, [2]int{must(s.AvailablePermits(r.Context()))(r), must(s.AcquiredPermits(r.Context()))(r)}, "free and out")
}

func awaitWaiters(r *fixture.Fixture, c *redlatch.Client, waiters int) {
	r.Helper()
	r.Until(func() bool { return c.Stats().Waiters == waiters && r.Server.Listeners(r, channel) > 0 }, "the calls do not wait")
	time.Sleep(10 * ms) // on the virtual clock, all else has happened then
}

func startAcquire(r *fixture.Fixture, s *semaphore.Semaphore, permits int, opts ...redlatch.AcquireOption) *fixture.Call {
	return fixture.Go(r, func() error { return s.Acquire(r.Context(), permits, opts...) })
}

func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// about compares times, apart from the round trips of a server in memory.
func about(t testing.TB, want, got time.Duration) {
	t.Helper()
	require.InDelta(t, want, got, float64(10*ms))
}
