package sim_test

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	connection "github.com/redlatch/redlatch/internal/conn"
)

// procedures are what an operator does to healthy servers. None of them excuses anything.
var procedures = []func(s *simulation, length time.Duration){
	(*simulation).switchOver, (*simulation).switchOver, (*simulation).restartReplica, (*simulation).hangReplica,
	(*simulation).exchangeNodes,
}

// isAvoidable says whether an error is one that planned work must never cause: the client has lost
// sight of its master, or could not renew a hold.
func isAvoidable(err error) bool {
	if strings.Contains(err.Error(), "behind that of the client") { // an Extend took longer than its own lease
		return false
	}
	// Only the renewal of a short lease asks for replicas. A call under that hold gets the loss as
	// its context's cause, which errors.Is does not see.
	if errors.Is(err, redlatch.ErrNotReplicated) || strings.Contains(err.Error(), redlatch.ErrNotReplicated.Error()) {
		return false
	}
	return errors.Is(err, connection.ErrNoMaster) || strings.Contains(err.Error(), "could not be renewed")
}

// isGivenUp says whether the others have marked the server as down.
func (h *host) isGivenUp() bool { return !h.absent.IsZero() && time.Since(h.absent) > downAfter }

// workOn begins a procedure on groups, unless one is under way there. The operator takes the next
// step when the replicas have been well for a while after length.
func (s *simulation) workOn(length time.Duration, groups ...*group) bool {
	if slices.ContainsFunc(groups, func(g *group) bool { return g.busy }) {
		return false
	}
	length += recount + commandTimeout
	s.extendFaults(length)
	for _, g := range groups {
		g.busy = true
		s.after(length, func() { g.busy = false })
	}
	return true
}

func (s *simulation) aReplica(g *group) *host {
	replicas := slices.DeleteFunc(slices.Clone(g.hosts), func(h *host) bool { return h == g.master })
	return replicas[s.rnd.IntN(len(replicas))]
}

// switchOver is SENTINEL FAILOVER, or CLUSTER FAILOVER TAKEOVER. Nobody tells the old master at
// first: it goes on, and so do its other replicas. One sentinel knows of it before the others.
func (s *simulation) switchOver(length time.Duration) {
	const step = learnWithin / 3
	g := s.groups[s.rnd.IntN(len(s.groups))]
	old, next := g.master, s.aReplica(g)
	promoted := s.upTo(step)
	named := promoted + s.upTo(step)
	demoted := named + learnWithin + length
	if !s.workOn(demoted, g) {
		return
	}
	s.log("an operator replaces %s by %s", old.name, next.name)
	leader := s.rnd.IntN(3)
	for i, view := range s.sentinels {
		learns := named + s.upTo(step)
		if i == leader {
			view.leads, learns = old, named
			s.after(named+learnWithin, func() { view.leads = nil })
		}
		s.after(learns, func() { view.master, view.epoch = next, view.epoch+1 })
	}
	s.after(promoted, func() {
		s.log("%s becomes the master", next.name)
		next.source.end()
		next.source = nil
		next.server.Promote()
		g.master, s.failedOver, s.masters = next, time.Now(), nil
		s.announce(func(l *layout) { l.masters[g.number], l.epochs[g.number] = next, l.newEpoch() }, next)
		s.makeBusy()
	})
	for _, h := range g.hosts {
		if h != old && h != next {
			s.after(named+s.upTo(learnWithin), func() { h.source.end(); s.follow(h, next) })
		}
	}
	s.after(demoted, func() {
		s.log("%s becomes a replica", old.name)
		s.resetAll(old)
		s.follow(old, next)
	})
}

// takeOut stops a replica, which comes back without its data.
func (s *simulation) takeOut(h *host, length time.Duration, back func()) {
	h.source.end()
	h.absent = time.Now()
	s.stop(h, length)
	s.after(length, func() {
		h.absent = time.Time{}
		h.server.Clear()
		back()
		s.follow(h, h.group.master)
	})
}

func (s *simulation) restartReplica(length time.Duration) {
	if g := s.groups[s.rnd.IntN(len(s.groups))]; s.workOn(length, g) {
		s.takeOut(s.aReplica(g), length, func() {})
	}
}

func (s *simulation) hangReplica(length time.Duration) {
	if g := s.groups[s.rnd.IntN(len(s.groups))]; s.workOn(length, g) {
		h := s.aReplica(g)
		s.log("%s hangs for %v", h.name, length)
		h.absent, h.frozen = time.Now(), time.Now().Add(length)
		s.after(length, func() { h.absent = time.Time{} })
	}
}

// exchangeNodes replaces all replicas of a cluster, or all sentinels, by servers with other ids.
func (s *simulation) exchangeNodes(length time.Duration) {
	if !s.workOn(length, s.groups...) {
		return
	}
	for _, h := range s.hosts {
		switch {
		case h.group == nil:
			s.log("%s is replaced", h.name)
			s.resetAll(h)
			h.exchanged++
		case s.layout != nil && h != h.group.master:
			h.forgotten = true
			s.takeOut(h, length, func() { h.forgotten, h.exchanged = false, h.exchanged+1 })
		}
	}
}
