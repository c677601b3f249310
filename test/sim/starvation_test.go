package sim_test

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
)

const (
	// oneTurn is how far apart two sections must begin to count as two turns. A series of hand-offs
	// is no longer.
	oneTurn = config.DefaultHandOffWindow
	// mostTurns is how many turns of others can pass over one of four processes that waits: those
	// of the three before it, the one under way, and the same again, since a call here needs the
	// lock some requests before it is in the line.
	mostTurns = 8
)

// tally counts turns.
type tally struct {
	turns  int
	last   time.Time  // when the last one began
	inside []*section // at that time
}

// count is called when a section begins, and says whether that is a new turn. The turn of readers
// lasts until those have left who were inside at its beginning: nobody could have come before.
func (t *tally) count(inside []*section) bool {
	if time.Since(t.last) < oneTurn || slices.ContainsFunc(t.inside, func(one *section) bool { return slices.Contains(inside, one) }) {
		return false
	}
	*t = tally{t.turns + 1, time.Now(), inside}
	return true
}

// checkTurns counts a new section against the processes that need its lock. Only stories have
// enough sections to get to the bound.
func (s *simulation) checkTurns(one *section) {
	var inside []*section
	for _, p := range s.processes {
		for _, w := range p.workers {
			inside = append(inside, w.inside...)
		}
	}
	s.turns.count(inside)
	for _, p := range s.processes {
		needs := slices.ContainsFunc(p.workers, func(w *worker) bool { return w.needs == one.lock })
		switch {
		case p == one.worker.p || p.killed || !needs:
			p.passed = tally{}
		case p.passed.count(inside) && p.passed.turns == mostTurns+1:
			s.fail("%s waits for %s, and was passed over in %d turns", p.name, one.lock, p.passed.turns)
		}
	}
}

// lockIsBusy: two to four processes want one lock again and again. Each has its own distance, its
// own number of callers and its own length of sections. Some pause, so their subscriptions linger.
// The fair lock has an order instead of turns, and the waiters of a spin lock do not listen.
func (s *simulation) lockIsBusy() {
	const ms = time.Millisecond
	name := []string{"order:plain", "order:fenced", "order:grouped", "order:read-write"}[s.rnd.IntN(4)]
	servers := s.singleServers
	switch s.rnd.IntN(4) {
	case 0:
		s.stage(0, name)
		s.buildSentinel()
		servers = s.sentinelServers
	case 1:
		s.stage(0, name)
		s.buildCluster()
		servers = s.clusterServers
	default:
		s.stage(1, name)
	}
	for range 2 + s.rnd.IntN(3) {
		l := lock{name: name, shared: name == "order:read-write" && s.rnd.IntN(2) == 0, values: []string{"a", "b"}}
		work := []time.Duration{10 * ms, 30 * ms, 100 * ms, time.Second}[s.rnd.IntN(4)]
		if l.shared { // beside longer reads, other readers may stop standing back before the lock is free
			work = min(work, 100*ms)
		}
		rest := []time.Duration{1, 1, 300 * ms}[s.rnd.IntN(3)]
		p := s.cast(1+s.rnd.IntN(3), func(w *worker) {
			for ; w.goesOn(name); w.pause(rest) {
				w.keep(w.p.life, l.of(w.p), ms+time.Duration(w.rnd.Int64N(int64(work))))
				w.set(func() { w.needs = "" })
			}
		})
		p.servers, p.distance = servers(p), s.upTo(6*ms)
	}
}

// goesOn says whether the worker asks for the lock once more: until there were enough turns to
// starve somebody.
func (w *worker) goesOn(lock string) (more bool) {
	w.set(func() {
		if more = w.p.s.turns.turns < 5*mostTurns; more {
			w.needs = lock
		}
	})
	return more
}
