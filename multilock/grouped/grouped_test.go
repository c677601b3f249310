package grouped_test

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/locktest"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
)

func TestContract(t *testing.T) {
	t.Parallel()
	locktest.Run(t, locktest.Grouped, locktest.RedisServer, locktest.Cluster)
}

// redissonFields are the fields that Redisson 4.7.0 makes of values with its StringCodec.
var redissonFields = map[string]string{
	"a": "qwvAS12pR0CgRitaypEjUw", "b": "Q5CdP+xmkHdTGWYr64Lw6A", "c": "b/ERpQOx2r8GXiGBU6d0Hg", "d": "cCV/U3K/CnVMICY6x8GOAQ",
	"e": "tJRIHtwLw/UZfoKTkKzmFA", "x": "Bt/D4wylKYCgzX0jVwjowg", "z": "vwOR5fJTI35BKAC66TjxhQ",
	"": "t6rZwibGo2uy1OSmNVe8pg", "a b\"c": "pfXK2qLHwQWDOzleh8AUoA", "🙂": "tV6qbElNy6TBoEWx632F4Q",
	"späti:ключ:鍵": "yI5/czDoWmgBVxTUn/OnAA",
}

// fieldsOf is the hash of all groups of a name.
func fieldsOf(t *testing.T, s *redistest.Server, name string) map[string]string {
	t.Helper()
	entry, _ := s.Snapshot(t).Get(name)
	fields := make(map[string]string)
	for _, item := range entry.Items {
		fields[item.Name] = item.Value
	}
	return fields
}

// wire-protocol.md §11
func TestGroupKeepsRedissonsFieldsOfEachValue(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	group := grouped.New(client, "accounts", slices.Collect(maps.Keys(redissonFields))...)
	outer := fixture.TakeAs(t, redlatch.WithThreadID(t.Context(), 47), group, redlatch.WithLease(time.Minute))
	inner := fixture.TakeAs(t, outer.Context(), group, redlatch.WithLease(time.Minute))

	fields := fieldsOf(t, server, "accounts")
	require.Len(t, fields, 3*len(redissonFields))
	now := server.Snapshot(t).At
	var owners []string
	for value, field := range redissonFields {
		owner := fields[field]
		owners = append(owners, owner)
		require.True(t, strings.HasPrefix(owner, client.ID()+":47:"), "%q is held by %q", value, owner)
		require.Equal(t, "2", fields[field+":"+owner+":lock_count"])
		ends, err := strconv.ParseInt(fields[field+":"+owner+":expire_time"], 10, 64)
		require.NoError(t, err)
		require.WithinDuration(t, now.Add(time.Minute), time.UnixMilli(ends), 20*time.Second)
	}
	require.Len(t, slices.Compact(owners), 1)
	fixture.RequireLease(t, server, "accounts", time.Minute)
	fixture.Release(t, inner, outer)
	fixture.RequireNothingLeft(t, server)
}

func TestGroupsOfOneNameExcludeEachOtherByTheValuesInCommon(t *testing.T) {
	t.Parallel()
	server, here := fixture.StartServer(t)
	there := fixture.Open(t, server.URL())
	held := fixture.Take(t, grouped.New(here, "accounts", "a", "b"))
	for _, client := range []*redlatch.Client{here, there} {
		for _, values := range [][]string{{"a"}, {"b"}, {"a", "b"}, {"b", "a", "b"}, {"b", "c"}, {"c", "b", "d", "e"}} {
			fixture.IsHeld(t, grouped.New(client, "accounts", values...))
		}
		fixture.IsFree(t, grouped.New(client, "accounts", "c"), grouped.New(client, "accounts", "c", "A", ""),
			grouped.New(client, "other accounts", "a", "b"))
	}
	fixture.Release(t, held)
	fixture.RequireNothingLeft(t, server)
}

