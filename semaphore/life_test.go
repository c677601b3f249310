package semaphore_test

import (
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/semaphore"
)

const never = "922337203685477"

var idOfJava = strings.Repeat("j", 16)

// takeAsJava leaves what an acquisition of a JVM does.
func takeAsJava(r *fixture.Fixture, id, ends string) {
	r.Server.Do(r, "DECR", name)
	r.Server.Do(r, "ZADD", permitsKey, ends, id)
	if ttl := r.Server.TTL(r, name); ttl > 0 {
		r.Server.Do(r, "PEXPIRE", permitsKey, strconv.FormatInt(ttl.Milliseconds(), 10))
	}
}

func in(d time.Duration) string { return strconv.FormatInt(time.Now().Add(d).UnixMilli(), 10) }

func TestSemaphoreWithATTLOutlivesItsHolds(t *testing.T) {
	t.Parallel()
	lease := size.Of(6*time.Minute, time.Hour)
	expire := func(r *fixture.Fixture, s *semaphore.Expirable) { must(s.Expire(r.Context(), 2*time.Second))(r) }
	for how, take := range map[string]func(*fixture.Fixture, *semaphore.Expirable) *redlatch.Hold{
		"watchdog": func(r *fixture.Fixture, s *semaphore.Expirable) *redlatch.Hold { expire(r, s); return r.Take(s) },
		"lease": func(r *fixture.Fixture, s *semaphore.Expirable) *redlatch.Hold {
			expire(r, s)
			return r.Take(s, redlatch.WithLease(lease))
		},
		"Expire after it": func(r *fixture.Fixture, s *semaphore.Expirable) *redlatch.Hold {
			defer expire(r, s)
			return r.Take(s, redlatch.WithLease(lease))
		},
		"Extend": func(r *fixture.Fixture, s *semaphore.Expirable) *redlatch.Hold {
			expire(r, s)
			hold := r.Take(s, redlatch.WithLease(time.Second))
			require.NoError(r, hold.Extend(r.Context(), lease))
			return hold
		},
		"ticket": func(r *fixture.Fixture, s *semaphore.Expirable) *redlatch.Hold {
			expire(r, s)
			ticket := must(r.Take(s).Detach(r.Context(), lease))(r)
			time.Sleep(lease * 59 / 60)
			return must(s.Resume(r.Context(), ticket, redlatch.WithLease(lease)))(r)
		},
		"after addPermits in Java": func(r *fixture.Fixture, s *semaphore.Expirable) *redlatch.Hold {
			takeAsJava(r, idOfJava, never)
			expire(r, s)
			r.Server.Do(r, "SET", name, "1")
			return r.Take(s, redlatch.WithLease(lease))
		},
	} {
		t.Run(how, func(t *testing.T) {
			virtual(t, func(r *fixture.Fixture) {
				own, other := expirable(r, 1)
				hold := take(r, own)
				time.Sleep(lease * 50 / 60)
				require.False(r, must(other.TrySetPermits(r.Context(), 1))(r))
				r.IsHeld(other)
				r.Release(hold)
				time.Sleep(lease * 11 / 60)
				require.Equal(r, how == "after addPermits in Java", must(own.RemainingTTL(r.Context()))(r) != 0, "whether it is there")
			})
		})
	}
}

func TestTotalIsSetByTheAcquisition(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, unset := semaphore.NewExpirable(r.Client, name, semaphore.Total(3)), semaphore.NewExpirable(r.Other, name)
		waiter := r.Start(unset)
		awaitWaiters(r, r.Other, 1)
		scripts := countScripts(r, "semaphore_set", "permits_acquire")
		hold := r.Take(own)
		require.LessOrEqual(r, scripts(), 2, "by its SHA-1, and in full")
		r.Release(waiter.Succeeds())
		require.Less(r, waiter.Took, time.Second, "the others are woken")
		requireState(r, 2, 1)

		r.Release(r.Take(semaphore.NewExpirable(r.Client, name, semaphore.Total(9))))
		requireState(r, 2, 1)
		r.Server.Do(r, "DEL", name) // as an eviction does
		r.Release(r.Take(own), hold)
		requireState(r, 3, 0)
		r.Server.Do(r, "DEL", name)
		require.ErrorIs(r, second(own.Permits(4).Lock(r.Context())), semaphore.ErrExceedsTotal)
	})
}

