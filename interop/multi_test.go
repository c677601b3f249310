package interop

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/lua"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

func multiTopics() []topic {
	whole := multi("a", "b", "c")
	return []topic{
		about(whole, "exclusion", excludes),
		about(whole, "a waiter is woken by the message", wakes),
		about(whole, "a single member keeps the whole out and is kept out", meetsSingleMember),
		about(whole, "a waiter is woken by the release of any member", wokenByMember),
		about(whole, "its release wakes a waiter for the last member", wakes).against(plain.named("c")),
		about(multi("a", "b"), "locks that have one member in common exclude each other", wakes).against(multi("b", "c")),
		about(multiOf(member{0, plain, "a"}, member{0, fair, "b"}, member{0, write, "c"}, member{0, read, "d"}, member{0, fenced, "e"}),
			"members of all kinds", wakes),
		about(multiOf(member{0, fenced, "{bank}:a"}, member{0, plain, "{bank}:b"}, member{0, fenced, "{bank}:c"}),
			"fenced members that Go takes in one request share their counters", sharesCounters),
		about(whole, "an owner enters again", reenters),
		about(multi("a", "b"), "every member has the lease in the end", leasesMembers).against(plain.named("b")),
		about(whole, "a lease ends and lets the waiter in", expires),
		about(whole, "the watchdog keeps the other out", renews).renewedOften(),
		about(multiAcross, "members on several servers", wakes),
		about(red, "exclusion", excludes),
		about(red, "a waiter is woken by the release", wakes),
		about(red, "a minority of another owner is left out and left alone", leavesOutMinority),
		about(red, "exclusion with a dead server", survivesDeadServer),
	}
}

func meetsSingleMember(t *testing.T, p pair) {
	for _, name := range []string{"a", "b", "c"} {
		single := p.likeSecond(t, plain.named(name))
		acquire(t, p.first)
		requireKeptOut(t, single)
		release(t, p.first)
		acquire(t, single)
		waitsInVain(t, p.first, shortWait, "two holders of %s", name)
		require.Eventually(t, func() bool { return slices.Equal([]string{name}, p.lockKeys(t)) },
			patience, lookEvery, "the other members were not given back")
		release(t, single)
	}
}

// sharesCounters: Java is kept out of each fenced member, reads the token that Go has got for it,
// and counts on from there.
func sharesCounters(t *testing.T, p pair) {
	const a, c = "{bank}:a", "{bank}:c"
	whole := multilock.New(fencedlock.New(p.inGo, c), rlock.New(p.inGo, "{bank}:b"), fencedlock.New(p.inGo, a))
	seen, last := p.masterOf(a).Monitor(t), make(map[string]int64)
	for range 3 {
		hold, err := whole.TryLock(bounded(t))
		require.NoError(t, err)
		tokens := hold.Tokens()
		require.Len(t, tokens, 2)
		for name, token := range tokens {
			require.Greater(t, token, last[name])
			java := p.javaOwner(t, fenced, name)
			requireKeptOut(t, java)
			counter, err := java.thread.Token(bounded(t), java.of)
			require.NoError(t, err)
			require.Equal(t, token, counter)
		}
		require.NoError(t, hold.Unlock(bounded(t)))
		for name, token := range tokens {
			java := p.javaOwner(t, fenced, name)
			last[name], err = java.thread.LockAndGetToken(bounded(t), java.of)
			require.NoError(t, err)
			require.Equal(t, token+1, last[name])
			_, err = whole.TryLock(bounded(t))
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
			release(t, java)
		}
	}
	script, _ := lua.Lookup("acquire_all")
	require.True(t, slices.ContainsFunc(seen.Commands(t), func(c redistest.Command) bool { return slices.Contains(c.Args, script.SHA1) }),
		"Go took the members one by one")
}

func wokenByMember(t *testing.T, p pair) {
	for _, name := range []string{"a", "b", "c"} {
		single := p.likeFirst(t, plain.named(name))
		acquire(t, single)
		acquired := p.startWaiting(t, p.second)
		release(t, single)
		requireWoken(t, acquired)
		release(t, p.second)
	}
}

// leasesMembers: each member has the lease that was asked for in the end, however it was taken.
func leasesMembers(t *testing.T, p pair) {
	const lease = 10 * time.Minute
	ttl := func(member string) time.Duration { return p.masterOf(member).TTL(t, member) }
	requireLeases := func() {
		t.Helper()
		for _, member := range []string{"a", "b"} {
			require.InDelta(t, lease-patience/2, ttl(member), float64(patience/2), member)
		}
	}
	for _, wait := range []time.Duration{0, patience, time.Minute} {
		require.True(t, try(t, p.first, wait, lease))
		requireLeases()
		requireKeptOut(t, p.second)
		release(t, p.first)
	}

	// While a call waits for a member, the others have twice the wait limit at most. Go gives the
	// members back after a few milliseconds, so polling for the key can miss the lease.
	acquire(t, p.second)
	monitor := p.masterOf("a").Monitor(t)
	acquired := make(chan error, 1)
	ctx := bounded(t)
	go func() {
		_, err := p.first.tryLock(ctx, patience, lease)
		acquired <- err
	}()
	leased := monitor.Await(t, func(c redistest.Command) bool { return c.Name() == "PEXPIRE" && c.Args[1] == "a" })
	first, err := time.ParseDuration(leased.Args[2] + "ms")
	require.NoError(t, err)
	require.Positive(t, first)
	require.LessOrEqual(t, first, 2*patience)
	release(t, p.second)
	require.NoError(t, <-acquired)
	requireLeases()
	release(t, p.first)
	p.requireNothingLeft(t)
}

func leavesOutMinority(t *testing.T, p pair) {
	for minority, server := range p.perServer {
		single := owner(server.goOwner(plain, lockName))
		if p.goFirst {
			single = server.javaOwner(t, plain, lockName)
		}
		acquire(t, single)
		require.True(t, try(t, p.first, 9*time.Second, 0)) // Java spends a third on the minority
		requireKeptOut(t, p.second)
		release(t, p.first)
		for i, f := range p.fixtures {
			require.Equal(t, i == minority, len(f.lockKeys(t)) > 0, "server %d: %s", i+1, f.server.Snapshot(t))
		}
		release(t, single)
	}
}

func survivesDeadServer(t *testing.T, p pair) {
	p.fixtures[2].server.Kill(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	got, err := p.first.tryLock(ctx, 9*time.Second, 0)
	require.NoError(t, err)
	require.True(t, got)
	got, err = p.second.tryLock(ctx, 0, 0)
	require.False(t, got && err == nil, "two holders")
	held := func() (n int64) {
		for _, f := range p.fixtures[:2] {
			n += f.server.Do(t, "EXISTS", lockName).Int()
		}
		return n
	}
	require.EqualValues(t, 2, held())
	_ = p.first.unlock(ctx) // Java reports the dead server's member
	require.Zero(t, held())
}
