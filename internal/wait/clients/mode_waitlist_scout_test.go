package clients_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rwlock"
)

// Behind a waiting writer, only a client's oldest reader asks. These tests are about the others.

func writeLock(c *redlatch.Client) redlatch.Locker { return rwlock.New(c, fixture.LockName).Write() }

// mortal opens a client that crash cuts off for good. The other clients keep their connections, so
// no reconnect wakes their waiters.
func (s *stage) mortal() (client *redlatch.Client, crash func()) {
	life, crash := context.WithCancel(context.Background())
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if life.Err() != nil {
			return nil, net.ErrClosed
		}
		c, err := conn.DialNet(ctx, new(net.Dialer), network, address)
		if err == nil {
			context.AfterFunc(life, func() { _ = c.Close() })
		}
		return c, err
	}
	return s.server.Open(config.Config{Dialer: dial}), crash
}

// readers is a timetable of n reads, 10 ms apart.
func readers(n int, from time.Duration, p patience) (calls []*arrival) {
	for i := range n {
		calls = append(calls, &arrival{at: from + time.Duration(i)*10*msec, patience: p, work: time.Second})
	}
	return calls
}

// A read at 0.3 s starts the writer's rounds, of which the third lasts from 6.3 to 14.3 s. It is
// open to new readers until 7.3 s.
func TestSleepingReadersWakeWhenTheWriterIsOutOfTheWay(t *testing.T) {
	const cleared = 8300 * msec
	type scene struct {
		*stage
		slow          *redlatch.Hold
		giveUp, crash func()
	}
	endRead := func(s scene) { assert.NoError(s, s.slow.Unlock(s.Context())) }
	for how, c := range map[string]struct {
		clear  func(scene)
		within time.Duration
	}{
		"it gives up":    {func(s scene) { s.giveUp() }, 200 * msec},
		"it dies":        {func(s scene) { s.crash() }, 1100 * msec},
		"it writes":      {endRead, 400 * msec},
		"its round ends": {func(scene) {}, 6200 * msec},
		"it dies with the lock": {func(s scene) {
			endRead(s)
			time.Sleep(50 * msec)
			s.crash()
		}, 31 * time.Second},
	} {
		for _, olderLeave := range []bool{false, true} {
			nearRedis(t, fmt.Sprint(how, "/older readers give up: ", olderLeave), func(s *stage) {
				writing, giveUp := context.WithCancel(s.Context())
				defer giveUp()
				writer, crash := s.mortal()
				now := scene{s, redlatchtest.Hold(s, readLock(s.other)), giveUp, crash}
				s.at(10*msec, func() {
					_ = redlatch.Run(writing, writeLock(writer), func(ctx context.Context) error { return workFor(ctx, 100*msec) })
				})
				s.at(cleared, func() { c.clear(now) })
				patient, others := readers(20, 7700*msec, patience{cancel: time.Minute}), readers(1, 300*msec, patience{})
				if olderLeave {
					others = append(others, readers(20, 7400*msec, patience{wait: 800 * msec})...)
				}
				s.lock(readLock(s.client), slices.Concat(patient, others)...)
				s.requireFinished(100, patient)
				for _, read := range patient {
					require.InDelta(s, cleared+c.within/2, read.got, float64(c.within/2))
				}
			})
		}
	}
}

// Two writers wait. The oldest reader gives up, and then the first writer. The next reader has
// outlasted the second writer's round, and passes although the younger readers must wait.
func TestOlderReaderPassesAfterItsRound(t *testing.T) {
	nearRedis(t, "read", func(s *stage) {
		slow := redlatchtest.Hold(s, readLock(s.other))
		s.at(26*time.Second, func() { assert.NoError(s, slow.Unlock(s.Context())) })
		s.at(10*msec, func() { s.lock(writeLock(s.server.Client()), &arrival{patience: patience{wait: 24 * time.Second}}) })
		s.at(16200*msec, func() { s.lock(writeLock(s.server.Client()), &arrival{}) })
		old, young := &arrival{at: 17 * time.Second}, readers(20, 23700*msec, patience{})
		s.lock(readLock(s.client), append(young,
			&arrival{at: 100 * msec}, // the first writer's fourth round lasts from 14.1 to 30.1 s
			&arrival{at: 16500 * msec, patience: patience{wait: 7400 * msec}}, // the second's is open from 22.5 to 23.5 s
			old)...)
		require.NoError(s, old.err)
		require.Less(s, old.got, 25200*msec)
		require.Greater(s, inOrderOfService(young)[0].got, 26*time.Second)
	})
}

// The writer gives up during the freeze, so nobody is in the readers' way.
func TestSleepingReadersReportAFreeze(t *testing.T) {
	for name, oldest := range map[string][]*arrival{
		"they wait alike":          nil,
		"the oldest is patient":    readers(1, 100*msec, patience{wait: 5 * time.Second}),
		"older ones leave in turn": readers(10, 100*msec, patience{}),
	} {
		nearRedis(t, name, func(s *stage) {
			for i, c := range oldest {
				if c.wait == 0 {
					c.patience = patience{cancel: time.Second + time.Duration(i)*200*msec}
				}
			}
			redlatchtest.Hold(s, readLock(s.other))
			s.at(10*msec, func() { s.lock(writeLock(s.server.Client()), &arrival{patience: patience{wait: 1500 * msec}}) })
			s.stall(800*msec, 6*time.Second)
			calls := readers(20, 250*msec, patience{wait: 3 * time.Second})
			s.lock(readLock(s.client), slices.Concat(oldest, calls)...)
			require.Equal(s, 100.0, percentWith(redlatch.ErrUnavailable, calls))
		})
	}
}

