package overload_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
)

const slowServer = "the server is slow to answer"

func TestOverloadIsToldFromAnOutage(t *testing.T) {
	t.Parallel()
	virtual(t, "Overload", func(t *testing.T) {
		s := single(t).open(1)
		for peaks := 1; peaks <= size.Of(2, 3); peaks++ {
			all := newPeak(2).judge(s)
			last := all[slices.IndexFunc(all, func(r *request) bool { return r.err != nil && r.arrived > 5*sec })]
			require.ErrorIs(t, last.err, redlatch.ErrUnavailable)
			require.ErrorIs(t, last.err, context.DeadlineExceeded)
			require.ErrorContains(t, last.err, "nothing was sent to "+s.relay.Addr()+": "+slowServer)
			time.Sleep(3 * sec)
			require.Equal(t, peaks, s.log.Count("a server is overloaded"))
			require.Equal(t, peaks, s.log.Count("an overload has ended"))
		}
		assert.Regexp(t, `delayed_calls=\d{3,4} failed_calls=\d{3,4}`, s.log.String())
		assert.Zero(t, s.log.Count("outage"))
		assert.LessOrEqual(t, s.connections.Load(), int64(2), "the shared and the synchronous connection")
	})
	virtual(t, "OutageInAnOverload", func(t *testing.T) {
		s := single(t).open(1)
		s.relay.LimitScripts(400)
		fixture.After(t, 2*sec, func() { s.server.Stop(t) })
		for _, r := range s.offer(load{phases: []phase{{400, 3 * sec}, {1, 15 * sec}}, deadline: 500 * ms}) {
			if r.arrived > 2*sec {
				require.NotContains(t, r.err.Error(), slowServer)
			}
		}
		assert.Zero(t, s.log.Count("an overload has ended"))
		s.server.Cont(t)
		s.offer(load{phases: []phase{{10, 5 * sec}}})
		assert.Equal(t, 1, s.log.Count("an overload has ended"))
	})
	virtual(t, "Outage", func(t *testing.T) {
		s := single(t).open(1)
		fixture.After(t, sec, func() { s.server.Stop(t) })
		for _, r := range s.offer(load{phases: []phase{{100, 3 * sec}}}) {
			if r.arrived > sec {
				require.ErrorIs(t, r.err, redlatch.ErrUnavailable)
				require.NotContains(t, r.err.Error(), slowServer)
				require.Less(t, r.ended-r.arrived, 20*sec)
			}
		}
		s.server.Cont(t)
		assert.Equal(t, 1, s.log.Count("an outage has begun"))
		assert.Zero(t, s.log.Count("overload"))
	})
}

func TestCallsSucceedSoonAfterAStall(t *testing.T) {
	t.Parallel()
	for name, trouble := range map[string]func(s *site){
		"Frozen": func(s *site) {
			s.server.Stop(s.t)
			time.Sleep(4 * sec)
			s.server.Cont(s.t)
		},
		"ConnectionsDie": func(s *site) {
			time.Sleep(3 * sec)
			s.relay.Forget(redistest.SwallowRequest())
		},
	} {
		virtual(t, name, func(t *testing.T) {
			s := single(t).open(3)
			s.relay.LimitScripts(1000)
			fixture.After(t, sec, func() { trouble(s) })
			all := s.offer(load{phases: []phase{{350, 8 * sec}}, deadline: 500 * ms, work: 10 * ms})
			assert.Positive(t, all.failed())
			assert.Less(t, all.lastFailure(), 7*sec)
		})
	}
}

// Every call that fails here has ended in the client.
func TestCallThatHasSentNothingSendsNoCleanUp(t *testing.T) {
	t.Parallel()
	for kind, lock := range kinds() {
		virtual(t, kind, func(t *testing.T) {
			s := single(t).behindProxy().open(1) // a report would wait for ten seconds behind the crowd
			fixture.Release(t, fixture.Take(t, lock(s.clients[0], "first")))
			s.relay.LimitScripts(10)
			crowd := fixture.Go(t, func() error { s.offer(load{phases: []phase{{1000, 100 * ms}}}); return nil })
			time.Sleep(sec)
			scripts := s.relay.Next(redistest.SendsScript("late:"), redistest.Pass())
			late := load{phases: []phase{{100, 100 * ms}}, lock: lock, name: func(i int) string { return "late:" + strconv.Itoa(i) }}
			late.options = []redlatch.AcquireOption{redlatch.WithWait(50 * ms)}
			for _, r := range s.offer(late) {
				require.ErrorIs(t, r.err, redlatch.ErrUnavailable)
				require.NotErrorIs(t, r.err, redlatch.ErrNotAcquired)
				require.ErrorContains(t, r.err, slowServer)
			}
			s.relay.LimitScripts(0)
			require.NoError(t, crowd.Ends())
			select {
			case <-scripts.Answered():
				t.Error("a call that had no credit has sent a script")
			default:
			}
		})
	}
}

