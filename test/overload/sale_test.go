package overload_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

const hotLock = "a lock is overloaded"

// sale offers one lock ten times the requests that it can serve.
func sale(kind string) (l load, limit float64) {
	limit = 20
	if kind == "permit" {
		limit = 40
	}
	return load{
		phases: []phase{{10 * limit, size.Of(6*sec, 20*sec)}}, lock: kinds()[kind], name: func(int) string { return "item:1" },
		deadline: sec, work: 50 * ms,
	}, limit
}

// judgeSale counts from two deadlines after the start.
func (s *site) judgeSale(l load, limit, least float64) requests {
	t := s.t
	all := s.offer(l)
	from, to := 2*l.deadline, l.phases[0].length
	rate := all.finishedRate(from, to)
	cutOff := all.count(func(r *request) bool { return r.started && !r.finished && r.granted >= from && r.granted < to })
	perFinished := float64(cutOff) / (rate * (to - from).Seconds())
	t.Logf("finished %.2f of the limit; %.3f cut off for each", rate/limit, perFinished)
	assert.GreaterOrEqual(t, rate/limit, least)
	assert.LessOrEqual(t, perFinished, 0.05)
	s.assertNothingLeft()
	return all
}

func TestFlashSaleFinishesItsOrders(t *testing.T) {
	t.Parallel()
	for kind, least := range map[string]float64{"plain": 0.85, "fenced": 0.85, "write": 0.85, "multi": 0.85, "permit": 0.85, "fair": 0.75} {
		for _, clients := range []int{1, 3} {
			if clients == 1 && kind != "plain" && !everyCombination {
				continue
			}
			virtual(t, fmt.Sprint(kind, "/", clients), func(t *testing.T) {
				s := single(t).open(clients)
				l, limit := sale(kind)
				l.varies = clients == 3
				if l.varies && least > 0.8 { // the mean of a hundred holds varies too
					l.phases[0].length = size.Of(12*sec, 20*sec)
				}
				all := s.judgeSale(l, limit, least)
				if kind != "multi" && kind != "permit" { // these let several calls ask at a time
					all.assertOrder(t)
				}
				for _, r := range all {
					if r.started {
						continue
					}
					require.ErrorIs(t, r.err, context.DeadlineExceeded)
					require.NotErrorIs(t, r.err, redlatch.ErrNotAcquired)
					require.NotErrorIs(t, r.err, redlatch.ErrUnavailable)
					require.NotContains(t, r.err.Error(), "canceled")
					require.InDelta(t, sec+25*ms, r.ended-r.arrived, float64(25*ms))
				}
				for client := range clients {
					finished := all.count(func(r *request) bool { return r.finished && r.client == client && r.granted > 2*sec })
					assert.GreaterOrEqual(t, finished, 10, "of client %d", client)
				}
				assert.Equal(t, clients, s.log.Count(hotLock))
				assert.Regexp(t, `lock=item:1 hold=\d\d(\.\d+)?ms`, s.log.String())
			})
		}
	}
}

// lockAndUnlock is Run for a caller that does not use Run.
func lockAndUnlock(ctx context.Context, l redlatch.Locker, work func(context.Context) error, opts ...redlatch.AcquireOption) error {
	hold, err := l.Lock(ctx, opts...)
	if err != nil {
		return err
	}
	defer func() { _ = hold.Unlock(context.WithoutCancel(ctx)) }()
	return work(ctx)
}

func TestFlashSaleInOtherShapes(t *testing.T) {
	t.Parallel()
	virtual(t, "LockAndUnlock", func(t *testing.T) {
		l, limit := sale("plain")
		l.call = lockAndUnlock
		single(t).open(3).judgeSale(l, limit, 0.85)
	})
	virtual(t, "TwiceTheLimit", func(t *testing.T) {
		l, limit := sale("plain")
		l.phases, l.deadline = []phase{{2 * limit, 20 * sec}}, 2*sec
		single(t).open(3).judgeSale(l, limit, 0.85)
	})
	virtual(t, "TenClients", func(t *testing.T) {
		l, limit := sale("plain")
		l.phases[0].length = 20 * sec
		single(t).open(10).judgeSale(l, limit, 0.85)
	})
	virtual(t, "ClientThatStartsInThePeak", func(t *testing.T) {
		s := single(t).open(1)
		l, limit := sale("plain")
		long := l
		long.phases = []phase{{10 * limit, 12 * sec}}
		others := fixture.Go(t, func() error { s.offer(long); return nil })
		time.Sleep(3 * sec)
		late := &site{t: t, server: s.server, servers: s.servers}
		l.phases[0].length = 8 * sec
		all := late.open(1).offer(l)
		assert.GreaterOrEqual(t, all.finishedRate(2*sec, 8*sec), 0.85*limit/2)
		assert.LessOrEqual(t, all.count(func(r *request) bool { return r.started && !r.finished && r.granted > 2*sec && r.granted < 8*sec }), 2)
		require.NoError(t, others.Ends())
	})
	virtual(t, "SlowRollback", func(t *testing.T) {
		l, limit := sale("plain")
		l.call = func(ctx context.Context, lock redlatch.Locker, work func(context.Context) error, _ ...redlatch.AcquireOption) error {
			return lockAndUnlock(ctx, lock, func(ctx context.Context) error {
				err := work(ctx)
				if err != nil {
					time.Sleep(15 * ms)
				}
				return err
			})
		}
		single(t).open(1).judgeSale(l, limit, 0.85)
	})
	virtual(t, "FairLockFiveMillisecondsAway", func(t *testing.T) {
		s := single(t)
		s.relay.RoundTrip(5 * ms)
		l, limit := sale("fair")
		l.phases[0].length = 5 * sec
		assert.Greater(t, s.open(1).offer(l).finishedRate(3*sec, 5*sec), 0.6*limit)
	})
	virtual(t, "ThirdSale", func(t *testing.T) {
		s := single(t).open(1)
		l, limit := sale("plain")
		for range 3 {
			s.judgeSale(l, limit, 0.85)
		}
		assert.Equal(t, 1, s.log.Count(hotLock))
	})
}