func TestValuesAreASet(t *testing.T) {
	t.Parallel()
	_, client := fixture.StartServer(t)
	given := []string{"b", "a", "b"}
	group := grouped.New(client, "accounts", given...)
	given[0] = "changed afterwards"
	require.ElementsMatch(t, []string{"a", "b"}, group.Values())
	group.Values()[0] = "changed, too"
	require.ElementsMatch(t, []string{"a", "b"}, group.Values())

	outer := fixture.Take(t, group)
	inner, err := grouped.New(client, "accounts", "a", "b", "a").TryLock(outer.Context())
	require.NoError(t, err, "it is the same group")
	count, err := group.HoldCount(t.Context(), outer.Owner())
	require.NoError(t, err)
	require.Equal(t, 2, count)
	fixture.Release(t, inner, outer)
}

// Redisson lets the owner in. A release of one group would then free the values of the other.
func TestOwnerThatWouldWaitForItselfGetsErrReentry(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t, fixture.NoFallbackPoll)
	outer := fixture.Take(t, grouped.New(client, "accounts", "a", "b"))
	for _, values := range [][]string{{"b", "c"}, {"b"}, {"a", "b", "c"}} {
		group := grouped.New(client, "accounts", values...)
		for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithWait(0)}} {
			h, err := group.Lock(outer.Context(), opts...)
			require.Nil(t, h)
			require.ErrorIs(t, err, redlatch.ErrReentry, "%v", values)
			require.ErrorContains(t, err, `"accounts"`)
			require.Regexp(t, `the value "[ab]"`, err.Error())
		}
		fixture.IsHeld(t, group) // to others it is contention
	}
	require.Equal(t, []string{"accounts"}, server.Snapshot(t).Keys(), "a refused request is not in doubt")
	beside := fixture.TakeAs(t, outer.Context(), grouped.New(client, "accounts", "c", "d"))
	require.NotEqual(t, outer.Owner(), beside.Owner(), "workers exclude each other on other values")
	fixture.Release(t, outer)
	after := fixture.TakeAs(t, redlatch.WithOwner(t.Context(), outer.Owner()), grouped.New(client, "accounts", "b"))
	fixture.Release(t, after, beside)
	fixture.RequireNothingLeft(t, server)
}

// The other waiter is before it, and both want a value that this owner holds.
func TestOwnerDoesNotWaitForItselfBehindAnotherWaiter(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	outer := fixture.Take(t, grouped.New(client, "accounts", "a"))
	both := grouped.New(client, "accounts", "a", "b")
	other := fixture.Start(t, both)
	fixture.Until(t, func() bool { return client.Stats().Waiters == 1 })
	ctx, cancel := context.WithTimeout(outer.Context(), fixture.Patience)
	defer cancel()
	_, err := both.Lock(ctx)
	require.ErrorIs(t, err, redlatch.ErrReentry)
	fixture.Release(t, outer)
	fixture.Release(t, other.Succeeds())
	fixture.RequireNothingLeft(t, server)
}

// All waiters of a name listen on one channel.
func TestWaiterForOneValueDoesNotHoldUpAnother(t *testing.T) {
	t.Parallel()
	server, here := fixture.StartServer(t)
	there := fixture.Open(t, server.URL(), fixture.NoFallbackPoll)
	a, b := fixture.Take(t, grouped.New(here, "accounts", "a")), fixture.Take(t, grouped.New(here, "accounts", "b"))
	first := fixture.Start(t, grouped.New(there, "accounts", "a", "x"))
	fixture.AwaitWaiter(t, server, "accounts")
	second := fixture.Start(t, grouped.New(there, "accounts", "b", "y"))
	fixture.Release(t, b)
	fixture.Release(t, second.Succeeds())
	fixture.IsHeld(t, grouped.New(here, "accounts", "a"))
	fixture.IsFree(t, grouped.New(here, "accounts", "x")) // a waiter holds nothing
	fixture.Release(t, a)
	fixture.Release(t, first.Succeeds())
	fixture.RequireNothingLeft(t, server)
}

