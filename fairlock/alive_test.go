package fairlock_test

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func renewedFor(t *testing.T, s *redistest.Server, field string) time.Duration {
	t.Helper()
	end, err := strconv.ParseFloat(s.Do(t, "ZSCORE", alive, field).Text(), 64)
	require.NoError(t, err)
	return time.UnixMilli(int64(end)).Sub(clock(t, s))
}

func TestWaiterRenewsItsDeadlineWithItsUsualPolls(t *testing.T) {
	t.Parallel()
	for poll, life := range map[time.Duration]time.Duration{time.Second: 30 * time.Second, 10 * time.Second: 30 * time.Second, time.Minute: 3 * time.Minute} {
		t.Run(poll.String(), func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				s := redistest.Start(t)
				relay := redistest.NewRelay(t, s)
				hold := fixture.Take(t, fairlock.New(fixture.Open(t, s.URL()), name), redlatch.WithLease(time.Hour))
				waiter := enqueue(t, s, 1, fairlock.New(fixture.Open(t, relay.URL(), func(c *config.Config) { c.FallbackPoll = poll }), name))
				time.Sleep(poll / 2)
				var attempts atomic.Int64
				isAttempt := fixture.RunsScript("fair_acquire")
				relay.OnRequest(func(cmd []string) redistest.Action {
					if isAttempt(cmd) {
						attempts.Add(1)
					}
					return redistest.Pass()
				})
				for range 8 {
					time.Sleep(poll)
					left := renewedFor(t, s, queued(t, s)[0])
					require.LessOrEqual(t, left, life)
					require.Greater(t, left, life-poll*13/10)
				}
				require.LessOrEqual(t, attempts.Load(), int64(11), "each poll takes 0.8 to 1.2 times FallbackPoll")
				fixture.Release(t, hold)
				fixture.Release(t, waiter.Succeeds())
				fixture.RequireNothingLeft(t, s)
			})
		})
	}
}

// The other calls on a busy lock have short wait limits too, and fail while the lock is blocked.
func TestFrozenWaiterBlocksNoLongerThanItWouldHaveWaited(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		relay := redistest.NewRelay(t, s)
		lock := fairlock.New(fixture.Open(t, s.URL()), name)
		hold := fixture.Take(t, lock)
		enqueue(t, s, 1, fairlock.New(fixture.Open(t, relay.URL()), name), redlatch.WithWait(3*time.Second))
		fixture.Until(t, func() bool { return len(s.Channels(t)) > 0 })
		relay.OnRequest(func([]string) redistest.Action { return redistest.SwallowRequest() })
		fixture.Release(t, hold)
		frozen := time.Now()
		fixture.Release(t, fixture.Take(t, lock, redlatch.WithWait(time.Minute)))
		require.InDelta(t, 4, time.Since(frozen).Seconds(), 0.5)
		relay.OnRequest(func([]string) redistest.Action { return redistest.Pass() })
	})
}

// Grants in Redisson 4.9.0 can move a queue deadline into the past, while the renewed one holds.
func TestCrashedWaiterIsRemovedEarlyAfterItsQueueDeadline(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s, client := fixture.StartServer(t)
		crashed := clock(t, s)
		plant(t, s, strangers[0], crashed.Add(-270*time.Second))
		s.Do(t, "ZADD", alive, strconv.FormatInt(crashed.Add(30*time.Second).UnixMilli(), 10), strangers[0])
		fixture.Release(t, fixture.Take(t, fairlock.New(client, name), redlatch.WithWait(time.Minute)))
		require.InDelta(t, 13, clock(t, s).Sub(crashed).Seconds(), 1.5)
		fixture.AwaitNothingLeft(t, s)
	})
}