// behindWriter starts n readers behind a waiting writer, early in its round from 14 to 30 s.
func behindWriter(t *testing.T, n int) (r *fixture.Fixture, calls []*fixture.Call) {
	r = fixture.New(t, func(c *config.Config) { *c = config.Config{Servers: c.Servers} })
	behindLargeRequest(readLock, writeLock).block(r)
	for range n {
		calls = append(calls, r.Start(readLock(r.Client)))
		time.Sleep(10 * msec)
	}
	return r, calls
}

// The subscription stays healthy, so only the oldest reader's attempt meets the outage.
func TestSleepingReadersFailTogether(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		r, calls := behindWriter(t, 20)
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			if redistest.SendsScript()(cmd) {
				return redistest.AnswerError("LOADING Redis is loading the dataset in memory")
			}
			return redistest.Pass()
		})
		for _, call := range calls {
			require.ErrorIs(t, call.Ends(), redlatch.ErrUnavailable)
			require.Less(t, call.Took, 10*time.Second)
		}
		r.Relay.OnRequest(nil)
	})
}

// Otherwise each reader would meet the outage only as the next scout, one round trip after another.
func TestFailureOfTheScoutMakesAllReadersTryAtOnce(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		const readers, trip = 20, 100 * msec
		r, calls := behindWriter(t, readers)
		r.Relay.RoundTrip(trip)
		var attempts atomic.Int64
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			if redistest.SendsScript()(cmd) {
				attempts.Add(1)
				return redistest.AnswerError("LOADING Redis is loading the dataset in memory")
			}
			return redistest.Pass()
		})
		r.Until(func() bool { return attempts.Load() > 0 }, "the scout's attempt")
		time.Sleep(4 * trip)
		require.GreaterOrEqual(t, attempts.Load(), int64(readers))
		for _, call := range calls {
			require.ErrorIs(t, call.Ends(), redlatch.ErrUnavailable)
		}
		r.Relay.OnRequest(nil)
	})
}

func TestSleepingReadersWakeWithoutAnyMessage(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		r, calls := behindWriter(t, 20)
		r.Relay.OnMessage(func(redistest.Message) bool { return false })
		time.Sleep(10 * time.Second)
		for _, call := range calls {
			call.Succeeds()
			require.Less(t, call.Took, 16*time.Second, "the end of the round")
		}
	})
}

// Far from Redis, an attempt just before a caller leaves is cut off, and may leave a grant.
func TestReadersThatTimeOutBehindAHolderReportNoOutage(t *testing.T) {
	onStage(t, "far away", func(s *stage) {
		s.warmUp(readLock(s.client), farAway)
		redlatchtest.Hold(s, writeLock(s.other))
		burst := atRandom(arrival{at: msec, patience: patience{wait: 13 * time.Second}}, 40, 2*time.Second)
		later := atRandom(arrival{at: 13 * time.Second, patience: patience{wait: time.Second}}, 10, 15*time.Second)
		s.lock(readLock(s.client), slices.Concat(burst, later)...)
		require.Less(s, percentWith(redlatch.ErrUnavailable, later), 20.0)
	})
}

// Under steady calls, the oldest reader is always about to leave.
func TestReadersThatTimeOutBehindAWaitingWriterReportNoOutage(t *testing.T) {
	onStage(t, "70 ms away", func(s *stage) {
		s.warmUp(readLock(s.client), 70*msec)
		s.holdUntil(readLock(s.other), 14*time.Second)
		s.at(200*msec, func() { s.lock(writeLock(s.server.Client()), &arrival{}) })
		calls := atRandom(arrival{at: time.Second, patience: patience{wait: time.Second}}, 30, 12*time.Second)
		s.lock(readLock(s.client), calls...)
		require.Greater(s, percentWith(redlatch.ErrNotAcquired, calls), 50.0)
		require.Less(s, percentWith(redlatch.ErrUnavailable, calls), 2.0)
	})
}

// The scout's request fails 0.6 s before the writer's round ends, which is 15.5 s after the first
// reader began. The scout's back-off is random, so one run can miss the fault.
func TestOneFailedRequestDelaysOneReader(t *testing.T) {
	t.Parallel()
	for range size.Sampled(10, 2) {
		fixture.Virtual(t, func(t *testing.T) {
			r, calls := behindWriter(t, 20)
			time.Sleep(14700 * msec)
			r.Relay.Next(redistest.SendsScript(), redistest.AnswerError("LOADING Redis is loading the dataset in memory"))
			late := 0
			for i, call := range calls {
				call.Succeeds()
				if began := time.Duration(i) * 10 * msec; began+call.Took > 15600*msec {
					late++
				}
			}
			require.LessOrEqual(t, late, 1, "of %d readers", len(calls))
		})
	}
}