// The hash as a whole lives as long as any of its values.
func TestValueEndsByItsOwnLease(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		other := fixture.Open(t, server.URL(), fixture.NoFallbackPoll)
		long := fixture.Take(t, grouped.New(client, "accounts", "long"), redlatch.WithLease(time.Hour))
		short := grouped.New(client, "accounts", "a", "b")
		hold := fixture.Take(t, short, redlatch.WithLease(300*time.Millisecond))
		left, err := short.RemainingTTL(t.Context())
		require.NoError(t, err)
		require.LessOrEqual(t, left, 300*time.Millisecond)

		next := fixture.Start(t, grouped.New(other, "accounts", "b", "c")).Succeeds()
		require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
		require.NoError(t, next.Err())
		fixture.IsHeld(t, grouped.New(client, "accounts", "b"))
		fixture.RequireLease(t, server, "accounts", time.Hour)
		fixture.Release(t, next)
		require.Len(t, fieldsOf(t, server, "accounts"), 3, "expired values are removed")
		fixture.Release(t, long)
		fixture.RequireNothingLeft(t, server)
	})
}

func TestEntryWithAShorterLeaseEndsNoHoldEarlier(t *testing.T) {
	t.Parallel()
	_, client := fixture.StartServer(t)
	group := grouped.New(client, "accounts", "a", "b")
	outer := fixture.Take(t, group, redlatch.WithLease(time.Hour))
	inner := fixture.TakeAs(t, outer.Context(), group, redlatch.WithLease(time.Minute))
	require.Greater(t, time.Until(outer.ValidUntil()), 50*time.Minute)
	fixture.Release(t, inner)
	require.Greater(t, time.Until(outer.ValidUntil()), 50*time.Minute)
	fixture.Release(t, outer)
}

// The server leaves the longer lease alone, so no entry or release may take another margin from it.
func TestManyEntriesWithAShorterLeaseKeepTheValidity(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		_, client := fixture.StartServer(t)
		group := grouped.New(client, "accounts", "a", "b")
		outer := fixture.Take(t, group, redlatch.WithLease(time.Hour))
		validUntil := outer.ValidUntil()
		for range 20 {
			inner := fixture.TakeAs(t, outer.Context(), group, redlatch.WithLease(time.Second))
			require.WithinRange(t, outer.ValidUntil(), validUntil, validUntil.Add(time.Millisecond))
			fixture.Release(t, inner)
			require.WithinRange(t, outer.ValidUntil(), validUntil, validUntil.Add(time.Millisecond))
		}
		require.NoError(t, outer.Extend(t.Context(), time.Minute))
		require.Less(t, time.Until(outer.ValidUntil()), time.Minute, "Extend still shortens the lease")
		fixture.Release(t, outer)
	})
}

// The server gets its old fields back, as at a new master that has missed the Extend.
func TestEntryWithAShorterLeaseRestoresTheMarginOfAMissedLease(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		group := grouped.New(client, "accounts", "a")
		outer := fixture.Take(t, group, redlatch.WithLease(time.Minute))
		before := server.Do(t, "HGETALL", "accounts").Map()
		require.NoError(t, outer.Extend(t.Context(), time.Hour))
		for field, value := range before {
			server.Do(t, "HSET", "accounts", field, value)
		}
		server.Do(t, "PEXPIRE", "accounts", "60000")
		fixture.Release(t, fixture.TakeAs(t, outer.Context(), group, redlatch.WithLease(time.Second)))
		ttl := time.Duration(server.Do(t, "PTTL", "accounts").Int()) * time.Millisecond
		require.InDelta(t, 36*time.Second, ttl-time.Until(outer.ValidUntil()), float64(time.Second))
		fixture.Release(t, outer)
	})
}

