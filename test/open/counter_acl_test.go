package open_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// Tickets need no more than locks do. Counters say what they lack, and work with the documented
// addition.
func TestRecommendedACLOfCountersIsEnough(t *testing.T) {
	t.Parallel()
	ctx, server := t.Context(), redistest.Start(t)
	server.Do(t, append([]string{"ACL", "SETUSER", "locks"}, aclRule(t, "locks")...)...)
	cfg := config.Config{Servers: config.Single(server.URL()), Username: "locks", Password: secret}
	client := fixture.Client(t, cfg, []func(*config.Config){fixture.Patient, fixture.NoFallbackPoll})
	lock := rlock.New(client, "app:order")
	ticket, err := fixture.Take(t, lock).Detach(ctx, time.Hour)
	require.NoError(t, err)
	require.NoError(t, lock.Release(ctx, ticket))

	seats := semaphore.New(client, "app:seats")
	err = seats.Release(ctx, 1)
	require.ErrorContains(t, err, "docs/operations.md")
	require.NotErrorIs(t, err, redlatch.ErrPending)
	page, err := os.ReadFile("../../docs/operations.md")
	require.NoError(t, err)
	more := regexp.MustCompile("`([^`]*)`\\W*<!-- acl: counters -->").FindStringSubmatch(string(page))
	require.NotNil(t, more, "docs/operations.md marks no rights with <!-- acl: counters -->")
	server.Do(t, append([]string{"ACL", "SETUSER", "locks"}, strings.Fields(more[1])...)...)

	require.NoError(t, seats.Release(ctx, 1))
	require.NoError(t, seats.Acquire(ctx, 1))
	exports := semaphore.NewExpirable(client, "app:exports")
	require.NoError(t, exports.SetPermits(ctx, 2))
	hold, waiter := fixture.Take(t, exports), fixture.Start(t, exports.Permits(2))
	fixture.Until(t, func() bool { return len(server.Channels(t)) > 0 }, "nobody listens")
	require.NoError(t, hold.Extend(ctx, time.Hour))
	fixture.Release(t, hold)
	fixture.Release(t, waiter.Succeeds())
	_, err = exports.Expire(ctx, semaphore.Never)
	require.NoError(t, err)
	loaded := countdown.New(client, "app:loaded")
	_, err = loaded.TrySetCount(ctx, 2)
	require.NoError(t, err)
	require.NoError(t, loaded.CountDown(ctx))
	require.NoError(t, loaded.CountDown(ctx))
	require.NoError(t, loaded.Wait(ctx))
}
