package open_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/semaphore"
)

func TestEveryKindWorksWhereScriptsMayNotCallTime(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	setUser(t, &server.Endpoint, "-time", "+pexpireat")
	cfg := config.Config{Servers: config.Single(server.URL()), Username: "locks", Password: secret}
	useEverything(t, cfg)
	require.EqualValues(t, -1, server.Do(t, "PTTL", "app:seats").Int())

	// The time is the server's, and reading it leaves a lease as it is.
	client := fixture.Client(t, cfg, patient)
	fair := fairlock.New(client, "app:fair")
	fixture.Take(t, fair, redlatch.WithLease(time.Hour))
	fixture.IsHeld(t, fair)
	fixture.RequireLease(t, server, "app:fair", time.Hour)
	permit := semaphore.NewExpirable(client, "app:permit")
	fixture.Take(t, permit, redlatch.WithLease(time.Hour))
	in := func(d time.Duration) string { return strconv.FormatInt(time.Now().Add(d).UnixMilli(), 10) }
	require.EqualValues(t, 1, server.Do(t, "ZCOUNT", "{app:permit}:timeout", in(59*time.Minute), in(61*time.Minute)).Int())
}

func TestNoClock_NoKindIsGrantedThatCannotBeReleased(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	setUser(t, &server.Endpoint, "-time", "-pexpireat", "-persist")
	client := fixture.Client(t, config.Config{Servers: config.Single(server.URL()), Username: "locks", Password: secret}, patient)
	var refused []string
	for kind, makeLock := range fixture.EveryKind() {
		name := "app:" + kind
		hold, err := makeLock(client, name).TryLock(t.Context())
		if err != nil {
			require.NotErrorIs(t, err, redlatch.ErrNotAcquired, kind)
			refused = append(refused, kind)
		} else {
			require.NoError(t, hold.Unlock(t.Context()), kind)
		}
		require.Zero(t, server.Do(t, "EXISTS", name).Int(), kind)
	}
	require.Equal(t, []string{"grouped"}, refused)
}

func TestNoClock_FairLockIsReleasedToAWaiter(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	setUser(t, &server.Endpoint, "-time", "-pexpireat", "-persist")
	cfg := config.Config{Servers: config.Single(server.URL()), Username: "locks", Password: secret}
	lock := fairlock.New(fixture.Client(t, cfg, patient), "app:fair")
	withClock := fairlock.New(fixture.Open(t, server.URL(), fixture.NoFallbackPoll), "app:fair")
	hold, waiter := fixture.Take(t, lock, redlatch.WithLease(time.Hour)), fixture.Start(t, withClock)
	fixture.Until(t, func() bool { return server.Do(t, "LLEN", "redisson_lock_queue:{app:fair}").Int() == 1 })
	fixture.Release(t, hold)
	fixture.Release(t, waiter.Succeeds())

	fixture.Release(t, fixture.Take(t, lock, redlatch.WithMinHold(time.Hour)))
	fixture.RequireLease(t, server, "app:fair", time.Hour)
}
