package sim_test

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/memredis"
	"github.com/redlatch/redlatch/internal/testkit/gated"
)

// In these schedules, careless workers update a counter behind a gate while servers lose data.
// Locks promise little then, so package gated is the only judge.

const gatedLock = "order:fenced"

// dataLosses are the ways to lose the counter of the tokens, or its last changes.
var dataLosses = map[string]func(*simulation, time.Duration){
	"restart": (*simulation).loseData, "old snapshot": (*simulation).restoreSnapshot, "flush": (*simulation).flush,
	"eviction": (*simulation).evict, "failover": (*simulation).failOver,
}

func TestGate_LosesNoUpdateWithClockTokens(t *testing.T) {
	runSchedules(t, usualSchedules/4, gateWithClockTokens)
}

func gateWithClockTokens(seed uint64) outcome {
	return simulateGate(seed, false, slices.Sorted(maps.Keys(dataLosses))...)
}

// The judge must be able to fail. A counter that begins far ahead of the clock only counts, and
// repeats its tokens after a loss, as Java's does.
func TestGate_LosesUpdatesWithCountedTokens(t *testing.T) {
	// Each search begins at a seed that is likely to end it.
	for loss, first := range map[string]uint64{"restart": 9, "old snapshot": 30, "flush": 6, "eviction": 33, "failover": 146} {
		t.Run(loss, func(t *testing.T) {
			for seed := first; seed < 2000; seed++ {
				o := runSeed(t, seed, func(seed uint64) outcome { return simulateGate(seed, true, loss) })
				if o.calls["lost update"] > 0 {
					require.NotEmpty(t, o.faults)
					t.Logf("seed %d: %s", seed, o.faults[0])
					return
				}
			}
			t.Error("the judge has found no lost update")
		})
	}
}

func simulateGate(seed uint64, counted bool, losses ...string) outcome {
	s := newSimulation(seed)
	restore := followSeed(seed)
	defer restore()
	s.ownClocks, s.names = true, []string{gatedLock}
	servers := s.open(gatedLock)
	s.peaceful, s.planned = false, false
	synced := []config.SyncedSlaves{config.SyncedSlavesAny, config.SyncedSlavesOff}[s.rnd.IntN(2)]
	idle := time.Duration(s.rnd.IntN(2)) * time.Minute
	s.configure = func(c *config.Config) {
		c.CheckLockSyncedSlaves, c.TokenIdleAfter = synced, idle
	}
	var counter gated.Counter
	// A write to a master schedules replication events, which only the driver may do. So a worker
	// only asks for the write.
	var raiseCounter atomic.Bool
	part := repeats(func(w *worker, ctx context.Context) {
		raiseCounter.Store(counted)
		w.updateBehindGate(ctx, &counter)
	})
	for range 3 {
		s.troupe(servers, part, part) //nolint:gocritic // two workers, so that the lock is also handed off
	}
	// The clocks drift apart, but by less than a failover takes: the tokens need that. A slot moves
	// in no time, so none moves here.
	if s.replicated() {
		s.idle(2*lateBy + s.upTo(15*time.Second))
	}
	others := []func(*simulation, time.Duration){(*simulation).resetSome, (*simulation).holdSome, (*simulation).freezeProcess}
	for range 4 {
		s.planFault(dataLosses[losses[s.rnd.IntN(len(losses))]])
	}
	s.planFault(others[s.rnd.IntN(len(others))])
	s.runProcesses(func() {
		if raiseCounter.Swap(false) {
			s.countFromAhead()
		}
	})

	v := counter.Verdict()
	s.calls["update"], s.calls["refused by the gate"], s.calls["lost update"] = v.Written, v.Refused, len(v.LostUpdates)
	for _, fault := range v.Faults() {
		s.fail("%s", fault)
	}
	return s.outcome()
}

// countFromAhead sets a counter that is missing, or follows the clock, to a token of the year 2096.
func (s *simulation) countFromAhead() {
	_, _ = s.groupOf(gatedLock).master.server.Do("EVAL",
		"if tonumber(redis.call('get', KEYS[1]) or 0) < 4e15 then redis.call('set', KEYS[1], ARGV[1]) end",
		"1", config.Prefixed(config.TokenPrefix, gatedLock), "4000000000000000")
}

func (s *simulation) planFault(fault func(*simulation, time.Duration)) {
	begin, length := s.upTo(2*watchdogTimeout), s.upTo(watchdogTimeout)
	s.extendFaults(begin + length)
	s.after(begin, func() { fault(s, length) })
}

// updateBehindGate never asks whether its hold is still valid. Its token can be that of a re-entry
// or of a ticket.
func (w *worker) updateBehindGate(ctx context.Context, counter *gated.Counter) {
	l := fencedlock.New(w.p.clients[0], gatedLock)
	drawn := make(map[int64]time.Time) // when the call began that got each token first
	update := func(call string, take func() (*redlatch.Hold, error), then func(*redlatch.Hold)) {
		called := time.Now()
		hold, err := take()
		w.p.s.result(w, call, err)
		if err != nil {
			return
		}
		if first, kept := drawn[hold.Token()]; kept && call == "enter" {
			called = first
		}
		drawn[hold.Token()] = called
		counter.Update(hold.Token(), called.Add(-w.p.s.skew()), func() {
			w.pause([]time.Duration{w.pace, w.pace, watchdogTimeout}[w.rnd.IntN(3)])
		})
		then(hold)
		w.p.s.result(w, "unlock", hold.Unlock(w.p.life))
	}
	update("lock", func() (*redlatch.Hold, error) { return l.Lock(ctx, w.terms().opts...) }, func(hold *redlatch.Hold) {
		switch w.rnd.IntN(6) {
		case 0:
			update("enter", func() (*redlatch.Hold, error) { return l.Lock(hold.Context()) }, func(*redlatch.Hold) {})
		case 1:
			if ticket, err := hold.Detach(ctx, watchdogTimeout); err == nil {
				update("resume", func() (*redlatch.Hold, error) { return l.Resume(ctx, ticket) }, func(*redlatch.Hold) {})
			}
		}
	})
}

// skew is how much the clocks of the servers differ now.
func (s *simulation) skew() (most time.Duration) {
	for _, a := range s.hosts {
		for _, b := range s.hosts {
			most = max(most, a.clock.Now().Sub(b.clock.Now()))
		}
	}
	return most
}

// restoreSnapshot restarts a server after a while, with the data that it has now.
func (s *simulation) restoreSnapshot(age time.Duration) {
	if s.replicated() {
		return
	}
	h := s.aHost()
	var snapshot memredis.Change
	h.server.Attach(memredis.Link{Send: func(all memredis.Change) { snapshot = all }}).Detach()
	s.after(age, func() {
		s.log("%s restarts with the data of %v ago", h.name, age)
		s.resetAll(h)
		h.server.Clear()
		h.server.Apply(snapshot)
	})
}

func (s *simulation) flush(time.Duration) {
	h := s.groupOf(gatedLock).master
	s.log("%s is flushed", h.name)
	_, _ = h.server.Do("FLUSHALL")
}

// evict takes the counter away, and the lock at another time.
func (s *simulation) evict(within time.Duration) {
	for _, key := range []string{config.Prefixed(config.TokenPrefix, gatedLock), gatedLock} {
		s.after(s.upTo(within+1), func() {
			s.log("%s is evicted", key)
			_, _ = s.groupOf(key).master.server.Do("DEL", key)
		})
	}
}