func TestTotalHelpsACallThatWaitsWhenRedisLosesItsData(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own := semaphore.NewExpirable(r.Client, name, semaphore.Total(1))
		r.Take(own, redlatch.WithLease(time.Hour))
		waiter := r.Start(own)
		awaitWaiters(r, r.Client, 1)
		r.Server.Do(r, "FLUSHALL")
		waiter.Succeeds()
		requireState(r, 0, 1)
	}, func(c *config.Config) { c.FallbackPoll = time.Second })
}

func TestMissingSemaphoreReportsItsTotal(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, ctx := semaphore.NewExpirable(r.Client, name, semaphore.Total(5), semaphore.IdleAfter(time.Second)), r.Context()
		r.Release(r.Take(own))
		time.Sleep(size.Of(10*time.Minute, time.Hour))
		require.Equal(r, 5, must(own.AvailablePermits(ctx))(r))
		require.Equal(r, 5, must(own.TotalPermits(ctx))(r))
		require.Zero(r, must(semaphore.NewExpirable(r.Client, name).TotalPermits(ctx))(r))
		require.Empty(r, r.Server.Snapshot(r).Keys())
	})
}

func TestIdleSemaphoreLeavesNothingBehind(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		const idle = 10 * time.Minute
		own, ctx := semaphore.NewExpirable(r.Client, name, semaphore.Total(2), semaphore.IdleAfter(idle)), r.Context()
		endsIn := func(d time.Duration) {
			r.Helper()
			time.Sleep(d - time.Second)
			require.NotEmpty(r, r.Server.Snapshot(r).Keys()) // TotalPermits reports Total even without keys
			require.Equal(r, 2, must(own.TotalPermits(ctx))(r))
			time.Sleep(2 * time.Second)
			require.Empty(r, r.Server.Snapshot(r).Keys())
		}
		hold := r.Take(own)
		time.Sleep(3 * idle)
		r.Release(hold)
		endsIn(idle)
		r.Release(r.Take(own, redlatch.WithLease(time.Hour)))
		endsIn(idle)
		r.Take(own, redlatch.WithLease(time.Hour)) // its holder crashes
		r.Release(r.Take(own))
		endsIn(time.Hour + idle)
		must(r.Take(own, redlatch.WithLease(time.Hour)).Detach(ctx, time.Minute))(r)
		endsIn(time.Minute + idle)
		require.NoError(r, own.SetPermits(ctx, 2))
		endsIn(idle)
		require.NoError(r, own.AddPermits(ctx, 0))
		endsIn(idle)

		r.Release(r.Take(own))
		takeAsJava(r, idOfJava, in(time.Hour))
		require.ErrorIs(r, second(own.Permits(2).TryLock(ctx)), redlatch.ErrNotAcquired)
		endsIn(time.Hour + idle)
		for _, ends := range []string{never, "-9223370000000000000"} {
			hold = r.Take(own)
			takeAsJava(r, idOfJava, ends)
			r.Release(hold)
			time.Sleep(2 * idle)
			require.Equal(r, semaphore.Never, must(own.RemainingTTL(ctx))(r))
			requireState(r, 1, 1)
			require.NoError(r, own.ReleaseIDs(ctx, hex.EncodeToString([]byte(idOfJava))))
			endsIn(idle)
		}
	})
}

