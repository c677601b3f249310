package overload_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
)

// Most clients in this file have ShedWhenSlow, whose window narrows most easily.

func TestMovingSlotStopsNoOtherSlot(t *testing.T) {
	t.Parallel()
	for kind, lock := range kinds() {
		virtual(t, kind, func(t *testing.T) {
			c := situation{topology: "cluster", distance: ms}.start(t)
			c.behindProxy().open(1)
			fixture.After(t, sec, func() { c.procedure(5 * sec) })
			moving := fixture.Go(t, func() error {
				c.offer(load{phases: []phase{{25, 6 * sec}}, lock: lock, name: func(i int) string { return fmt.Sprint("{a}", i) }})
				return nil
			})
			for _, r := range c.offer(load{phases: []phase{{20, 7 * sec}}, name: func(i int) string { return fmt.Sprint("{d}", i) }}) {
				require.NoError(t, r.err)
				require.Less(t, r.granted-r.arrived, 10*ms)
			}
			require.NoError(t, moving.Ends())
		})
	}
}

func fairCalls(rate float64, length time.Duration, options ...redlatch.AcquireOption) load {
	return load{phases: []phase{{rate, length}}, lock: kinds()["fair"], name: func(int) string { return "report" }, options: options}
}

func TestFairWaitersCatchUpAfterAStall(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).behindProxy()
		s.relay.RoundTrip(20 * ms)
		fixture.Take(t, kinds()["fair"](fixture.Open(t, s.server.URL()), "report"))
		s.open(1)
		for range 3 {
			fixture.After(t, sec, func() { s.relay.Occupy(800 * ms) })
			for _, r := range s.offer(fairCalls(100, 5*sec, redlatch.WithWait(500*ms))) {
				if r.arrived > 3*sec {
					require.ErrorIs(t, r.err, redlatch.ErrNotAcquired)
				}
			}
		}
	})
}

// Goroutines that the window lets go at the same moment would race for the connection.
func TestFairWaitersKeepTheirOrderWhenTheWindowOpens(t *testing.T) {
	t.Parallel()
	for i := range size.Of(3, 10) {
		virtual(t, strconv.Itoa(i), func(t *testing.T) {
			s := single(t).open(1)
			holder := fixture.Take(t, kinds()["fair"](fixture.Open(t, s.server.URL()), "report"))
			s.offer(load{phases: []phase{{200, 100 * ms}}, deadline: 100 * ms})
			s.relay.Occupy(900 * ms)
			var order []int
			var calls []*fixture.Call
			for n := range 60 {
				calls = append(calls, fixture.Go(t, func() error {
					return redlatch.Run(t.Context(), kinds()["fair"](s.clients[0], "report"), func(context.Context) error {
						if n > 0 { // the first request has a connection of its own during the stall
							order = append(order, n)
						}
						return nil
					})
				}))
				time.Sleep(12 * ms)
			}
			time.Sleep(sec)
			fixture.Release(t, holder)
			for _, call := range calls {
				require.NoError(t, call.Ends())
			}
			assert.IsIncreasing(t, order)
		})
	}
}

func TestAllFairWaitersLearnOfAnOutage(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).behindProxy().open(1)
		s.burst(2)
		s.relay.OnRequest(func(cmd []string) redistest.Action { // as under CLIENT PAUSE WRITE
			if redistest.SendsScript()(cmd) {
				return redistest.SwallowRequest()
			}
			return redistest.Pass()
		})
		for _, r := range s.offer(fairCalls(30, 4*sec)) {
			require.ErrorIs(t, r.err, redlatch.ErrUnavailable)
			require.Less(t, r.ended-r.arrived, 45*sec)
		}
	})
}

// A window would let newer calls pass here.
func TestShedNeverSendsEachCallAtOnce(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t)
		s.shedding = config.ShedNever
		s.open(1).relay.LimitScripts(400)
		all := s.offer(load{phases: []phase{{600, sec}}, deadline: 3 * sec})
		for i, r := range all[1:] {
			require.NoError(t, r.err)
			require.GreaterOrEqual(t, r.granted, all[i].granted)
		}
		assert.Empty(t, s.log.String())
	})
}

// All waiters ask again after a reconnect, which takes this server 1.3 s.
func TestShedNeverLetsNewCallsPassAStormOfWaiters(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const waiters = 1300
		s := single(t)
		s.clients = append(s.clients, fixture.Client(t, config.Config{Servers: s.servers, LoadShedding: config.ShedNever, FallbackPoll: time.Hour}, nil))
		other := fixture.Open(t, s.server.URL())
		for i := range waiters {
			name := fmt.Sprint("held:", i)
			fixture.Take(t, rlock.New(other, name), redlatch.WithLease(time.Hour))
			fixture.Start(t, rlock.New(s.clients[0], name))
		}
		time.Sleep(100 * ms)
		s.relay.LimitScripts(1000)
		s.scripts.Store(0)
		s.server.KillPubSub(t)
		for _, r := range s.offer(load{phases: []phase{{20, 1500 * ms}}}) {
			require.NoError(t, r.err)
			require.Less(t, r.granted-r.arrived, sec)
		}
		require.Greater(t, s.scripts.Load(), int64(waiters))
	})
}
