package overload_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func TestHoldsWithAShortLeaseOutlastAPeak(t *testing.T) {
	t.Parallel()
	mixed := hurry{every: 2, limit: 100 * ms, waits: true}
	for name, c := range map[string]struct {
		proxy        bool
		limit, times float64 // sections a second, and the peak as a multiple
		watchdog     time.Duration
		hurry        hurry
		adapted      time.Duration // from then on, most of the limit finishes
	}{
		"TwiceTheServersLimit":  {false, 250, 2, 3 * sec, hurry{}, 8 * sec},
		"FiveTimesAProxysLimit": {true, 250, 5, 6 * sec, hurry{}, 11 * sec},
		"MixedLimits/6s":        {true, 60, 5, 6 * sec, mixed, 8 * sec},
		"MixedLimits/3s":        {true, 60, 5, 3 * sec, mixed, 8 * sec},
	} {
		virtual(t, name, func(t *testing.T) {
			s := single(t)
			if c.proxy {
				s.relay.HideLimit()
			}
			client := s.openWith(config.Config{LockWatchdogTimeout: c.watchdog})
			var holds []*redlatch.Hold
			for i := range 12 {
				holds = append(holds, fixture.Take(t, rlock.New(client, fmt.Sprint("long:", i))))
				time.Sleep(c.watchdog / 36) // spreads the renewals
			}
			s.relay.LimitScripts(int(2 * c.limit))
			all := s.offer(load{
				seed: 1, deadline: 5 * sec, work: 10 * ms, hurry: c.hurry,
				phases: []phase{{0.7 * c.limit, 2 * sec}, {c.times * c.limit, 12 * sec}},
			})
			assert.GreaterOrEqual(t, all.finishedRate(c.adapted, 14*sec), 0.7*c.limit)
			assert.Zero(t, lost(holds))
		})
	}
}

func TestBurstAfterOneSlowReplyFailsNoCall(t *testing.T) {
	t.Parallel()
	for timeout, slow := range map[time.Duration]time.Duration{200 * ms: 190 * ms, 3 * sec: 900 * ms} {
		virtual(t, timeout.String(), func(t *testing.T) {
			s := single(t)
			client := s.openWith(config.Config{Timeout: timeout})
			for range 3 {
				fixture.Release(t, fixture.Take(t, rlock.New(client, "quick")))
				late := make(chan struct{})
				s.relay.Next(redistest.SendsScript("slow"), redistest.HoldReply(late))
				time.AfterFunc(slow, func() { close(late) })
				fixture.Release(t, fixture.Take(t, rlock.New(client, "slow")))
				s.relay.RoundTrip(60 * ms)
				burst := load{phases: []phase{{500_000, ms}}, options: []redlatch.AcquireOption{redlatch.WithWait(0)}}
				assert.Zero(t, s.offer(burst).failed())
				s.relay.RoundTrip(ms)
			}
		})
	}
}

// The manual advises this for contexts without a deadline, such as that of an HTTP request.
func TestWaitLimitKeepsWorkFinishingWhenCallersCancel(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const limit, callersTimeout = 200, 500 * ms
		s := single(t).open(1)
		s.relay.LimitScripts(2 * limit)
		all := s.offer(load{
			work: 10 * ms, phases: []phase{{0.7 * limit, sec}, {2 * limit, 10 * sec}},
			call: func(ctx context.Context, l redlatch.Locker, work func(context.Context) error, _ ...redlatch.AcquireOption) error {
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				defer time.AfterFunc(callersTimeout, cancel).Stop()
				return redlatch.Run(ctx, l, work, redlatch.WithWait(callersTimeout-100*ms))
			},
		})
		assert.Greater(t, all.finishedRate(6*sec, 11*sec), 0.9*limit)
	})
}