// Without this rule, callers that give up quickly would always find room in the window.
func TestRequestKeepsItsCreditWhenItsCallerLeaves(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		s.burst(2)
		s.relay.LimitScripts(20)
		s.scripts.Store(0)
		s.offer(load{phases: []phase{{500, 3 * sec}}, deadline: 20 * ms})
		assert.Less(t, s.scripts.Load(), int64(150), "the server can run 60")
		s.relay.LimitScripts(0)
	})
}

func TestCallsWithoutALimitGetAShareInAPeak(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		var patient requests
		job := fixture.Go(t, func() error {
			patient = s.offer(load{phases: []phase{{5, 4 * sec}}, name: func(i int) string { return fmt.Sprint("job:", i) }})
			return nil
		})
		newPeak(10).judge(s)
		require.NoError(t, job.Ends())
		for _, r := range patient {
			require.NoError(t, r.err)
			assert.Less(t, r.granted-r.arrived, sec)
		}
	})
}

func TestWaitersOfOneLockKeepTheirOrderInAPeak(t *testing.T) {
	t.Parallel()
	for _, kind := range size.Of([]string{"plain"}, []string{"plain", "fenced"}) {
		virtual(t, kind, func(t *testing.T) {
			s := single(t).open(3)
			s.relay.LimitScripts(1000)
			all := s.offer(load{
				phases: []phase{{200, sec}, {1000, 4 * sec}, {200, 2 * sec}}, deadline: 500 * ms, work: 10 * ms, lock: kinds()[kind],
				name: func(i int) string { return strconv.Itoa(i * i % 409) }, // 205 names
			})
			t.Log(all.finishedRate(3*sec, 5*sec), all.lastFailure())
			assert.Greater(t, all.finishedRate(3*sec, 5*sec), 400.0)
			assert.Less(t, all.lastFailure(), 6*sec)
			all.assertOrder(t)
		})
	}
}

// assertOrder checks that the callers of a client have got each lock in the order of their arrival.
func (all requests) assertOrder(t *testing.T) {
	t.Helper()
	last := make(map[string]time.Duration)
	for _, r := range all {
		if key := fmt.Sprint(r.client, r.name); r.started {
			require.GreaterOrEqual(t, r.granted, last[key])
			last[key] = r.granted
		}
	}
}

// The calls have different limits, and a busy window must not sort them by these.
func TestNewWaitersKeepTheirOrderAtAFullWindow(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "fair"} {
		virtual(t, kind, func(t *testing.T) {
			s := single(t).open(1)
			lock := kinds()[kind](s.clients[0], "hot")
			holder := fixture.Take(t, lock)
			s.relay.LimitScripts(200)
			calls := []*fixture.Call{fixture.Go(t, func() error { s.pool(400, 5*sec, load{}); return nil })}
			time.Sleep(2 * sec)
			var order []int
			for i := range 6 {
				calls = append(calls, fixture.Go(t, func() error {
					return redlatch.Run(t.Context(), lock, func(context.Context) error {
						order = append(order, i)
						return nil
					}, redlatch.WithWait(time.Duration(20-i%2*5)*sec))
				}))
				time.Sleep(10 * ms)
			}
			time.Sleep(10 * sec)
			fixture.Release(t, holder)
			for _, call := range calls {
				require.NoError(t, call.Ends())
			}
			assert.Equal(t, []int{0, 1, 2, 3, 4, 5}, order)
		})
	}
}

// A call that has used most of its time lets newer calls pass at the window. A newer waiter of the
// same fair lock must not use that to get ahead in the fair queue.
func TestLateFairWaiterKeepsItsPlace(t *testing.T) {
	t.Parallel()
	virtual(t, "fair", func(t *testing.T) {
		s := single(t).open(1)
		lock := kinds()["fair"](s.clients[0], "hot")
		holder := fixture.Take(t, lock)
		s.relay.LimitScripts(200)
		// The load grows slowly, so that the window is narrow before the queue gets long.
		crowd := load{phases: []phase{{150, 3 * sec}, {2000, 500 * ms}}, name: func(i int) string { return fmt.Sprint("item:", i) }, deadline: time.Minute}
		calls := []*fixture.Call{fixture.Go(t, func() error { s.offer(crowd); return nil })}
		time.Sleep(3600 * ms)
		var order []int
		for i, wait := range []time.Duration{8 * sec, 20 * sec} {
			calls = append(calls, fixture.Go(t, func() error {
				return redlatch.Run(t.Context(), lock, func(context.Context) error {
					order = append(order, i)
					return nil
				}, redlatch.WithWait(wait))
			}))
			time.Sleep(10 * ms)
		}
		time.Sleep(6500 * ms) // the first waiter is late after two thirds of its wait limit
		s.relay.LimitScripts(10_000)
		time.Sleep(sec)
		fixture.Release(t, holder)
		for _, call := range calls {
			require.NoError(t, call.Ends())
		}
		assert.Equal(t, []int{0, 1}, order)
	})
}

