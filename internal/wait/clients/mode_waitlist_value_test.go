package clients_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
)

func seats(c *redlatch.Client, values ...string) redlatch.Locker {
	return grouped.New(c, fixture.LockName, values...)
}

// book plays calls that each want the shared values and one of their own, and returns those that
// have finished their work, in that order.
func (s *stage) book(calls []*arrival, shared ...string) []*arrival {
	s.play(calls, func(ctx context.Context, c *arrival, opts ...redlatch.AcquireOption) error {
		return redlatch.Run(ctx, seats(s.client, append([]string{fmt.Sprintf("%p", c)}, shared...)...), func(ctx context.Context) error {
			err := workFor(ctx, c.work)
			if err == nil {
				c.got = time.Since(s.began)
			}
			return err
		}, opts...)
	})
	return inOrderOfService(calls)
}

func TestGroupedWaitersThatShareAValueSendFewScriptsEach(t *testing.T) {
	waiters := size.Sampled(200, 40)
	for name, values := range map[string]func(i int) []string{
		"one value":          func(i int) []string { return []string{"a", strconv.Itoa(i)} },
		"each set in 2 pods": func(i int) []string { return []string{"a", strconv.Itoa(i / 2)} },
		"two values":         func(i int) []string { return []string{"a", "b", strconv.Itoa(i)} },
		"either or both":     func(i int) []string { return append([][]string{{"a"}, {"b"}, {"a", "b"}}[i%3], strconv.Itoa(i)) },
	} {
		t.Run(name, func(t *testing.T) {
			fixture.Virtual(t, func(t *testing.T) {
				server := redistest.Start(t)
				var pods []*redlatch.Client
				for range 4 {
					pods = append(pods, fixture.Open(t, server.URL()))
				}
				hold := fixture.Take(t, seats(pods[0], "a", "b", "c"))
				var calls sync.WaitGroup
				for i := range waiters {
					calls.Go(func() {
						work := func(ctx context.Context) error { return workFor(ctx, time.Duration(1+i%7)*msec) }
						assert.NoError(t, redlatch.Run(t.Context(), seats(pods[i%len(pods)], values(i)...), work))
					})
				}
				time.Sleep(time.Second)
				fixture.Release(t, hold)
				began := time.Now()
				calls.Wait()
				stats := server.CommandStats(t)
				scripts := stats["evalsha"] + stats["eval"]
				t.Logf("%d scripts in %v", scripts, time.Since(began))
				require.LessOrEqual(t, scripts, int64(20*waiters))
				require.Less(t, time.Since(began), time.Duration(waiters)*50*msec, "nobody waits for a poll")
			})
		})
	}
}

func TestFollowerGetsItsValuesWhateverBecomesOfItsScout(t *testing.T) {
	for name, c := range map[string]struct {
		scout patience
		other func(s *stage) // what else happens to "b", which only the scout wants
	}{
		"the scout is served": {patience{}, func(*stage) {}},
		"the scout gives up":  {patience{cancel: 500 * msec}, func(*stage) {}},
		"the scout meets another busy value": {patience{wait: 3 * time.Second}, func(s *stage) {
			s.at(500*msec, func() { redlatchtest.Hold(s, seats(s.other, "b")) })
		}},
		"the scout is second for its set, which stays busy": {patience{wait: 3 * time.Second}, func(s *stage) {
			first := seats(s.server.Client(), "a", "b")
			s.at(0, func() { _ = redlatch.Run(s.Context(), first, noWork, redlatch.WithWait(3*time.Second)) })
			s.at(500*msec, func() { redlatchtest.Hold(s, seats(s.other, "b")) })
		}},
	} {
		onStage(t, name, func(s *stage) {
			s.holdUntil(seats(s.other, "a"), time.Second)
			c.other(s)
			s.at(0, func() { s.lock(seats(s.client, "a", "b"), &arrival{at: 100 * msec, patience: c.scout}) })
			follower := &arrival{at: 200 * msec}
			s.lock(seats(s.client, "a", "c"), follower)
			require.InDelta(s, time.Second, follower.got, float64(200*msec))
		})
	}
}

// No message tells of a value that Redis has lost. The follower's own poll would come after 10 s.
func TestSuccessorOfAScoutTriesAtOnce(t *testing.T) {
	onStage(t, "lost", func(s *stage) {
		redlatchtest.Hold(s, seats(s.other, "a"), redlatch.WithLease(time.Minute))
		s.at(600*msec, func() { s.server.Lose(fixture.LockName) })
		scout := &arrival{at: 100 * msec, patience: patience{cancel: 600 * msec}}
		s.at(0, func() { s.lock(seats(s.client, "a", "b"), scout) })
		follower := &arrival{at: 500 * msec}
		s.lock(seats(s.client, "a", "c"), follower)
		require.InDelta(s, 700*msec, follower.got, float64(10*msec))
	})
}

