package clients_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// While a lock is busy, steady calls with a limit form a queue whose first waiter is always about
// to leave. These tests are about what follows.

const (
	// A reply from far away comes after its call has returned. A reply from the next region is still
	// awaited, but its grant is too late for a caller whose context has ended.
	farAway, nextRegion = 120 * msec, 35 * msec
	// takenWithin is the longest time for which a lock may stay free under steady calls.
	takenWithin = 2 * time.Second
)

func plainLock(c *redlatch.Client) redlatch.Locker { return rlock.New(c, fixture.LockName) }

// queueingKinds are the kinds whose waiters share a queue.
var queueingKinds = map[string]func(*redlatch.Client) redlatch.Locker{
	"plain":   plainLock,
	"fenced":  func(c *redlatch.Client) redlatch.Locker { return fencedlock.New(c, fixture.LockName) },
	"write":   func(c *redlatch.Client) redlatch.Locker { return rwlock.New(c, fixture.LockName).Write() },
	"spin":    func(c *redlatch.Client) redlatch.Locker { return rlock.New(c, fixture.LockName, rlock.Spin(nil)) },
	"grouped": func(c *redlatch.Client) redlatch.Locker { return grouped.New(c, fixture.LockName, "a", "b") },
	"multi":   func(c *redlatch.Client) redlatch.Locker { return multilock.New(plainLock(c), rlock.New(c, "stock")) },
	"permit": func(c *redlatch.Client) redlatch.Locker {
		return semaphore.NewExpirable(c, fixture.LockName, semaphore.Total(1))
	},
}

func TestFreeLockIsTakenHoweverManyCallsWait(t *testing.T) {
	const released, end = 2 * time.Second, 6 * time.Second
	for kind, lock := range size.Sample(queueingKinds) {
		for way, p := range size.Sample(waysToGiveUp(time.Second)) {
			onStage(t, kind+"/"+way, func(s *stage) {
				s.holdUntil(lock(s.other), released)
				s.server.Delay(farAway)
				served := s.lock(lock(s.client), steadily(20*msec, end, p)...)
				require.Less(s, longestGap(served, released, end), takenWithin)
			})
		}
	}
}

// Hand-offs let a plain lock serve all these calls, once a waiter has got the lock.
func TestLockServesAllCallsAgainAfterEachBusySpell(t *testing.T) {
	const period, spell = 8 * time.Second, 2 * time.Second
	end := size.Sampled(3*period, 2*period)
	for _, trip := range size.Sampled([]time.Duration{nextRegion, farAway}, []time.Duration{farAway}) {
		for way, p := range size.Sample(waysToGiveUp(time.Second)) {
			onStage(t, fmt.Sprint(trip, "/", way), func(s *stage) {
				s.server.Delay(trip)
				for at := time.Duration(0); at < end; at += period {
					s.at(at, func() {
						assert.NoError(s, redlatch.Run(s.Context(), plainLock(s.other), func(context.Context) error {
							time.Sleep(spell)
							return nil
						}))
					})
				}
				calls := steadily(7*msec, end, p)
				s.lock(plainLock(s.client), calls...)
				for _, c := range calls {
					if since := c.at % period; since > spell+takenWithin+time.Second && since < period-time.Second {
						require.NoError(s, c.err, "the call at %v", c.at)
					}
				}
			})
		}
	}
}

func TestPermitsOfEachSizeAreTakenHoweverManyCallsWait(t *testing.T) {
	const total, released, end = 4, 2 * time.Second, 8 * time.Second
	for way, p := range size.Sample(waysToGiveUp(time.Second)) {
		onStage(t, way, func(s *stage) {
			s.holdUntil(semaphore.NewExpirable(s.other, "pool", semaphore.Total(total)).Permits(total), released)
			s.server.Delay(farAway)
			pool := semaphore.NewExpirable(s.client, "pool")
			small, large := steadily(20*msec, end, p), steadily(21*msec, end, p)
			var inUse atomic.Int64
			s.play(slices.Concat(small, large), func(ctx context.Context, c *arrival, opts ...redlatch.AcquireOption) error {
				size := 1
				if slices.Contains(large, c) {
					size = total - 1
				}
				return redlatch.Run(ctx, pool.Permits(size), func(context.Context) error {
					c.got = time.Since(s.began)
					assert.LessOrEqual(s, inUse.Add(int64(size)), int64(total))
					time.Sleep(c.work)
					inUse.Add(-int64(size))
					return nil
				}, opts...)
			})
			require.Less(s, longestGap(inOrderOfService(small), released, end), takenWithin, "single permits")
			require.Less(s, longestGap(inOrderOfService(large), released, end), takenWithin, "several permits")
		})
	}
}

