package multilock_test

import (
	"context"
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
)

// mostMembers is the documented limit.
const mostMembers = 10_000

func numbered(n int) (names []string) {
	for i := range n {
		names = append(names, "sku:"+strconv.Itoa(i))
	}
	return names
}

func TestTooManyMembersAreRefused(t *testing.T) {
	t.Parallel()
	server := redlatchtest.New(t)
	members := plain(server.Client(), numbered(mostMembers+1)...)
	for name, lock := range map[string]*multilock.Lock{
		"all":    multilock.New(members...),
		"red":    multilock.NewRed(members...),
		"nested": multilock.New(members[0], redlatch.With(multilock.New(members[1:]...))),
	} {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := lock.TryLock(ended)
		require.ErrorContains(t, err, "10001 locks, but at most 10000", name)
		require.Less(t, len(err.Error()), 1000)
	}
}

func TestLargestMultiLockIsTakenEnteredAndReleased(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) { // on a busy machine it takes longer than any wait limit
		var members []redlatch.Locker
		for _, name := range numbered(mostMembers) {
			members = append(members, redlatchtest.NewLocker(name))
		}
		lock := multilock.New(members...)
		outer := fixture.Take(t, lock)
		fixture.Release(t, fixture.TakeAs(t, outer.Context(), lock), outer)
		for _, m := range members {
			require.Zero(t, m.(*redlatchtest.Locker).Holds())
		}
	})
}

// This test is not parallel, because it counts the allocations of the whole process.
func TestMultiLockThatALoopExtendsCostsAboutAsMuchAsAFlatOne(t *testing.T) {
	var members []redlatch.Locker
	for _, name := range numbered(1000) {
		members = append(members, redlatchtest.NewLocker(name))
	}
	bytesFor := func(build func() redlatch.Locker) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		hold := fixture.Take(t, build())
		for _, m := range members {
			require.Equal(t, 1, m.(*redlatchtest.Locker).Holds())
		}
		fixture.Release(t, hold)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	flat := bytesFor(func() redlatch.Locker { return multilock.New(members...) })
	looped := bytesFor(func() redlatch.Locker {
		lock := members[0]
		for _, m := range members {
			lock = multilock.New(lock, m) // repeats the first member
		}
		return lock
	})
	require.Less(t, looped, 2*flat)
}

func TestDeepNestingIsRefused(t *testing.T) {
	t.Parallel()
	var lock redlatch.Locker = redlatchtest.NewLocker("a")
	for range 100 {
		lock = redlatch.With(multilock.New(lock))
	}
	fixture.IsFree(t, lock)
	_, err := multilock.New(lock).TryLock(t.Context())
	require.ErrorContains(t, err, "nested 101 levels deep, but at most 100")
}

// BenchmarkSize shows that the time for each member does not grow with their number.
func BenchmarkSize(b *testing.B) {
	_, client := fixture.StartServer(b)
	for _, n := range []int{100, 1000, mostMembers} {
		members := plain(client, numbered(n)...)
		measure := func(what string, do func(b *testing.B)) {
			b.Run(what+"/"+strconv.Itoa(n), func(b *testing.B) {
				for b.Loop() {
					do(b)
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/member")
			})
		}
		measure("New", func(*testing.B) { _ = multilock.New(members...).Name() })
		lock := multilock.New(members...)
		nothing := func(context.Context) error { return nil }
		measure("LockAndUnlock", func(b *testing.B) { require.NoError(b, redlatch.Do(b.Context(), lock, nothing)) })
		outer, err := lock.Lock(b.Context())
		require.NoError(b, err)
		measure("Reentry", func(b *testing.B) { require.NoError(b, redlatch.Do(outer.Context(), lock, nothing)) })
		fixture.Release(b, outer)
	}
}
