package semaphore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/semaphore"
)

// The new counter lacks the permits that are out. If their set ended by its old TTL, they would
// never come back, and nobody would set the total again.
func TestCounterThatIsSetAnewGetsThePermitsOfACrashedHolderBack(t *testing.T) {
	t.Parallel()
	for how, set := range map[string]func(*fixture.Fixture, *semaphore.Expirable){
		"Total": func(r *fixture.Fixture, s *semaphore.Expirable) { r.IsHeld(s) },
		"AddPermits": func(r *fixture.Fixture, s *semaphore.Expirable) {
			require.NoError(r, s.AddPermits(r.Context(), 0))
		},
		"TrySetPermits": func(r *fixture.Fixture, s *semaphore.Expirable) {
			require.True(r, must(s.TrySetPermits(r.Context(), 1))(r))
		},
	} {
		t.Run(how, func(t *testing.T) {
			virtual(t, func(r *fixture.Fixture) {
				own, _ := expirable(r, 1)
				must(own.Expire(r.Context(), time.Minute))(r)
				r.Take(own, redlatch.WithLease(time.Minute))
				r.Server.Do(r, "DEL", name) // as an eviction does
				set(r, semaphore.NewExpirable(r.Other, name, semaphore.Total(1)))
				time.Sleep(2 * time.Minute)
				requireState(r, 1, 0)
			})
		})
	}
}

// Else the sum would be the total, and each attempt would keep a semaphore that lets nobody in.
func TestAddPermitsToASemaphoreThatHasEndedAddsToItsTotal(t *testing.T) {
	virtual(t, func(r *fixture.Fixture) {
		own := semaphore.NewExpirable(r.Client, name, semaphore.Total(3), semaphore.IdleAfter(time.Minute))
		for _, added := range []int{-1, 1} {
			require.NoError(r, own.AddPermits(r.Context(), added))
			requireState(r, 3+added, 0)
			time.Sleep(2 * time.Minute)
		}
	})
}
