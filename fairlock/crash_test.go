package fairlock_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// services are three services with default settings that share a fair lock. One of them can crash.
type services struct {
	*testing.T
	server               *redistest.Server
	relay                *redistest.Relay // the doomed service's way to the server
	holder, live, doomed *fairlock.Lock
	waiters              sync.WaitGroup
}

func withServices(t *testing.T, title string, test func(s *services)) {
	t.Run(title, func(t *testing.T) {
		t.Parallel()
		fixture.Virtual(t, func(t *testing.T) {
			s := &services{T: t, server: redistest.Start(t)}
			s.relay = redistest.NewRelay(t, s.server)
			s.holder, s.live, s.doomed = s.open(s.server.URL()), s.open(s.server.URL()), s.open(s.relay.URL())
			test(s)
		})
	})
}

func (s *services) open(url string) *fairlock.Lock {
	client, err := redlatch.Open(s.Context(), config.Config{Servers: config.Single(url)})
	require.NoError(s, err)
	s.Cleanup(func() { _ = client.Close() })
	return fairlock.New(client, name)
}

// queue starts a call that runs work under the lock, and returns once that call waits.
func (s *services) queue(l *fairlock.Lock, work func()) {
	s.waiters.Go(func() {
		_ = redlatch.Run(s.Context(), l, func(context.Context) error { work(); return nil })
	})
	time.Sleep(time.Millisecond)
}

func (s *services) queueIdle(l *fairlock.Lock, calls int) {
	for range calls {
		s.queue(l, func() {})
	}
}

// queueOlderJava adds a waiter as Redisson 4.8.0 does. It listens, but has no renewed deadline.
func (s *services) queueOlderJava() (owner string) {
	owner = strangers[0]
	last, err := strconv.ParseFloat(s.server.Do(s, "ZRANGE", timeouts, "-1", "-1", "WITHSCORES").Texts()[1], 64)
	require.NoError(s, err)
	plant(s.T, s.server, owner, time.UnixMilli(int64(last)).Add(5*time.Minute))
	client := s.server.Client(s)
	go func() {
		_ = client.Receive(s.Context(), client.B().Subscribe().Channel(channel+":"+owner).Build(), func(rueidis.PubSubMessage) {})
	}()
	return owner
}

// crash cuts the doomed service off, and waits until its renewed deadlines have passed.
func (s *services) crash() {
	s.relay.Down()
	time.Sleep(40 * time.Second)
}

func TestCrashedServiceCostsTheServerLinearWork(t *testing.T) {
	t.Parallel()
	const pairs = 100
	withServices(t, "alternating waiters", func(s *services) {
		hold := fixture.Take(s.T, s.holder)
		var served []int
		for i := range pairs {
			s.queue(s.live, func() { served = append(served, i) })
			s.queueIdle(s.doomed, 1)
		}
		s.crash()
		s.server.ResetStats(s)
		fixture.Release(s.T, hold)
		s.waiters.Wait()
		require.Len(s, served, pairs)
		require.True(s, slices.IsSorted(served), served)
		// Batches cost about 16 commands for each waiter. Without them, a waiter costs 50 more here.
		require.Less(s, s.server.CommandStats(s)["zincrby"], int64(20*2*pairs))
	})
}

// A frozen waiter of an older Redisson blocks the lock for its own five minutes, and not for those
// of the crashed waiters before it too.
func TestCrashedWaitersLeaveNoTimeToAnOlderWaiter(t *testing.T) {
	t.Parallel()
	for title, c := range size.Sample(map[string]struct{ before, crashed, between, behind int }{
		"right behind them":             {0, 20, 0, 0},
		"behind a live waiter":          {0, 20, 1, 0},
		"at the front of a long queue":  {0, 5, 1, 50},
		"in the middle of a long queue": {0, 5, 50, 50},
		"behind a crashed crowd":        {1, 50, 0, 0},
	}) {
		withServices(t, title, func(s *services) {
			hold := fixture.Take(s.T, s.holder)
			s.queueIdle(s.live, c.before)
			s.queueIdle(s.doomed, c.crashed)
			s.queueIdle(s.live, c.between)
			s.queueOlderJava()
			served := make(chan time.Time, 1)
			s.queue(s.live, func() { served <- time.Now() })
			s.queueIdle(s.doomed, c.behind)
			s.crash()
			fixture.Release(s.T, hold)
			released := time.Now()
			select {
			case at := <-served:
				require.Greater(s, at.Sub(released), time.Minute, "a waiter that listens keeps its place")
			case <-time.After(340 * time.Second):
				require.Fail(s, "the lock is still blocked after 340 s")
			}
		})
	}
}

// An older Redisson sleeps until the lease that it has met ends, unless a release wakes it.
func TestOlderWaiterKeepsItsPlaceAfterAnEarlyRelease(t *testing.T) {
	t.Parallel()
	withServices(t, "of a long lease", func(s *services) {
		hold := fixture.Take(s.T, s.holder, redlatch.WithLease(time.Hour))
		s.queue(s.live, func() { time.Sleep(10 * time.Minute) })
		java := s.queueOlderJava()
		fixture.Release(s.T, hold)
		s.waiters.Wait()
		require.Equal(s, []string{java}, queued(s.T, s.server))
	})
}

func TestCrashedWaiterBlocksTheLockNoLongerThanPromised(t *testing.T) {
	t.Parallel()
	for holder, limit := range map[string]time.Duration{"Go": 14 * time.Second, "Java": 25 * time.Second} {
		for seconds := 1; seconds <= 12; seconds += size.Sampled(1, 6) { // the release falls on each phase of the polls
			withServices(t, fmt.Sprint(holder, seconds), func(s *services) {
				hold := fixture.Take(s.T, s.holder, redlatch.WithLease(time.Minute))
				var served time.Time
				s.queueIdle(s.doomed, 1)
				s.queue(s.live, func() { served = time.Now() })
				time.Sleep(time.Duration(seconds) * time.Second)
				s.relay.Down()
				time.Sleep(100 * time.Millisecond)
				released := time.Now()
				if holder == "Go" {
					fixture.Release(s.T, hold)
				} else { // Redisson 4.9.0 wakes only the head
					s.server.Do(s, "DEL", name)
					s.server.Do(s, "PUBLISH", channel+":"+queued(s.T, s.server)[0], "0")
				}
				s.waiters.Wait()
				require.WithinRange(s, served, released, released.Add(limit))
			})
		}
	}
}
