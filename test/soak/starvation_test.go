//go:build unix

package soak

import (
	"strings"
	"time"

	"github.com/redlatch/redlatch/config"
)

const (
	// oneTurn is how far apart two sections must begin to count as two turns. A series of hand-offs
	// is no longer.
	oneTurn = int64(config.DefaultHandOffWindow)
	// mostTurns is how many turns of Go processes can pass over a process that waits. The simulation
	// has the same bound, and its reasons (test/sim/starvation_test.go).
	mostTurns = 60
)

// processOf is the process of a worker.
func processOf(worker string) string {
	process, _, _ := strings.Cut(worker, "/")
	return process
}

// noteWait keeps a call that has waited for so long that its process surely listened. It may have
// failed: a waiter that starves until the end of the run has no section.
func (v *verdict) noteWait(r *record) {
	if r.At-r.Call <= v.lease/4 {
		return
	}
	if v.waiting[r.Lock] == nil {
		v.waiting[r.Lock] = make(map[string][]span)
	}
	process := processOf(r.Worker)
	v.waiting[r.Lock][process] = append(v.waiting[r.Lock][process], span{r.Call, r.At})
}

// judgeTurns looks for processes that were passed over too often. The fair lock has an order
// instead of turns, and a multi-lock also waits for those who have only a part of it.
func (v *verdict) judgeTurns(name string, kind int, list []*section) {
	if kind == fair || kind == multi {
		return
	}
	for process, calls := range v.waiting[name] {
		turns, during := v.passedOver(process, merge(calls), list)
		v.passed = max(v.passed, turns)
		if turns > mostTurns {
			v.failWait("%s: %s was passed over in %d turns, for %v from %d",
				name, process, turns, time.Duration(during.to-during.from), during.from)
		}
	}
}

// passedOver finds the most turns that others had while a process waited, between two of its own.
// The calls of Java give up early, so all calls in between count together.
func (v *verdict) passedOver(process string, waits []span, list []*section) (most int, during span) {
	var turns int
	var counted span // from the first of these turns to the last
	// A turn of readers lasts until those have left who were inside at its beginning.
	var readUntil, turnUntil int64
	for _, s := range list {
		if s.shared {
			readUntil = max(readUntil, s.wrote)
		}
		switch call := (span{s.entered - oneTurn, s.entered}); {
		case processOf(s.owner) == process:
			turns = 0
		case inJava(s.owner): // it never stands back, so it can use up what Go leaves to the waiter
			turns = 0
		case call.touches(v.faults):
			turns = 0
		case s.once, call.outside(waits) > 0:
		case call.touches(v.stalls[process]): // it could not have come in time
		case turns == 0 || s.entered >= turnUntil:
			turnUntil = max(s.entered+oneTurn, readUntil)
			turns++
			if turns == 1 {
				counted.from = s.entered
			}
			counted.to = s.entered
			if turns > most {
				most, during = turns, counted
			}
		}
	}
	return most, during
}

// touches says whether some of the time is in one of the others, which are in order.
func (s span) touches(others []span) bool { return s.outside(others) < s.to-s.from }
