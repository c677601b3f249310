package clients_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/redlatchtest"
)

// Only the first waiter of a queue asks Redis. These tests are about what the others may conclude.

// The second waiter reaches the front 2 ms before its end, so its only attempt is cut off.
func TestBusyLockIsNoOutageForAWaiterWhoseAttemptIsCutOff(t *testing.T) {
	for kind, lock := range queueingKinds {
		onStage(t, kind, func(s *stage) {
			redlatchtest.Hold(s, lock(s.other))
			s.server.Delay(60 * msec)
			first := &arrival{patience: patience{wait: time.Second}}
			second := &arrival{at: 2 * msec, patience: first.patience}
			s.lock(lock(s.client), first, second)
			require.ErrorIs(s, first.err, redlatch.ErrNotAcquired)
			require.ErrorIs(s, second.err, redlatch.ErrNotAcquired)
		})
	}
}

func TestShortPauseOfRedisIsNoOutageForTheWaitersOfABusyLock(t *testing.T) {
	for way, p := range waysToGiveUp(time.Second) {
		onStage(t, way, func(s *stage) {
			redlatchtest.Hold(s, plainLock(s.other))
			s.server.Delay(msec)
			s.at(2*time.Second, s.server.Freeze)
			s.at(2100*msec, s.server.Thaw)
			calls := steadily(20*msec, 3*time.Second, p)
			require.Empty(s, s.lock(plainLock(s.client), calls...))
			for _, c := range calls {
				require.NotErrorIs(s, c.err, redlatch.ErrUnavailable, "the call at %v", c.at)
			}
		})
	}
}

// The holder's lease ends after Redis has become too slow for any caller. So a call that begins
// later has met no other owner.
func TestRefusalBeforeACallIsNoEvidenceForThatCall(t *testing.T) {
	const lease = 2 * time.Second
	for name, trouble := range map[string]struct {
		delay time.Duration // 0 is a freeze
		limit time.Duration
	}{
		"frozen, short limits": {0, 100 * msec},
		"frozen":               {0, 300 * msec},
		"frozen, long limits":  {0, 600 * msec},
		"slow":                 {200 * msec, 100 * msec},
		"slower":               {300 * msec, 100 * msec},
	} {
		onStage(t, name, func(s *stage) {
			redlatchtest.Hold(s, plainLock(s.other), redlatch.WithLease(lease))
			s.server.Delay(msec)
			if trouble.delay == 0 {
				s.at(lease-100*msec, s.server.Freeze)
				defer s.server.Thaw()
			} else {
				s.at(lease-50*msec, func() { s.server.Delay(trouble.delay) })
			}
			calls := steadily(20*msec, 2*lease, patience{wait: trouble.limit})
			s.lock(plainLock(s.client), calls...)
			require.ErrorIs(s, calls[0].err, redlatch.ErrNotAcquired)
			for _, c := range calls {
				if c.at > lease+trouble.delay {
					require.ErrorIs(s, c.err, redlatch.ErrUnavailable, "the call at %v", c.at)
				}
			}
		})
	}
}

// An attempt that is cut off leaves a grant behind, and Redis refuses the next waiter because of
// it. With these limits, that waiter's retry is cut off in turn.
func TestGrantOfAWaiterThatHasLeftIsNoOtherOwner(t *testing.T) {
	const trip, released, end = 90 * msec, 2 * time.Second, 8 * time.Second
	for _, limit := range []time.Duration{250 * msec, 300 * msec} {
		for _, interval := range size.SampleOf([]time.Duration{7 * msec, 10 * msec, 20 * msec}) {
			onStage(t, fmt.Sprint(limit, " every ", interval), func(s *stage) {
				s.holdUntil(plainLock(s.other), released)
				s.server.Delay(trip)
				calls := steadily(interval, end, patience{wait: limit})
				served := s.lock(plainLock(s.client), calls...)
				for _, c := range calls {
					hadHolder := slices.ContainsFunc(served, func(holder *arrival) bool { return (holder.got - c.at).Abs() < limit+2*trip })
					if c.at > released+2*trip && !hadHolder {
						require.NotErrorIs(s, c.err, redlatch.ErrNotAcquired, "the call at %v", c.at)
					}
				}
			})
		}
	}
}

// Each of these calls has met the other owner, but that is long ago when the call ends.
func TestLastingFreezeIsNoBusyLock(t *testing.T) {
	const frozen = 6 * time.Second
	for _, limit := range []time.Duration{500 * msec, 5 * time.Second} {
		onStage(t, fmt.Sprint(limit), func(s *stage) {
			redlatchtest.Hold(s, plainLock(s.other))
			s.server.Delay(msec)
			s.at(frozen, s.server.Freeze)
			defer s.server.Thaw()
			calls := steadily(20*msec, frozen+2*time.Second, patience{wait: limit})
			s.lock(plainLock(s.client), calls...)
			for _, c := range calls {
				if c.at+limit > frozen+1500*msec {
					require.ErrorIs(s, c.err, redlatch.ErrUnavailable, "the call at %v", c.at)
				}
			}
		})
	}
}

// The second waiter's only attempt has no reply for 2 s.
func TestDeadlineAfterASlowAttemptNamesTheOutage(t *testing.T) {
	onStage(t, "frozen", func(s *stage) {
		redlatchtest.Hold(s, plainLock(s.other))
		s.server.Delay(msec)
		s.at(100*msec, s.server.Freeze)
		defer s.server.Thaw()
		second := &arrival{at: msec / 2, patience: patience{deadline: 2200 * msec}}
		s.lock(plainLock(s.client), &arrival{patience: patience{wait: 200 * msec}}, second)
		require.ErrorIs(s, second.err, context.DeadlineExceeded)
		require.ErrorIs(s, second.err, redlatch.ErrUnavailable)
		require.NotContains(s, second.err.Error(), "another owner")
	})
}
