package multilock_test

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// Two workers take turns on a, and two on b. So neither is ever free. Each call begins with a short
// patience, and must not use up its limit until that is long enough.
func TestCallerWithAWaitLimitGetsBusyMembers(t *testing.T) {
	t.Parallel()
	for _, section := range []time.Duration{100 * time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			client := redlatchtest.New(t).Client()
			ctx, stop := context.WithCancel(t.Context())
			var workers sync.WaitGroup
			defer workers.Wait()
			defer stop()
			for _, member := range plain(client, "a", "a", "b", "b") {
				workers.Go(func() {
					for ctx.Err() == nil {
						_ = redlatch.Do(ctx, member, func(context.Context) error {
							time.Sleep(section*3/4 + rand.N(section/2))
							return nil
						})
					}
				})
			}
			for range 12 {
				time.Sleep(rand.N(3 * section))
				fixture.Release(t, fixture.Take(t, all(client, "a", "b"), redlatch.WithWait(15*section)))
			}
		})
	}
}

func TestFreeMembersFarAwayAreTakenWithALease(t *testing.T) {
	t.Parallel()
	for members, roundTrip := range map[int]time.Duration{5: 800 * time.Millisecond, 100: 35 * time.Millisecond} {
		t.Run(strconv.Itoa(members), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				client := server.Client()
				var names []string
				for i := range members {
					names = append(names, strconv.Itoa(i))
				}
				server.Delay(roundTrip)
				defer server.Delay(0)
				fixture.Release(t, fixture.Take(t, all(client, names...), redlatch.WithLease(time.Hour)))
			})
		})
	}
}

func TestPanicOfAMemberDoesNotWaitForIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		fixture.Take(t, rlock.New(server.Client(), "b"))
		lock := multilock.New(rlock.New(client, "a"), then{rlock.New(client, "b"), func() { panic("a bug") }})
		began := time.Now()
		require.PanicsWithValue(t, "a bug", func() { _, _ = lock.Lock(t.Context(), redlatch.WithWait(time.Minute)) })
		require.Less(t, time.Since(began), time.Second)
		require.Equal(t, []string{"b"}, fixture.Locks(server.Keys()))
	})
}

// If the caller dies during the call, its members are blocked for their first lease.
func TestFirstLeaseStaysShortAfterALongWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		fixture.Take(t, rlock.New(server.Client(), "b"), redlatch.WithLease(time.Second))
		var longest time.Duration
		members := plain(client, "b", "c", "d", "e", "f", "g", "h", "i")
		first := rlock.New(client, "a")
		members = append(members, then{first, func() {
			ttl, err := first.RemainingTTL(t.Context())
			require.NoError(t, err)
			longest = max(longest, ttl)
		}})
		fixture.Release(t, fixture.Take(t, multilock.New(members...), redlatch.WithLease(2*time.Second)))
		require.InDelta(t, 6.75, longest.Seconds(), 0.85, "6 s, and a random addition of up to a quarter")
	})
}

// The frozen member takes longer than the whole wait.
func TestFrozenMinorityDoesNotEndAShortWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		lock := redWithOneFrozen(t)
		fixture.Release(t, fixture.Take(t, lock, redlatch.WithWait(time.Millisecond), redlatch.WithLease(time.Minute)))
	})
}

// No single wait exceeds the budget, but the first two waits together do.
func TestWaitsForSeveralMembersShareOneBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		other := server.Client()
		b, c := fixture.Take(t, rlock.New(other, "b")), fixture.Take(t, rlock.New(other, "c"))
		call := fixture.Start(t, all(server.Client(), "a", "b", "c").InTurn().Paced(time.Second))
		time.Sleep(600 * time.Millisecond)
		fixture.Release(t, b)
		time.Sleep(300 * time.Millisecond)
		require.ElementsMatch(t, []string{"a", "b", "c"}, fixture.Locks(server.Keys()))
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, []string{"c"}, fixture.Locks(server.Keys()))
		fixture.Release(t, c)
		fixture.Release(t, call.Succeeds())
	})
}

// noting is a user's locker that records whether each call claims the priority of a call that the
// server has already worked for.
type noting struct {
	redlatch.Locker
	continues *[]bool
}

func (l noting) TryLock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	params, err := acquire.ParseOptions(opts, 0)
	if err != nil {
		return nil, err
	}
	*l.continues = append(*l.continues, params.Continues)
	return l.Locker.TryLock(ctx, opts...)
}

// With that priority for the first member too, multi-locks would pass single calls in an overload.
func TestOnlyMembersAfterTheFirstPassThrottledCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var continues []bool
		var members []redlatch.Locker
		for _, lock := range plain(redlatchtest.New(t).Client(), "a", "b", "c") {
			members = append(members, noting{lock, &continues})
		}
		hold, err := multilock.New(members...).TryLock(t.Context())
		require.NoError(t, err)
		fixture.Release(t, hold)
		require.Equal(t, []bool{false, true, true}, continues)
	})
}

func TestBusyMemberOfAnOpeningBatchPassesThrottledCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		fixture.Take(t, rlock.New(server.Client(), "b"))
		continues, err := all(server.Client(), "a", "b").ContinuesAfterWait(t.Context(), time.Second)
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.True(t, continues)
	})
}