// All renewed deadlines pass during the outage, so the first request after it drops live waiters.
func TestWaitersAreServedSoonAfterAnOutageOfAMinute(t *testing.T) {
	t.Parallel()
	for outage, lease := range map[string]time.Duration{"the lock ends in it": 30 * time.Second, "the lock outlasts it": 65 * time.Second} {
		t.Run(outage, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				s := redistest.Start(t)
				relay := redistest.NewRelay(t, s)
				fixture.Take(t, fairlock.New(fixture.Open(t, s.URL()), name), redlatch.WithLease(lease))
				served := make(chan error, 6)
				for i := range cap(served) {
					lock := fairlock.New(fixture.Open(t, relay.URL(), func(c *config.Config) { c.RetryAttempts = 1000 }), name)
					go func() {
						hold, err := lock.Lock(t.Context(), redlatch.WithWait(2*time.Minute))
						if err == nil {
							err = hold.Unlock(t.Context())
						}
						served <- err
					}()
					fixture.Until(t, func() bool { return len(queued(t, s)) == i+1 })
				}
				relay.Down()
				time.Sleep(time.Minute)
				relay.Up(t)
				back := time.Now()
				for range cap(served) {
					require.NoError(t, <-served)
				}
				require.Less(t, time.Since(back), 8*time.Second, "a waiter has slept until its poll")
				fixture.AwaitNothingLeft(t, s)
			})
		})
	}
}

func TestRightToTheAliveKeyIsNoticedWithoutARestart(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		relay := redistest.NewRelay(t, s)
		var granted atomic.Bool
		var refusals, probes atomic.Int64
		relay.OnRequest(func(cmd []string) redistest.Action {
			if cmd[0] == "ZREM" {
				probes.Add(1)
			}
			if granted.Load() || !slices.Contains(cmd, alive) {
				return redistest.Pass()
			}
			refusals.Add(1)
			return redistest.AnswerError("NOPERM No permissions to access a key")
		})
		logs := &fixture.LogBuffer{}
		lock := fairlock.New(fixture.Client(t, config.Config{Servers: config.Single(relay.URL())}, nil, logs.Option()), name)
		for range 20 {
			fixture.Release(t, fixture.Take(t, lock))
		}
		require.EqualValues(t, 1, refusals.Load())

		hold := fixture.Take(t, fairlock.New(fixture.Open(t, s.URL()), name))
		waiter := enqueue(t, s, 1, lock)
		time.Sleep(100 * time.Second)
		require.EqualValues(t, 3, refusals.Load())
		require.Zero(t, s.Do(t, "EXISTS", alive).Int())
		require.Equal(t, 1, strings.Count(logs.String(), "~redisson_lock_alive:*"), logs.String())

		granted.Store(true)
		time.Sleep(time.Minute)
		require.Positive(t, renewedFor(t, s, queued(t, s)[0]))
		require.Equal(t, 1, strings.Count(logs.String(), "now allows all keys"), logs.String())
		time.Sleep(100 * time.Second)
		require.EqualValues(t, 3, probes.Load(), "a client with all rights sends no probe")
		fixture.Release(t, hold)
		fixture.Release(t, waiter.Succeeds())
		fixture.RequireNothingLeft(t, s)
	})
}

// The server refuses a whole script for one denied key. The right is taken away before each call,
// from a client that does not know of that yet.
func TestEachCallWorksWhenTheACLDeniesTheAliveKey(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	const others = "resetkeys ~order:* ~redisson_lock_queue:* ~redisson_lock_timeout:* ~redisson_unlock_latch:* ~redisson_lock__channel:*"
	users := 0
	newUser := func() (lock *fairlock.Lock, deny func()) {
		users++
		user := "user" + strconv.Itoa(users)
		s.Do(t, "ACL", "SETUSER", user, "on", ">password", "+@all", "&*", "~*")
		client := fixture.Open(t, s.URL(), func(c *config.Config) { c.Username, c.Password = user, "password" })
		return fairlock.New(client, name), func() { s.Do(t, append([]string{"ACL", "SETUSER", user}, strings.Fields(others)...)...) }
	}

	lock, deny := newUser()
	deny()
	hold := fixture.Take(t, lock, redlatch.WithNote("export"))

	lock, deny = newUser()
	leaving := enqueue(t, s, 1, lock)
	deny()
	leaving.GiveUp(fixture.ErrCallerLeft)
	require.ErrorIs(t, leaving.Fails(), fixture.ErrCallerLeft)
	fixture.Until(t, func() bool { return len(queued(t, s)) == 0 })

	lock, deny = newUser()
	waiter := enqueue(t, s, 1, lock)
	fixture.Release(t, hold)
	hold = waiter.Succeeds()
	deny()
	fixture.Release(t, hold)

	lock, deny = newUser()
	deny()
	s.Do(t, "HSET", name, strangers[0], "1")
	freed, err := lock.ForceUnlock(t.Context())
	require.NoError(t, err)
	require.True(t, freed)
	fixture.AwaitNothingLeft(t, s)
}