// unaware runs the same calls where the client can't see their deadlines, and so sheds no waiter.
// WithWait stands in for the deadline of the wait.
func unaware(call caller) caller {
	return func(ctx context.Context, l redlatch.Locker, work func(context.Context) error, _ ...redlatch.AcquireOption) error {
		deadline, _ := ctx.Deadline()
		return call(context.WithoutCancel(ctx), l, func(context.Context) error { return work(ctx) }, redlatch.WithWait(time.Until(deadline)))
	}
}

func ignoringTheDeadline(call caller) caller {
	return func(ctx context.Context, l redlatch.Locker, work func(context.Context) error, opts ...redlatch.AcquireOption) error {
		return call(ctx, l, func(ctx context.Context) error { return work(context.WithoutCancel(ctx)) }, opts...)
	}
}

func TestSheddingCostsOtherLoadsNothing(t *testing.T) {
	t.Parallel()
	hot := func(int) string { return "item:1" }
	afterALongHold := func(call caller) caller {
		calls := 0
		return func(ctx context.Context, l redlatch.Locker, work func(context.Context) error, opts ...redlatch.AcquireOption) error {
			return call(ctx, l, func(ctx context.Context) error {
				calls++ // the lock guards calls
				if calls%200 == 50 {
					time.Sleep(1500 * ms)
				}
				return work(ctx)
			}, opts...)
		}
	}
	same := func(call caller) caller { return call }
	for name, c := range map[string]struct {
		call  caller
		shape func(caller) caller
		rate  float64
		work  time.Duration
	}{
		"EightyPercent":              {redlatch.Run, same, 16, 50 * ms},
		"EightyPercentOfLongWork":    {redlatch.Run, same, 4, 200 * ms},
		"AfterALongHold":             {redlatch.Run, afterALongHold, 16, 50 * ms},
		"DeadlineForTheWait/Run":     {redlatch.Run, ignoringTheDeadline, 3, 300 * ms},
		"DeadlineForTheWait/Lock":    {lockAndUnlock, ignoringTheDeadline, 3, 300 * ms},
		"DeadlineForTheWait/InAPeak": {lockAndUnlock, ignoringTheDeadline, 40, 100 * ms},
	} {
		virtual(t, name, func(t *testing.T) {
			finished := func(call caller) int {
				l := load{phases: []phase{{c.rate, time.Duration(1000/c.rate) * sec}}, name: hot, deadline: sec, work: c.work}
				l.varies = c.rate*c.work.Seconds() < 1 // in a peak, the sum would depend on which calls are served
				l.call = call
				return single(t).open(1).offer(l).count(func(r *request) bool { return r.finished && r.granted < l.phases[0].length })
			}
			with, without := finished(c.shape(c.call)), finished(c.shape(unaware(c.call)))
			t.Log(with, without)
			least := without - 2 // other calls are served, and the last hold ends at another time
			if c.rate*c.work.Seconds() > 1 {
				// A busy client pauses for 15 ms each second, unless its first waiter is about to give up.
				least = without * 985 / 1000
			}
			assert.GreaterOrEqual(t, with, least)
		})
	}
}

// The queue of a pool never empties, so the shedding must end by itself.
func TestPoolOfWorkersRecoversFromLongHolds(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		lock := kinds()["plain"](single(t).open(1).clients[0], "item:1")
		began := time.Now()
		var workers sync.WaitGroup
		for range 9 {
			workers.Go(func() {
				for time.Since(began) < 30*sec {
					work := 100 * ms
					if time.Since(began) < 5*sec {
						work = 300 * ms
					}
					ctx, cancel := context.WithTimeout(t.Context(), sec)
					err := redlatch.Run(ctx, lock, func(ctx context.Context) error {
						select {
						case <-time.After(work):
						case <-ctx.Done():
						}
						return ctx.Err()
					})
					cancel()
					assert.True(t, err == nil || time.Since(began) < 15*sec, "%v", err)
				}
			})
		}
		workers.Wait()
	})
}

func TestClientThatGetsFewHoldsLogsTheHotLock(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(10)
		l, _ := sale("plain")
		l.phases[0].length = 5 * sec
		s.offer(l)
		assert.Equal(t, 10, s.log.Count(hotLock))
		assert.Equal(t, 10, s.log.Count("hold=50ms"))
	})
}

func TestLogOfHotLocksIsBounded(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		s.offer(load{
			phases: []phase{{105 * 25, 3 * sec}}, name: func(i int) string { return strconv.Itoa(i % 105) }, deadline: sec, work: 100 * ms,
		})
		assert.Equal(t, 100, s.log.Count(hotLock))
	})
}

func TestFairWaitersThatGiveUpLeaveAtOnce(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		l, limit := sale("fair")
		l.deadline, l.options = 0, []redlatch.AcquireOption{redlatch.WithWait(900 * ms)}
		l.phases[0].length = 4 * sec
		share := single(t).open(3).offer(l).finishedRate(2*sec, l.phases[0].length) / limit
		t.Log(share)
		assert.GreaterOrEqual(t, share, 0.85)
	})
}