func TestOptionOutOfRangeIsAnErrorOfEachCall(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		for _, option := range []semaphore.Option{
			semaphore.Total(0), semaphore.Total(-1), semaphore.Total(math.MaxInt32 + 1),
			semaphore.IdleAfter(0), semaphore.IdleAfter(semaphore.Never), semaphore.IdleAfter(math.MaxInt64),
		} {
			s := semaphore.NewExpirable(r.Client, name, option)
			for _, err := range []error{second(s.Lock(r.Context())), s.SetPermits(r.Context(), 1), second(s.Held(r.Context()))} {
				require.ErrorContains(r, err, "semaphore.")
			}
		}
		require.Empty(r, r.Server.Snapshot(r).Keys())
	})
}

func TestHeldListsThePermitsOfBothLanguages(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := expirable(r, 2000)
		require.Empty(r, must(other.Held(r.Context()))(r))
		hour, minute := r.Take(own, redlatch.WithLease(time.Hour)), r.Take(own, redlatch.WithLease(time.Minute))
		asText, overflowed := strings.Repeat("ab", 16), strings.Repeat("o", 16)
		takeAsJava(r, idOfJava, never)
		takeAsJava(r, asText, in(2*time.Hour))
		takeAsJava(r, overflowed, "-9223370000000000000")
		takeAsJava(r, strings.Repeat("x", 16), in(0))
		want := []semaphore.Permit{
			{ID: semaphore.IDs(minute)[0], RemainingLease: time.Minute},
			{ID: semaphore.IDs(hour)[0], RemainingLease: time.Hour},
			{ID: asText, RemainingLease: 2 * time.Hour},
			{ID: hex.EncodeToString([]byte(idOfJava)), RemainingLease: semaphore.Never},
			{ID: hex.EncodeToString([]byte(overflowed)), RemainingLease: semaphore.Never},
		}
		got := must(other.Held(r.Context()))(r)
		require.True(r, slices.EqualFunc(want, got, func(a, b semaphore.Permit) bool {
			return a.ID == b.ID && (a.RemainingLease-b.RemainingLease).Abs() < 10*ms
		}), "%v", got)
		r.Take(own.Permits(1000))
		require.Len(r, must(other.Held(r.Context()))(r), semaphore.MaxHeld)
		requireState(r, 995, 1005)
	})
}

func TestAcquisitionFreesExpiredPermitsAlsoBesideFreeOnes(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, _ := expirable(r, 100)
		for range 9 {
			r.Take(own.Permits(10), redlatch.WithLease(time.Second))
			time.Sleep(2 * time.Second)
		}
		require.EqualValues(r, 10, r.Server.Do(r, "ZCARD", permitsKey).Int())
		requireState(r, 100, 0)
	})
}

// Java adds a lease of Long.MAX_VALUE to its clock, and never frees the permit.
func TestPermitWhoseLeaseHasOverflowedInJavaStaysHeld(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, _ := expirable(r, 1)
		takeAsJava(r, idOfJava, "-9223370000000000000")
		scripts := countScripts(r, "permits_acquire")
		require.ErrorIs(r, second(own.Lock(r.Context(), redlatch.WithWait(time.Minute))), redlatch.ErrNotAcquired)
		require.Less(r, scripts(), 10)
		require.Equal(r, semaphore.Never, must(own.RemainingLease(r.Context(), hex.EncodeToString([]byte(idOfJava))))(r))
	})
}

func TestSemaphoreThatJavaHasReleasedBeyondAnIntWorks(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own, other := plain(r, math.MaxInt32)
		r.Server.Do(r, "INCR", name)
		require.NoError(r, own.TryAcquire(r.Context(), 2))
		require.NoError(r, own.Release(r.Context(), 2))
		require.NoError(r, other.Release(r.Context(), 1))
		require.Equal(r, "2147483649", r.Server.Do(r, "GET", name).Text())
		require.True(r, must(other.Delete(r.Context()))(r))
	})
}

func TestOneReleasePublishesFewMessages(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, fixture.Patient)
	own, _ := plain(r, 0)
	messages := r.Server.Record(t, channel)
	require.NoError(t, own.Release(t.Context(), 1000))
	require.Contains(t, []int{16, 32}, len(messages.Messages(t)), "of the release, and maybe of one reminder")
}