func TestOpenLatchIsSeenHoweverManyCallsWait(t *testing.T) {
	const opens, stay = 3 * time.Second, time.Second
	for way, p := range map[string]patience{"deadline": {deadline: stay}, "cancellation": {cancel: stay}} {
		onStage(t, way, func(s *stage) {
			latch := countdown.New(s.other, "ready")
			_, err := latch.TrySetCount(s.Context(), 1)
			require.NoError(s, err)
			s.server.Delay(farAway)
			s.at(opens, func() { assert.NoError(s, latch.CountDown(s.Context())) })
			calls := steadily(20*msec, opens+stay, p)
			s.play(calls, func(ctx context.Context, _ *arrival, _ ...redlatch.AcquireOption) error {
				return countdown.New(s.client, "ready").Wait(ctx)
			})
			for _, c := range calls {
				if leaves := c.at + stay; leaves < opens {
					require.Error(s, c.err, "the call at %v", c.at)
				} else if leaves > opens+6*farAway {
					require.NoError(s, c.err, "the call at %v", c.at)
				}
			}
		})
	}
}

// Redis orders the waiters of a fair lock, and no miss changes that order.
func TestFairLockKeepsItsOrderUnderCallsThatGiveUp(t *testing.T) {
	for way, p := range waysToGiveUp(time.Second) {
		onStage(t, way, func(s *stage) {
			s.holdUntil(fairlock.New(s.other, fixture.LockName), 2*time.Second)
			s.server.Delay(farAway)
			calls := steadily(50*msec, 3*time.Second, p)
			for i := 20; i < len(calls); i += 10 {
				calls[i].patience = patience{wait: time.Minute}
			}
			served := s.lock(fairlock.New(s.client, fixture.LockName), calls...)
			require.GreaterOrEqual(s, len(served), 4, "the patient calls")
			require.True(s, slices.IsSortedFunc(served, func(a, b *arrival) int { return cmp.Compare(a.at, b.at) }))
		})
	}
}

// The holder's calls join the queue too. They must neither wait there nor be failed by its misses.
func TestHolderReentersAndDowngradesAmongCallsThatGiveUp(t *testing.T) {
	for way, p := range waysToGiveUp(time.Second) {
		onStage(t, way, func(s *stage) {
			lock := rwlock.New(s.client, fixture.LockName)
			write := redlatchtest.Hold(s, lock.Write())
			require.NoError(s, redlatchtest.Hold(s, rwlock.New(s.client, "warm-up").Read()).Unlock(s.Context()))
			s.server.Delay(farAway)
			const end = 8 * time.Second
			crowd := make(chan []*arrival, 1)
			s.at(0, func() { crowd <- s.lock(lock.Write(), steadily(20*msec, end, p)...) })
			time.Sleep(time.Second)
			for range 5 {
				require.NoError(s, redlatch.Run(write.Context(), lock.Write(), noWork, redlatch.WithWait(3*farAway)))
			}
			read, err := lock.Read().Lock(context.WithoutCancel(write.Context()), redlatch.WithWait(3*farAway))
			require.NoError(s, err)
			require.NoError(s, write.Unlock(s.Context()))
			time.Sleep(time.Second)
			freed := time.Since(s.began)
			require.NoError(s, read.Unlock(s.Context()))
			served := <-crowd
			require.Less(s, longestGap(served, freed, end), takenWithin)
			require.Greater(s, served[0].got, freed)
		})
	}
}

func noWork(context.Context) error { return nil }

// The others are cancelled after a second, so the queue expects the same of each younger waiter.
func TestPatientWaiterIsNotPutBackForEver(t *testing.T) {
	onStage(t, "far away", func(s *stage) {
		const released = 3 * time.Second
		s.holdUntil(plainLock(s.other), released)
		s.server.Delay(farAway)
		patient := &arrival{at: 1510 * msec, patience: patience{cancel: 5 * time.Second}, work: msec}
		crowd := steadily(20*msec, 8*time.Second, patience{cancel: time.Second})
		for _, c := range crowd {
			c.work = 100 * msec
		}
		served := s.lock(plainLock(s.client), append(crowd, patient)...)
		require.NoError(s, patient.err)
		require.Same(s, patient, served[0])
	})
}

