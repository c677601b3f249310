package overload_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

func TestHoldsThatHangShedNoHealthyCall(t *testing.T) {
	t.Parallel()
	for _, kind := range size.Of([]string{"plain"}, []string{"plain", "fair", "permit"}) {
		virtual(t, kind, func(t *testing.T) {
			c := contention{
				seed: 1, kind: kind, clients: 1, distance: ms, length: 40 * sec,
				classes: []class{{"usual", 18, 2 * sec, 5 * ms}, {"hanging", 2, 2 * sec, time.Hour}},
			}
			// A few healthy calls time out behind the hanging holds, also if nothing is shed.
			healthy, unshed := c.run(t, config.ShedAuto)[0], c.run(t, config.ShedNever)[0]
			assert.LessOrEqual(t, healthy.failed(), unshed.failed())
			assert.Less(t, healthy.failedShare(), 0.15)
		})
	}
}

func TestFlashSaleFinishesInAnyFleet(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind                 string
		clients              int
		distance, wait, from time.Duration
		least                float64
	}{
		"FairAtADistance":      {"fair", 3, 20 * ms, 0, 2 * sec, 0.5},
		"FairWithWait":         {"fair", 3, 10 * ms, 500 * ms, 2 * sec, 0.65},
		"FairWithWaitFarAway":  {"fair", 3, 70 * ms, 500 * ms, 2 * sec, 0.25},
		"FairOverFiftyClients": {"fair", 50, ms, 0, 7 * sec, 0.7},
		"PlainFarAway":         {"plain", 3, 70 * ms, 0, 4 * sec, 0.2},
	} {
		virtual(t, name, func(t *testing.T) {
			s := single(t)
			s.relay.RoundTrip(c.distance)
			l, limit := sale(c.kind)
			l.phases = []phase{{5 * limit, c.from + 5*sec}}
			if c.wait > 0 {
				l.options = []redlatch.AcquireOption{redlatch.WithWait(c.wait)}
			}
			share := s.open(c.clients).offer(l).finishedRate(c.from, c.from+5*sec) / limit
			t.Log(name, share)
			assert.GreaterOrEqual(t, share, c.least)
			s.assertNothingLeft()
		})
	}
}

func TestFlashSaleFinishesLongWork(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "fair"} {
		for _, work := range size.Of([]time.Duration{400 * ms}, []time.Duration{300 * ms, 400 * ms}) {
			virtual(t, kind+"/"+work.String(), func(t *testing.T) {
				l, _ := sale(kind)
				limit := 1 / work.Seconds()
				l.work = work
				l.phases = []phase{{5 * limit, 20 * sec}}
				share := single(t).open(1).offer(l).finishedRate(5*sec, 20*sec) / limit
				t.Log(share)
				assert.GreaterOrEqual(t, share, 0.8)
			})
		}
	}
}

func TestPatientCallsDoNotEndTheShedding(t *testing.T) {
	t.Parallel()
	flood := contention{seed: 1, kind: "plain", clients: 1, distance: ms, length: 10 * sec, classes: []class{{"usual", 40, sec, 50 * ms}, {"patient", 5, 10 * sec, 50 * ms}}}
	virtual(t, flood.kind, func(t *testing.T) {
		all := flood.run(t, config.ShedAuto)
		share := (all[0].finishedRate(4*sec, flood.length) + all[1].finishedRate(4*sec, flood.length)) / 20
		t.Log(share)
		assert.GreaterOrEqual(t, share, 0.85)
	})
}

func TestSaleShedsOnlyCallsThatMayBeShed(t *testing.T) {
	t.Parallel()
	flood := contention{seed: 1, kind: "plain", clients: 1, distance: ms, length: 5 * sec, classes: []class{{"usual", 200, sec, 50 * ms}, {"patient", 2, 0, ms}}}
	virtual(t, "NoDeadline", func(t *testing.T) {
		assert.Zero(t, flood.run(t, config.ShedAuto)[1].failed())
	})
	virtual(t, "ShedNever", func(t *testing.T) {
		started := flood.run(t, config.ShedNever)[0].count(func(r *request) bool { return r.started })
		assert.Greater(t, started, 700, "nearly each call gets the lock just before its deadline")
	})
}