func TestTroubleOfOneMasterDelaysNoOther(t *testing.T) {
	t.Parallel()
	for _, trouble := range []string{"Busy", "Frozen"} {
		virtual(t, trouble, func(t *testing.T) {
			cluster := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays())
			busy := cluster.MasterOf(t, "{a}")
			require.NotSame(t, busy, cluster.MasterOf(t, "{b}"))
			s := newSite(t, busy.Server, busy.Relay(), cluster.Servers()).open(3)
			var others requests
			other := fixture.Go(t, func() error {
				others = s.offer(load{phases: []phase{{100, 6 * sec}}, name: func(i int) string { return fmt.Sprint("{b}", i) }})
				return nil
			})
			p := newPeak(2)
			p.name = func(i int) string { return fmt.Sprint("{a}item:", i) }
			if trouble == "Busy" {
				p.judge(s)
			} else {
				fixture.After(t, sec, func() { busy.Freeze(t) })
				p.phases = []phase{{1000, 4 * sec}}
				assert.Greater(t, s.offer(p.load).failed(), 2000)
				busy.Thaw(t)
			}
			require.NoError(t, other.Ends())
			for _, r := range others {
				require.NoError(t, r.err)
				require.Less(t, r.granted-r.arrived, 5*ms)
			}
		})
	}
}

func TestCallsThatWaitForACreditFollowTheSuccessor(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s, servers := withReplica(t)
		next := servers.Replicas()[0]
		time.Sleep(15 * sec)
		s.open(1).relay.LimitScripts(100)
		fixture.After(t, 2*sec, func() {
			s.server.Stop(t)
			next.Do(t, "REPLICAOF", "NO", "ONE")
			s.relay.LimitScripts(0)
			s.relay.LeadTo(next.Addr())
		})
		for _, r := range s.offer(load{phases: []phase{{300, 2 * sec}}}) {
			require.NoError(t, r.err)
			require.Less(t, r.granted, 12*sec)
		}
		s.server.Cont(t)
	})
}

func TestShutdownEndsTheWaitForACredit(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "multi", "permit"} {
		virtual(t, kind, func(t *testing.T) {
			s := single(t).open(1)
			s.relay.LimitScripts(400)
			fixture.After(t, 6100*ms, func() { assert.NoError(t, s.clients[0].Shutdown(t.Context())) })
			all := s.offer(load{phases: []phase{{400, 6 * sec}}, lock: kinds()[kind]})
			assert.Greater(t, all.count(func(r *request) bool { return errors.Is(r.err, redlatch.ErrClosed) && r.ended <= 6101*ms }), 500)
			s.assertNothingLeft()
		})
	}
}

// The client does not throttle yet, so the server has seconds of requests queued.
func TestShutdownEarlyInASteepPeakLeavesNoLock(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "multi", "permit"} {
		virtual(t, kind, func(t *testing.T) {
			s := single(t).open(1)
			s.relay.LimitScripts(400)
			shutdown := fixture.Go(t, func() error {
				time.Sleep(1100 * ms)
				ctx, cancel := context.WithTimeout(t.Context(), 5*sec)
				defer cancel()
				return s.clients[0].Shutdown(ctx)
			})
			all := s.offer(load{phases: []phase{{1000, sec}}, lock: kinds()[kind]})
			require.NoError(t, shutdown.Ends())
			assert.Greater(t, all.count(func(r *request) bool { return errors.Is(r.err, redlatch.ErrClosed) }), 500)
			s.assertNothingLeft()
		})
	}
}

func TestRunKeepsItsDeadline(t *testing.T) {
	t.Parallel()
	for kind, lock := range kinds() {
		virtual(t, kind, func(t *testing.T) {
			s := single(t).open(1)
			for _, work := range []time.Duration{0, 2 * sec} {
				ctx, cancel := context.WithTimeout(t.Context(), sec)
				began := time.Now()
				err := redlatch.Do(ctx, lock(s.clients[0], "item:1"), func(context.Context) error {
					time.Sleep(work)
					s.server.Stop(t)
					return nil
				})
				cancel()
				require.ErrorIs(t, err, redlatch.ErrUnreleased)
				assert.InDelta(t, max(work, sec)+50*ms, time.Since(began), float64(50*ms))
				s.server.Cont(t)
				time.Sleep(2 * sec)
				s.assertNothingLeft()
			}
		})
	}
}

func TestLateRunAtADistantServerIsNoOutage(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		s.relay.RoundTrip(150 * ms)
		fixture.Release(t, fixture.Take(t, rlock.New(s.clients[0], "first")))
		connections := s.connections.Load()
		s.offer(load{phases: []phase{{1, 8 * sec}}, deadline: 500 * ms, work: sec})
		time.Sleep(sec)
		s.assertNothingLeft()
		assert.Empty(t, s.log.String())
		assert.Equal(t, connections, s.connections.Load())
	})
}

func TestRunWaitsForItsReleaseAfterACancellation(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		s.relay.RoundTrip(500 * ms)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, redlatch.Do(ctx, rlock.New(s.clients[0], "item:1"), func(context.Context) error { cancel(); return nil }))
	})
}