func TestGroupIsLostWithAnyOfItsValues(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t, fixture.Watchdog(fixture.ShortWatchdog()))
		operator := fixture.Open(t, server.URL())
		hold := fixture.Take(t, grouped.New(client, "accounts", "a", "b"))
		freed, err := grouped.New(operator, "accounts", "b", "c").ForceUnlock(t.Context())
		require.NoError(t, err)
		require.True(t, freed)
		fixture.IsHeld(t, grouped.New(operator, "accounts", "a"))
		next := fixture.Take(t, grouped.New(operator, "accounts", "b"))
		fixture.Within(t, hold.Lost())
		require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
		require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
		fixture.IsFree(t, grouped.New(operator, "accounts", "a"))
		require.NoError(t, next.Err())
		fixture.Release(t, next)
		fixture.RequireNothingLeft(t, server)
	})
}

// Groups of different values have scripts of their own.
func TestWatchdogRenewsGroupsOfDifferentValues(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		lease, server, seen := fixture.Span(900*time.Millisecond), redistest.Start(t), make(fixture.Events, 1000)
		client := fixture.Observed(t, server.URL(), seen, fixture.Watchdog(lease))
		var holds []*redlatch.Hold
		for i := range 5 {
			holds = append(holds, fixture.Take(t, grouped.New(client, "accounts", strconv.Itoa(i), "and "+strconv.Itoa(i))))
		}
		fixture.AwaitRenewals(t, seen, lease*3/2)
		for _, h := range holds {
			require.NoError(t, h.Err())
		}
		fixture.IsHeld(t, grouped.New(client, "accounts", "3"))
		fixture.Release(t, holds...)
		fixture.RequireNothingLeft(t, server)
	})
}

func TestInspectShowsHoldersOfAnyValue(t *testing.T) {
	t.Parallel()
	server, here := fixture.StartServer(t)
	there := fixture.Open(t, server.URL())
	group := grouped.New(here, "accounts", "a", "b", "c")
	part := fixture.Take(t, grouped.New(there, "accounts", "a", "z"), redlatch.WithLease(time.Minute))
	other := fixture.Take(t, grouped.New(here, "accounts", "b"), redlatch.WithLease(time.Hour))
	seen, err := group.Inspect(t.Context())
	require.NoError(t, err)
	require.Equal(t, "grouped", seen.Kind)
	require.Equal(t, "accounts", seen.Key)
	require.Len(t, seen.Holders, 2)
	for _, h := range seen.Holders {
		require.Zero(t, h.Count, "it holds a part only")
		require.Contains(t, []redlatch.Owner{part.Owner(), other.Owner()}, h.Owner)
		held, err := group.IsHeldBy(t.Context(), h.Owner)
		require.NoError(t, err)
		require.False(t, held)
	}
	require.Greater(t, seen.TTL, 50*time.Minute, "as long as the value that is held longest")
	fixture.Release(t, part, other)

	hold := fixture.Take(t, group)
	held, err := group.IsHeldBy(t.Context(), hold.Owner())
	require.NoError(t, err)
	require.True(t, held)
	count, err := grouped.New(there, "accounts", "a").HoldCount(t.Context(), hold.Owner())
	require.NoError(t, err)
	require.Zero(t, count, "it holds the value within another group")
	fixture.Release(t, hold)
}

// The answers to the acquisition, the re-entry and both releases are lost.
func TestLostAnswersCountOnce(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	relay := redistest.NewRelay(t, server)
	client := fixture.Open(t, relay.URL())
	group := grouped.New(client, "accounts", "a", "b")
	lose := func() *redistest.Trap { return relay.Next(redistest.SendsScript("accounts"), redistest.LoseReply()) }
	counts := func(want int, o redlatch.Owner) {
		t.Helper()
		count, err := group.HoldCount(t.Context(), o)
		require.NoError(t, err)
		require.Equal(t, want, count)
	}
	fixture.IsFree(t, group) // the scripts are known from now on
	lose()
	outer := fixture.Take(t, group)
	counts(1, outer.Owner())
	lose()
	inner := fixture.TakeAs(t, outer.Context(), group)
	counts(2, outer.Owner())
	lose()
	fixture.Release(t, inner)
	counts(1, outer.Owner())
	lose()
	fixture.Release(t, outer)
	fixture.AwaitNothingLeft(t, server)
}

