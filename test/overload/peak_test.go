package overload_test

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
)

// peak is a load of 70 % of the server's limit, with a peak in between.
type peak struct {
	load
	times  float64       // the peak, as a multiple of the limit
	length time.Duration // of the peak; 0: see shortestPeak
	limit  float64       // sections a second
	least  float64       // the share of the limit that must finish in the peak
	within time.Duration // how long after the peak a new call may still fail
}

const before = sec // the peak

func newPeak(times float64) peak {
	return peak{
		load:  load{deadline: 500 * ms, work: 10 * ms},
		times: times, limit: size.Of(200.0, 500.0), least: 0.9, within: 2 * sec,
	}
}

// shortestPeak is the length of a peak in whose second half the clients must have adapted. By
// default they wait for late replies first.
func (s *site) shortestPeak() time.Duration {
	if s.shedding == config.ShedWhenSlow {
		return size.Of(3*sec, 5*sec)
	}
	return 6 * sec
}

// judge runs the peak. A section costs two scripts.
func (p peak) judge(s *site) requests {
	t := s.t
	p.length = cmp.Or(p.length, s.shortestPeak())
	s.relay.LimitScripts(int(2 * p.limit))
	p.phases = []phase{{0.7 * p.limit, before}, {p.times * p.limit, p.length}, {0.7 * p.limit, max(3*sec+p.work, p.within+sec)}}
	all := s.offer(p.load)
	end := before + p.length
	share := all.finishedRate(before+p.length/2, end) / p.limit
	recovery := max(all.lastFailure()-end, 0)
	t.Logf("finished %.2f of the limit; all calls succeed again after %v; %d connections", share, recovery.Round(ms), s.connections.Load())
	assert.GreaterOrEqual(t, share, p.least)
	assert.LessOrEqual(t, recovery, p.within)
	all.assertNoContention(t)
	s.assertNothingLeft()
	return all
}

func (s *site) assertNothingLeft() {
	time.Sleep(sec)
	for _, c := range s.clients {
		assert.Zero(s.t, c.Stats().InDoubt)
	}
	snapshot := s.server.Snapshot(s.t)
	mayStay := make(map[string]bool) // the counters of tokens and permits, and for a round the records
	for _, entry := range snapshot.Entries {
		mayStay[entry.Key] = entry.Type == "string" && entry.TTL == redistest.NoTTL || entry.IsRecord()
	}
	left := slices.DeleteFunc(fixture.Leftovers(snapshot), func(key string) bool {
		return !strings.Contains(key, "item:") || mayStay[key]
	})
	assert.Empty(s.t, left)
	isItemsRecord := func(e redistest.Entry) bool { return e.IsRecord() && strings.Contains(e.Key, "item:") }
	fixture.Until(s.t, func() bool { return !slices.ContainsFunc(s.server.Snapshot(s.t).Entries, isItemsRecord) }, "a record stays")
}

func virtual(t *testing.T, name string, test func(t *testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fixture.Virtual(t, test)
	})
}

// withEachEvidence runs a test with a server that reports its time, and with ShedWhenSlow behind a
// proxy whose limit the server does not report. The test passes its site through prepare.
func withEachEvidence(t *testing.T, name string, test func(t *testing.T, prepare func(*site) *site)) {
	virtual(t, name+"/Reported", func(t *testing.T) { test(t, func(s *site) *site { return s }) })
	virtual(t, name+"/ShedWhenSlow", func(t *testing.T) { test(t, (*site).behindProxy) })
}

func (s *site) behindProxy() *site {
	s.relay.HideLimit()
	s.shedding = config.ShedWhenSlow
	return s
}

func TestEachKindFinishesWorkInAPeak(t *testing.T) {
	t.Parallel()
	all := kinds()
	for _, kind := range slices.Sorted(maps.Keys(all)) {
		for name, times := range map[string]float64{"Twice": 2, "TenTimes": 10} {
			if times == 10 && kind != "plain" && !everyCombination {
				continue
			}
			withEachEvidence(t, kind+"/"+name, func(t *testing.T, prepare func(*site) *site) {
				p := newPeak(times)
				p.lock = all[kind]
				if times == 10 { // the requests of the first moment keep the server busy for two seconds
					p.length = size.Of(4500*ms, 5*sec)
				}
				p.judge(prepare(single(t)).open(3))
			})
		}
	}
}

func TestEachKindOfLimitFinishesWorkInAPeak(t *testing.T) {
	t.Parallel()
	usualKind := map[string]string{"WithWait": "fair", "TryLock": "multi", "NoLimit": "plain"}
	for name, options := range map[string][]redlatch.AcquireOption{
		"WithWait": {redlatch.WithWait(sec)}, "TryLock": {redlatch.WithWait(0)}, "NoLimit": nil,
	} {
		for _, kind := range []string{"plain", "fair", "multi"} {
			if kind != usualKind[name] && !everyCombination {
				continue
			}
			withEachEvidence(t, name+"/"+kind, func(t *testing.T, prepare func(*site) *site) {
				p := newPeak(2)
				p.deadline, p.options, p.lock = 0, options, kinds()[kind]
				s := prepare(single(t)).open(3)
				if s.shedding == config.ShedAuto {
					p.length = 12 * sec // without a deadline, replies count as late only after 0.75 s
				}
				all := p.judge(s)
				if options == nil {
					assert.Zero(t, all.failed())
				}
			})
		}
	}
}