func TestWaitersKeepTheirOrderWithoutTwoMisses(t *testing.T) {
	const trip = 60 * msec
	// Each waiter that is named "missed" reaches the front 2 ms before it is cancelled.
	for name, early := range map[string][]*arrival{
		"one miss": {
			{at: msec, patience: patience{wait: 400 * msec}},
			{name: "missed", at: 350 * msec, patience: patience{cancel: 53 * msec}},
		},
		"two misses, more than a second apart": {
			{at: msec, patience: patience{wait: 400 * msec}},
			{name: "missed", at: 2 * msec, patience: patience{cancel: 401 * msec}},
			{at: 3 * msec, patience: patience{wait: 1600 * msec}},
			{name: "missed", at: 4 * msec, patience: patience{cancel: 1601 * msec}},
		},
	} {
		onStage(t, name, func(s *stage) {
			s.holdUntil(plainLock(s.other), 5*time.Second)
			s.server.Delay(trip)
			served := s.lock(plainLock(s.client), append(early,
				&arrival{name: "a", at: 360 * msec, patience: patience{wait: time.Minute}, work: time.Second},
				&arrival{name: "b", at: 420 * msec, work: time.Second},
				&arrival{name: "c", at: 1500 * msec, patience: patience{wait: time.Minute}, work: time.Second},
				&arrival{name: "d", at: 4 * time.Second, work: time.Second})...)
			require.Equal(s, []string{"a", "b", "c", "d"}, namesOf(served))
		})
	}
}

// The lock is wanted too often, so some grants come too late for their callers. That is no miss.
func TestWaitersNearRedisKeepTheirOrder(t *testing.T) {
	onStage(t, "cancellation", func(s *stage) {
		lock := queueingKinds["write"]
		s.holdUntil(lock(s.other), 2*time.Second)
		s.server.Delay(4 * msec)
		calls := steadily(7*msec, 4*time.Second, patience{cancel: time.Second})
		for _, c := range calls {
			c.work = 10 * msec
		}
		// ShedNever leaves misses on, and keeps the hang-ups from changing the order.
		served := s.lock(lock(s.server.Open(config.Config{LoadShedding: config.ShedNever})), calls...)
		require.Greater(s, len(served), 50)
		for _, c := range served {
			require.Greater(s, c.got-c.at, 900*msec, "the call at %v has passed older calls", c.at)
		}
	})
}

// No waiter may step back because it guesses that its time is too short.
func TestWaiterWithLittleTimeKeepsItsPlace(t *testing.T) {
	const trip = 60 * msec
	warmUp := func(s *stage) {
		require.NoError(s, redlatch.Run(s.Context(), rlock.New(s.other, "warm-up"), noWork))
		s.server.Delay(trip)
	}
	for _, left := range []time.Duration{30 * msec, 100 * msec} { // the reply comes in the grace, or in time
		onStage(t, fmt.Sprint("the lock is free with ", left, " left"), func(s *stage) {
			s.holdUntil(plainLock(s.other), 970*msec)
			warmUp(s)
			served := s.lock(plainLock(s.client),
				&arrival{name: "a", patience: patience{wait: time.Second}},
				&arrival{name: "b", at: left, patience: patience{wait: time.Second}, work: msec},
				&arrival{name: "c", at: 500 * msec})
			require.Equal(s, []string{"b", "c"}, namesOf(served))
		})
	}
	onStage(t, "a hand-off needs no reply", func(s *stage) {
		warmUp(s)
		served := s.lock(plainLock(s.client),
			&arrival{name: "holder", work: 490 * msec},
			&arrival{name: "a", at: 80 * msec, work: 5 * msec},
			&arrival{name: "b", at: 100 * msec, patience: patience{deadline: 620 * msec}, work: msec},
			&arrival{name: "c", at: 200 * msec})
		require.Equal(s, []string{"holder", "a", "b", "c"}, namesOf(served))
	})
	onStage(t, "a freeze is no round trip", func(s *stage) {
		s.server.Delay(msec)
		s.server.Freeze()
		s.at(2100*msec, s.server.Thaw)
		served := s.lock(plainLock(s.client),
			&arrival{name: "a", patience: patience{wait: 10 * msec}},
			&arrival{name: "b", at: msec, patience: patience{wait: 2 * time.Second}},
			&arrival{name: "c", at: 1900 * msec, patience: patience{wait: 3 * time.Second}, work: msec},
			&arrival{name: "d", at: 1950 * msec})
		require.Equal(s, []string{"c", "d"}, namesOf(served))
	})
}