func TestGroupWithoutValuesIsRefused(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	none := grouped.New(fixture.Open(t, server.URL()), "accounts")
	for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithWait(0)}} {
		h, err := none.Lock(t.Context(), opts...)
		require.Nil(t, h)
		require.ErrorContains(t, err, "needs at least one value")
		require.ErrorContains(t, err, `"accounts"`)
	}
	locked, err := none.IsLocked(t.Context())
	require.NoError(t, err)
	require.False(t, locked)
	count, err := none.HoldCount(t.Context(), redlatch.Owner{})
	require.NoError(t, err)
	require.Zero(t, count)
	fixture.RequireNothingLeft(t, server)
}

// The mark of the values in the owner field must not show in the name of the kind.
func TestEventsOfAllGroupsHaveOneKind(t *testing.T) {
	t.Parallel()
	seen := make(fixture.Events, 10)
	client := fixture.Observed(t, redistest.Start(t).URL(), seen)
	for _, values := range [][]string{{"a"}, {"b", "c"}} {
		fixture.IsFree(t, grouped.New(client, "accounts", values...))
		for _, kind := range []redlatch.EventKind{redlatch.EventAcquired, redlatch.EventReleased} {
			event := <-seen
			require.Equal(t, kind, event.Kind)
			require.Equal(t, "grouped", event.LockKind)
		}
	}
}

func TestGroupsAreMembersOfAMultiLock(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	group := func(values ...string) redlatch.Locker { return grouped.New(client, "accounts", values...) }
	all := multilock.New(group("a", "b"), group("c"), rlock.New(client, "ledger"))
	hold := fixture.Take(t, all, redlatch.WithLease(time.Minute))
	for _, member := range []redlatch.Locker{group("b"), group("c", "d"), rlock.New(client, "ledger")} {
		fixture.IsHeld(t, member)
	}
	fixture.Release(t, hold)
	fixture.RequireNothingLeft(t, server)

	fixture.Release(t, fixture.Take(t, multilock.New(group("a", "b"), group("b", "a"))))
	_, err := multilock.NewRed(group("a", "b"), group("b", "a")).TryLock(t.Context())
	require.ErrorContains(t, err, "twice")
	_, err = multilock.New(group("a", "b"), group("b", "c")).TryLock(t.Context())
	require.ErrorIs(t, err, redlatch.ErrReentry, "one owner acts in all members")
	fixture.IsFree(t, group("a", "b", "c"))
}

// A batch holds one account, and its workers take another one, each for itself.
func TestWorkersBelowAGroupExcludeEachOtherOnOtherValues(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, fixture.Patient)
	batch := r.Take(grouped.New(r.Client, "accounts", "1"))
	worker := r.TakeAs(batch.Context(), grouped.New(r.Client, "accounts", "2"))
	_, err := grouped.New(r.Client, "accounts", "2").TryLock(batch.Context())
	require.ErrorIs(t, err, redlatch.ErrNotAcquired)
	_, err = grouped.New(r.Client, "accounts", "1", "3").Lock(batch.Context())
	require.ErrorIs(t, err, redlatch.ErrReentry, "it would wait for itself")
	r.Release(worker, r.TakeAs(batch.Context(), grouped.New(r.Client, "accounts", "1")), batch)
}

func TestForcedReleaseOfAValueEndsTheGroupThatHasIt(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, fixture.Patient)
	both, other := r.Take(grouped.New(r.Client, "accounts", "1", "2"), redlatch.WithLease(time.Hour)), r.Take(grouped.New(r.Client, "accounts", "3"))
	freed, err := grouped.New(r.Client, "accounts", "1").ForceUnlock(t.Context())
	require.NoError(t, err)
	require.True(t, freed)
	require.ErrorIs(t, both.Err(), redlatch.ErrLost)
	r.Release(other)
}