func TestFollowerIsServedWhileTheRequestsOfItsScoutFail(t *testing.T) {
	const fieldOfB = "Q5CdP+xmkHdTGWYr64Lw6A"
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoFallbackPoll)
		hold := fixture.Take(t, seats(r.Client, "a"))
		ctx, cancel := context.WithCancel(t.Context())
		var calls sync.WaitGroup
		defer calls.Wait()
		defer cancel()
		calls.Go(func() { _ = redlatch.Run(ctx, seats(r.Client, "a", "b"), noWork) })
		time.Sleep(100 * msec)
		var failed atomic.Bool
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			if slices.ContainsFunc(cmd, func(word string) bool { return strings.Contains(word, fieldOfB) }) {
				failed.Store(true)
				return redistest.AnswerError("BUSY Redis is busy running a script")
			}
			return redistest.Pass()
		})
		time.AfterFunc(time.Second, func() { assert.NoError(t, hold.Unlock(ctx)) })
		began := time.Now()
		require.NoError(t, redlatch.Run(ctx, seats(r.Client, "a", "c"), noWork, redlatch.WithWait(10*time.Second)))
		require.InDelta(t, time.Second, time.Since(began), float64(5*msec), "nobody waits for the scout's retries")
		require.True(t, failed.Load())
	})
}

func TestFollowersGetTheValueOfAHolderThatHasCrashed(t *testing.T) {
	onStage(t, "lease", func(s *stage) {
		redlatchtest.Hold(s, seats(s.other, "a"), redlatch.WithLease(time.Second))
		calls := steadily(10*msec, 100*msec, patience{})
		served := s.book(calls, "a")
		require.Len(s, served, len(calls))
		require.Less(s, served[len(served)-1].got, 1500*msec)
	})
}

// With the polls of the scout alone, each call would take half a second.
func TestFollowersWithoutChannelsPollForThemselves(t *testing.T) {
	const waiters = 40
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoFallbackPoll)
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			if subscribes(cmd) {
				return redistest.AnswerError("NOPERM this user has no permissions to access one of the channels")
			}
			return redistest.Pass()
		})
		began := time.Now()
		var calls sync.WaitGroup
		for i := range waiters {
			calls.Go(func() {
				work := func(ctx context.Context) error { return workFor(ctx, 5*msec) }
				assert.NoError(t, redlatch.Run(t.Context(), seats(r.Client, "a", strconv.Itoa(i)), work))
			})
		}
		calls.Wait()
		require.Less(t, time.Since(began), waiters*200*msec)
	})
}

// The waiter needs two values, each of which a stream of other calls of its client keeps wanted.
func TestWaiterForTwoHotValuesIsServed(t *testing.T) {
	onStage(t, "streams", func(s *stage) {
		const end = 6 * time.Second
		s.server.Delay(msec)
		s.holdUntil(seats(s.other, "a", "b"), 200*msec)
		for value, rate := range map[string]float64{"a": 60, "b": 61} {
			s.at(0, func() { s.book(atRandom(arrival{work: 10 * msec}, rate, end), value) })
		}
		both := &arrival{at: 100 * msec, patience: patience{wait: end / 2}}
		s.lock(seats(s.client, "a", "b"), both)
		require.NoError(s, both.err)
	})
}

func TestSharedValueIsUsedWhileItsWaitersKeepGivingUp(t *testing.T) {
	const released, end = 2 * time.Second, 6 * time.Second
	for _, trip := range []time.Duration{msec, farAway} {
		for way, p := range size.Sample(waysToGiveUp(time.Second)) {
			onStage(t, fmt.Sprint(trip, "/", way), func(s *stage) {
				s.holdUntil(seats(s.other, "a"), released)
				s.server.Delay(trip)
				served := s.book(atRandom(arrival{patience: p, work: 100 * msec}, 25, end), "a")
				s.Log(len(served), "served, longest gap", longestGap(served, released, end))
				require.Less(s, longestGap(served, released, end), takenWithin)
			})
		}
	}
}

func TestFollowersReportTheOutageThatTheirScoutMeets(t *testing.T) {
	for name, begin := range map[string]func(*redlatchtest.Server){
		"frozen": (*redlatchtest.Server).Freeze, "down": (*redlatchtest.Server).Down,
	} {
		onStage(t, name, func(s *stage) {
			s.Cleanup(func() { s.server.Thaw(); time.Sleep(time.Minute) })
			redlatchtest.Hold(s, seats(s.other, "a"), redlatch.WithLease(time.Second))
			s.at(500*msec, func() { begin(s.server) })
			calls := steadily(10*msec, 100*msec, patience{wait: 2500 * msec})
			s.book(slices.Concat([]*arrival{{patience: patience{wait: 5 * time.Second}}}, calls), "a")
			for _, c := range calls {
				require.ErrorIs(s, c.err, redlatch.ErrUnavailable)
			}
		})
	}
}