func TestThirtyClientsFinishWorkInAPeak(t *testing.T) {
	t.Parallel()
	withEachEvidence(t, "plain", func(t *testing.T, prepare func(*site) *site) {
		p := newPeak(2)
		p.limit, p.least = 500, 0.8
		p.judge(prepare(single(t)).open(30))
	})
}

func TestMasterWithAReplicaFinishesWorkInAPeak(t *testing.T) {
	t.Parallel()
	for name, times := range map[string]float64{"Twice": 2, "TenTimes": 10} {
		withEachEvidence(t, name, func(t *testing.T, prepare func(*site) *site) {
			s, _ := withReplica(t)
			p := newPeak(times)
			p.length = 7 * sec // a batch shows only at its end that the server is slow
			p.judge(prepare(s).open(3))
		})
	}
}

// The load does not rise, so only the growing delay shows the overload.
func TestServerThatSlowsDownFinishesWork(t *testing.T) {
	t.Parallel()
	withEachEvidence(t, "plain", func(t *testing.T, prepare func(*site) *site) {
		s := prepare(single(t)).open(3)
		fixture.After(t, 2*sec, func() { s.relay.LimitScripts(400) })
		from := 6 * sec
		if s.shedding == config.ShedWhenSlow {
			from = 4 * sec
		}
		all := s.offer(load{phases: []phase{{250, from + 4*sec}}, deadline: 500 * ms, work: 10 * ms})
		assert.GreaterOrEqual(t, all.finishedRate(from, from+4*sec), 0.9*200)
		s.assertNothingLeft()
	})
}

func TestLongHoldsSurviveALongPeak(t *testing.T) {
	t.Parallel()
	withEachEvidence(t, "plain", func(t *testing.T, prepare func(*site) *site) {
		s := prepare(single(t)).open(3)
		var holds []*redlatch.Hold
		for i := range 60 {
			holds = append(holds, fixture.Take(t, rlock.New(s.clients[i%3], strings.Repeat("x", i+1))))
		}
		p := newPeak(2)
		p.length = 36 * sec
		p.judge(s)
		fixture.Release(t, holds...)
	})
}

// The releases of long work load the server after the peak, and the clients' shares depend on the
// order of goroutines. So one of the runs may take longer to recover.
func TestLongWorkFinishesInAPeak(t *testing.T) {
	t.Parallel()
	var slow atomic.Int32
	t.Cleanup(func() { assert.LessOrEqual(t, slow.Load(), int32(1), "runs that took over 2 s to recover") })
	for n := seed.Of(t); n < seed.Of(t)+size.Of[uint64](1, 3); n++ {
		withEachEvidence(t, strconv.FormatUint(n, 10), func(t *testing.T, prepare func(*site) *site) {
			p := newPeak(2)
			p.deadline, p.work, p.varies = 5*sec, 2*sec, true
			p.length, p.least, p.seed = 14*sec, 0.85, n
			s := prepare(single(t)).open(3)
			if s.shedding == config.ShedWhenSlow {
				p.within += p.work
			} else { // the default also serves the peak's late calls, up to their deadline
				p.within += p.deadline
			}
			if p.judge(s).lastFailure() > before+p.length+2*sec {
				slow.Add(1)
			}
		})
	}
}

func TestWorkFinishesBehindALimitThatTheServerDoesNotReport(t *testing.T) {
	t.Parallel()
	for _, deadline := range []time.Duration{500 * ms, 5 * sec} {
		for _, topology := range []string{"single", "primary"} {
			if topology == "primary" && deadline > sec && !everyCombination {
				continue
			}
			virtual(t, topology+"/"+deadline.String(), func(t *testing.T) {
				s := single(t)
				if topology == "primary" {
					s, _ = withReplica(t)
				}
				s.relay.HideLimit()
				hold := fixture.Take(t, rlock.New(s.open(3).clients[0], "long"))
				p := newPeak(2)
				p.deadline, p.length = deadline, 20*sec
				p.judge(s)
				fixture.Release(t, hold)
				time.Sleep(3 * sec)
				assert.Zero(t, s.log.Count("overload"))
				// A client that has tested the overload can begin to throttle a second time.
				began := s.log.Count("set LoadShedding to ShedWhenSlow")
				assert.InDelta(t, 4.5, began, 1.5, "once or twice for each of three clients")
				assert.Equal(t, began, s.log.Count("calls are no longer waiting"))
			})
		}
	}
}

// Behind a low limit, replies come late and with gaps. A new connection would get fresh credits,
// and add their requests to the backlog of the old connection.
func TestConnectionWithLateRepliesIsNotReplaced(t *testing.T) {
	t.Parallel()
	for _, deadline := range []time.Duration{sec, 2 * sec} {
		virtual(t, deadline.String(), func(t *testing.T) {
			const limit = 30 // sections a second
			s := single(t)
			s.relay.HideLimit()
			s.open(1).relay.LimitScripts(2 * limit)
			all := s.offer(load{deadline: deadline, work: 10 * ms, phases: []phase{{2 * limit, 25 * sec}}})
			assert.EqualValues(t, 2, s.connections.Load(), "the shared connection, and the synchronous one")
			assert.GreaterOrEqual(t, all.finishedRate(15*sec, 25*sec), 0.85*limit)
		})
	}
}
