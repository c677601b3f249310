package clients_test

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rwlock"
)

// A stall cuts off attempts, and each of them may have left a grant. These tests are about the
// calls that keep arriving behind such orphans.

func fairLock(c *redlatch.Client) redlatch.Locker { return fairlock.New(c, fixture.LockName) }
func readLock(c *redlatch.Client) redlatch.Locker { return rwlock.New(c, fixture.LockName).Read() }

// warmUp loads the scripts of l, and then gives Redis that round trip.
func (s *stage) warmUp(l redlatch.Locker, trip time.Duration) {
	require.NoError(s, redlatch.Run(s.Context(), l, noWork))
	s.server.Delay(trip)
}

func (s *stage) stall(from, length time.Duration) {
	s.at(from, s.server.Freeze)
	s.at(from+length, s.server.Thaw)
}

func TestOneStallHasNoLastingEffect(t *testing.T) {
	kinds := maps.Clone(queueingKinds)
	kinds["fair"] = fairLock
	kinds["read"] = readLock
	for kind, wanted := range size.Sampled(kinds, map[string]func(*redlatch.Client) redlatch.Locker{"fair": fairLock}) {
		obstacle := wanted
		if kind == "read" {
			obstacle = queueingKinds["write"]
		}
		for state, held := range map[string]func(*redlatch.Client) redlatch.Locker{"hot": nil, "held": obstacle} {
			for _, trip := range size.Sampled([]time.Duration{2 * msec, 70 * msec}, []time.Duration{70 * msec}) {
				t.Run(fmt.Sprint(kind, "/", state, "/", trip), func(t *testing.T) {
					calm := callsAfterStall(t, wanted, held, trip, 0)
					stalled := callsAfterStall(t, wanted, held, trip, 1500*msec)
					t.Logf("served: %.0f and %.0f %%; answered: %.0f and %.0f %%",
						percentWith(nil, calm), percentWith(nil, stalled), percentAnswered(calm), percentAnswered(stalled))
					// Far away, a multi-lock serves so few calls that chance changes its share by 2 %.
					assert.GreaterOrEqual(t, percentWith(nil, stalled), 0.9*percentWith(nil, calm)-4, "served")
					assert.GreaterOrEqual(t, percentAnswered(stalled), percentAnswered(calm)-10, "answered")
				})
			}
		}
	}
}

// percentAnswered is the share of the calls that have got the lock, or have learned of its owner.
func percentAnswered(calls []*arrival) float64 {
	return percentWith(nil, calls) + percentWith(redlatch.ErrNotAcquired, calls)
}

// callsAfterStall wants a lock more often than it can serve, and returns the calls that begin some
// seconds after a stall. Another client has the lock held all the time, unless that is nil.
func callsAfterStall(t *testing.T, wanted, held func(*redlatch.Client) redlatch.Locker, trip, stall time.Duration) []*arrival {
	calls := atRandom(arrival{at: msec, patience: patience{wait: time.Second}, work: 30 * msec}, 50, 12*time.Second)
	onStage(t, fmt.Sprint("stall of ", stall), func(s *stage) {
		s.warmUp(wanted(s.client), 0)
		if held != nil {
			redlatchtest.Hold(s, held(s.other))
		}
		s.server.Delay(trip)
		if stall > 0 {
			s.stall(time.Second, stall)
		}
		s.lock(wanted(s.client), calls...)
	})
	return calls[len(calls)/2:]
}

// The limit is about four round trips. Putting back nearly all waiters would leave no evidence.
func TestShortLimitsRecoverFromAStall(t *testing.T) {
	var judged []*arrival
	for _, rate := range []float64{44, 47, 50, 53} {
		onStage(t, fmt.Sprint(rate), func(s *stage) {
			lock := queueingKinds["write"](s.client)
			s.warmUp(lock, 70*msec)
			s.stall(2*time.Second, 800*msec)
			calls := atRandom(arrival{at: msec, patience: patience{wait: 300 * msec}, work: 20 * msec}, rate, 20*time.Second)
			s.lock(lock, calls...)
			judged = append(judged, calls[len(calls)/3:]...)
		})
	}
	t.Logf("%.0f %% report an outage", percentWith(redlatch.ErrUnavailable, judged))
	require.Less(t, percentWith(redlatch.ErrUnavailable, judged), 20.0)
}

// Nobody ever holds the lock, but calls that are cut off leave one grant after the other. Only a
// fair waiter may ignore the later grants. A few answers can be wrong anyway, because an attempt
// that is still in flight is no orphan yet.
func TestLaterOrphanIsNoOtherOwner(t *testing.T) {
	for _, kind := range size.Sampled([]string{"plain", "write"}, []string{"plain"}) {
		var waiters []*arrival
		for at := 300 * msec; len(waiters) < 20; at += 7100 * time.Microsecond {
			waiter := &arrival{at: at, patience: patience{wait: 500 * msec}}
			waiters = append(waiters, waiter)
			onStage(t, fmt.Sprint(kind, "/", at), func(s *stage) {
				lock := queueingKinds[kind](s.client)
				s.warmUp(lock, 90*msec)
				s.at(0, func() { s.lock(lock, waiter) })
				tries := steadily(7*msec, 1100*msec, patience{deadline: 60 * msec})
				s.play(tries, func(ctx context.Context, _ *arrival, _ ...redlatch.AcquireOption) error {
					return redlatch.Run(ctx, lock, noWork, redlatch.WithWait(0))
				})
				require.Zero(s, percentWith(nil, tries))
			})
		}
		t.Logf("%s: %.0f %% blame another owner", kind, percentWith(redlatch.ErrNotAcquired, waiters))
		require.LessOrEqual(t, percentWith(redlatch.ErrNotAcquired, waiters), 30.0, kind)
	}
}

// The stall makes one refusal slow. Redis is near, so the call has time for a further attempt.
func TestSlowRefusalBehindAnOrphanCostsNoFreeLock(t *testing.T) {
	for thaw := 470 * msec; thaw < 500*msec; thaw += msec {
		onStage(t, fmt.Sprint(thaw), func(s *stage) {
			lock := plainLock(s.client)
			s.warmUp(lock, 2*msec)
			s.server.Freeze()
			ctx, cancel := context.WithTimeout(s.Context(), 20*msec)
			defer cancel()
			require.Error(s, redlatch.Run(ctx, lock, noWork, redlatch.WithWait(0)))
			s.at(time.Since(s.began)+thaw, s.server.Thaw)
			require.NoError(s, redlatch.Run(s.Context(), lock, noWork, redlatch.WithWait(500*msec)))
		})
	}
}
