package multilock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// wrapped is a Locker of another package.
type wrapped struct{ redlatch.Locker }

// list is a Locker that can't be compared.
type list []redlatch.Locker

func (l list) Name() string { return l[0].Name() }

func (l list) Lock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return l[0].Lock(ctx, opts...)
}

func (l list) TryLock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return l[0].TryLock(ctx, opts...)
}

// refuses checks that each call fails with all the words, and sends nothing.
func refuses(t *testing.T, server *redistest.Server, l *multilock.Lock, words []string, opts ...redlatch.AcquireOption) {
	t.Helper()
	server.ResetStats(t)
	for _, acquire := range []func(context.Context, ...redlatch.AcquireOption) (*redlatch.Hold, error){l.Lock, l.TryLock} {
		hold, err := acquire(t.Context(), opts...)
		require.Nil(t, hold)
		var typed *redlatch.Error
		require.ErrorAs(t, err, &typed)
		require.Equal(t, l.Name(), typed.Name)
		for _, word := range words {
			require.ErrorContains(t, err, word)
		}
	}
	stats := server.CommandStats(t)
	delete(stats, "ping") // an idle connection can be tried at any time
	delete(stats, "info") // and Single looks for replicas
	require.Empty(t, stats)
}

func TestWrongMembersAreErrorsOfEachCall(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	other := fixture.Open(t, server.URL())
	a, b := rlock.New(client, "a"), rlock.New(client, "b")
	var noLock *rlock.Lock
	var noMulti *multilock.Lock
	for _, wrong := range []struct {
		members []redlatch.Locker
		words   []string
	}{
		{nil, []string{"needs at least one member"}},
		{[]redlatch.Locker{a, nil, noLock, noMulti, &rlock.Lock{}}, []string{
			"member 2 is nil", "member 3 is nil", "member 4 is nil", "member 5 is nil",
		}},
		{[]redlatch.Locker{a, rlock.New(client, "a", rlock.NonReentrant())}, []string{"same lock as member 1"}},
		{[]redlatch.Locker{multilock.New(a, b), multilock.NewRed(b, rlock.New(client, "c"))}, []string{"member 2", "shares a lock with it"}},
		{[]redlatch.Locker{a, multilock.New(), multilock.NewRed(b, nil)}, []string{
			"member 2: a multi-lock needs at least one member", "member 3: member 2 is nil",
		}},
		{[]redlatch.Locker{a, multilock.New(b, nil)}, []string{" is nil"}}, // New numbers the members that it absorbs
	} {
		for _, l := range []*multilock.Lock{multilock.New(wrong.members...), multilock.NewRed(wrong.members...)} {
			refuses(t, server, l, wrong.words)
			_, err := l.IsHeldBy(t.Context(), client.NewOwner())
			require.ErrorContains(t, err, wrong.words[0])
		}
	}
	refuses(t, server, multilock.NewRed(a, b, a), []string{`member 3 ("a") is the same lock as member 1`})
	refuses(t, server, multilock.NewRed(wrapped{a}, wrapped{a}), []string{"same lock"})
	fixture.Release(t, fixture.Take(t, multilock.New(wrapped{a}, wrapped{a})))
	for _, right := range [][]redlatch.Locker{
		{a},
		{a, b},
		{a, wrapped{b}},
		{list{a}, list{b}},
		{rwlock.New(client, "x").Read(), rwlock.New(client, "y").Write(), rwlock.New(other, "z").Read()},
	} {
		fixture.Release(t, fixture.Take(t, multilock.New(right...)))
		fixture.Release(t, fixture.Take(t, multilock.NewRed(right...)))
	}
	fixture.RequireNothingLeft(t, server)
}

func TestFaultsOfOptionsAndMembersAreReportedAtOnce(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	members := plain(client, "a", "b")
	l := multilock.New(members...)
	members[1] = nil // of which l knows nothing
	refuses(t, server, multilock.New(members...), []string{"WithLease", "WithWait", "member 2 is nil"},
		redlatch.WithLease(0), redlatch.WithWait(-1))
	hold := fixture.Take(t, l)
	require.ErrorContains(t, hold.Extend(t.Context(), 0), "lease")
	fixture.Release(t, hold)
}

func TestMemberWithoutIsHeldByIsNamed(t *testing.T) {
	t.Parallel()
	_, client := fixture.StartServer(t)
	l := multilock.New(rlock.New(client, "a"), wrapped{rlock.New(client, "b")})
	hold := fixture.Take(t, l)
	_, err := l.IsHeldBy(t.Context(), hold.Owner())
	require.ErrorContains(t, err, "member 2")
	require.ErrorContains(t, err, "IsHeldBy")
	fixture.Release(t, hold)
	requireHeldBy(t, l, hold.Owner(), false) // the answer of the first member is enough
}

// While the call waits, it gives members back, which must be free then.
func TestMemberWithAMinimumHoldIsRefused(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	member := redlatch.With(redlatch.With(rlock.New(client, "a"), redlatch.WithMinHold(time.Hour)), redlatch.WithWait(time.Second))
	_, err := multilock.New(rlock.New(client, "b"), member).TryLock(t.Context())
	require.ErrorContains(t, err, "member 2: WithMinHold")
	fixture.RequireNothingLeft(t, server)
}

// Who writes can read, and who reads can't write.
func TestSidesOfAReadWriteLockAreTakenInTheOrderThatWorks(t *testing.T) {
	t.Parallel()
	_, client := fixture.StartServer(t)
	lock := rwlock.New(client, "a")
	fixture.Release(t, fixture.Take(t, multilock.New(lock.Read(), lock.Write())), fixture.Take(t, rlock.New(client, "b")))
}
