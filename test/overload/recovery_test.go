package overload_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// These seeds fail if the evidence of late replies never expires. See chosenSituations.
var chosenEpisodes = map[string][]uint64{"plain": {236}, "fair": {31}, "grouped": {67}, "permit": {159}}

func TestPastTroubleDoesNoHarm(t *testing.T) {
	t.Parallel()
	judgeEach(t, *situations, chosenEpisodes, func(t *testing.T, seed uint64, kind string) (verdict, float64) {
		e := drawEpisode(seed)
		e.kind = cmp.Or(kind, e.kind)
		return e.judge(t)
	})
}

// Replies miss the narrow window's target, but are so quick that throttling seems to help.
func TestWindowWidensOnASlowerRouteAfterASpike(t *testing.T) {
	t.Parallel()
	for name, e := range map[string]episode{
		"IdleServer":         {after: []time.Duration{60 * ms}},
		"BesideOtherScripts": {after: []time.Duration{60 * ms}, neighbour: true},
		"AbandonedCalls":     {after: []time.Duration{110 * ms}}, // their replies are noticed late
		"WithReplica":        {after: []time.Duration{25 * ms}, replica: true},
		"UnevenRoute":        {after: []time.Duration{100 * ms, 70 * ms, 100 * ms, 35 * ms}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e.kind, e.clients, e.rate, e.limit = "plain", 1, 100, 300*ms
			e.before, e.trouble, e.lasts, e.delay = ms, "spike", 2*sec, 600*ms
			v, _ := e.judge(t)
			assert.Equal(t, unharmed, v)
		})
	}
}

// judge compares the clients that have lived through the trouble with new ones. A slower median is
// a slight harm.
func (e episode) judge(t *testing.T) (verdict, float64) {
	var old, fresh requests
	fixture.Virtual(t, func(t *testing.T) { old, fresh = e.run(t) })
	finished := func(r *request) bool { return r.finished }
	done, possible := float64(old.count(finished)), float64(fresh.count(finished))
	loss := max(possible-done, 0) / float64(len(fresh))
	report := fmt.Sprintf("of %d calls, old clients finish %v with a median of %v, and new clients %v with %v: %v",
		len(fresh), done, old.medianWait(), possible, fresh.medianWait(), e)
	switch fewer := done < 0.95*possible; {
	case possible < 0.9*float64(len(fresh)):
		return failsAnyway, 0
	case fewer && e.leftToTheSetting(fresh):
		t.Logf("the route looks like a queue: %s", report)
		return excused, loss
	case fewer && e.staysOverloadedUnthrottled(t):
		t.Logf("the same happens with ShedNever: %s", report)
		return failsAnyway, 0
	case fewer && (e.canLookLikeAQueue() || fresh.medianWait() > min(e.limit, 1500*ms)/2):
		t.Logf("known harm: %s", report)
		return knownHarm, loss
	case fewer:
		t.Error(report)
		return harmed, loss
	case old.medianWait() > fresh.medianWait()*3/2+5*ms:
		t.Log(report)
		return slightlyHarmed, loss
	default:
		return unharmed, 0
	}
}

// canLookLikeAQueue reports whether the server can report itself busy, or the route is uneven.
func (e episode) canLookLikeAQueue() bool { return e.usage > 0 || e.neighbour || len(e.after) > 1 }

// leftToTheSetting reports whether the route alone makes replies late or nearly late, and that
// looks like a queue. The clients then find evidence of an overload, with or without the trouble.
func (e episode) leftToTheSetting(fresh requests) bool {
	late := fresh.count(func(r *request) bool { return r.granted-r.arrived > min(e.limit, 1500*ms)*2/5 })
	return e.canLookLikeAQueue() && late > len(fresh)/100
}

// staysOverloadedUnthrottled reports whether the trouble also outlasts its cause with ShedNever. An
// abandoned call of a fair lock costs more scripts than a successful one, which is too much for a
// server that was well over half busy.
func (e episode) staysOverloadedUnthrottled(t *testing.T) bool {
	if e.kind != "fair" || e.usage <= 0.5 {
		return false
	}
	var old requests
	e.shedding = config.ShedNever
	fixture.Virtual(t, func(t *testing.T) { old, _ = e.run(t) })
	return old.failedShare() > 0.05
}

// medianWait is the median time until the grant, of the requests that have finished.
func (all requests) medianWait() time.Duration {
	var waits []time.Duration
	for _, r := range all {
		if r.finished {
			waits = append(waits, r.granted-r.arrived)
		}
	}
	if len(waits) == 0 {
		return 0
	}
	slices.Sort(waits)
	return waits[len(waits)/2].Round(ms)
}

// Each client has a credit or two, and so keeps doubting the overload.
func TestFleetBehindAHiddenLimitFinishesMostWork(t *testing.T) {
	t.Parallel()
	const capacity, from, length = 200, 8 * sec, 28 * sec
	for _, clients := range size.Of([]int{10}, []int{3, 10, 20}) {
		for seed := range size.Of[uint64](1, 5) {
			fixture.Virtual(t, func(t *testing.T) {
				s := single(t).open(clients)
				s.relay.LimitScripts(2 * capacity)
				s.relay.HideLimit()
				calls := s.offer(load{seed: seed + 1, phases: []phase{{50, 2 * sec}, {2 * capacity, length - 2*sec}}, deadline: 500 * ms})
				finished := calls.count(func(r *request) bool { return r.finished && r.arrived > from })
				share := float64(finished) / capacity / (length - from).Seconds()
				t.Logf("%d clients finish %.2f of the limit", clients, share)
				assert.Greater(t, share, 0.8)
			})
		}
	}
}

// Without a replica, the client keeps tracking its releases, and repeats them all when its
// connection breaks. If that silences the next connection too, it repeats them again.
func TestRepeatedReleasesDoNotKeepASlowServerOverloaded(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s, servers := withReplica(t)
		s.open(1)
		servers.Replicas()[0].Kill(t)
		time.Sleep(2 * failoverPause)
		calls := s.offer(load{phases: []phase{{100, 6 * sec}}, deadline: 10 * sec})
		require.Zero(t, calls.failed())

		s.relay.LimitScripts(200)
		s.scripts.Store(0)
		s.relay.Cut()
		fixture.Until(t, func() bool { return s.scripts.Load() > 0 }, "the first repeated release")
		time.Sleep(200 * ms)
		require.Less(t, s.scripts.Load(), int64(200), "a second of the server's time")
		time.Sleep(10 * sec)
		require.GreaterOrEqual(t, s.scripts.Swap(0), int64(len(calls)))
		time.Sleep(10 * sec)
		assert.Zero(t, s.scripts.Load())
	})
}
