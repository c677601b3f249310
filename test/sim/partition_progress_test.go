package sim_test

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
)

func (s *site) longestStall() time.Duration {
	if s.voters == 0 {
		return silenceAwaited + 3*time.Second
	}
	return 3 * time.Second
}

func (s *site) judgeProgress(v *service) {
	v.served.note(!v.opened.IsZero() && s.mustServe(v))
	if !s.isSettled(v) {
		return
	}
	s.counts["ticks in which locks had to work"]++
	if !s.quiet && time.Since(v.lastLock) > s.longestStall() {
		s.fail("locks stop: at %v, %v has had none since %v, and has reached a backed master since %v: %v",
			time.Since(s.began), v, latest(v.lastLock, s.began).Sub(s.began), v.served.Sub(s.began), v.lastErr)
	}
	if s.front != "" && !s.quiet && v.lastMaster != nil && v.lastMaster != s.master {
		s.fail("old master: at %v, %v still locks at %v, and the address has led to %v since %v",
			time.Since(s.began), v, v.lastMaster, s.master, v.served.Sub(s.began))
	}
	if s.changed.IsZero() && v.lastTook >= 2*farAway {
		s.fail("slow lock: %v has waited %v although all is well", v, v.lastTook)
	}
}

func (s *site) isSettled(v *service) bool {
	allowed := s.longestStall()
	knowsOldMaster := v.lastMaster != s.master && (v.lastMaster != nil || v.started.Before(s.master.promoted))
	if s.mode == config.ModeCluster && knowsOldMaster {
		// A cluster is scanned seldom, so a client looks for a new master when a request times out.
		allowed += config.DefaultTimeout
	}
	if time.Since(v.mayHang) < config.DefaultConnectTimeout+backedFor {
		return false
	}
	return v.served.lasts(allowed+tick) && time.Since(s.changed) > allowed
}

func (*site) serves(n *node) bool {
	return n.runs() && !n.loads() && n.follows == nil && (n.bus == nil || !n.bus.minority.After(time.Now()))
}

// mustServe says whether a client reaches a backed master that has the replicas which it demands.
func (s *site) mustServe(v *service) bool {
	m := s.master
	copies := count(s.members, func(n *node) bool { return n.follows == m && n.promotable() && !n.well.IsZero() })
	away := func(n *node) bool {
		moved := n.bus != nil && n.bus.peers[n].address != n.address() // one is missing at its old address
		return n != m && (n.follows != m || n.well.IsZero() || moved)
	}
	switch {
	case !s.serves(m) || !s.isSureOfMaster(v) || copies < s.synced.Count():
		return false
	case v.lastMaster == m && !slices.ContainsFunc(s.members, away):
		return true // all replicas acknowledge, so no voter is needed
	case s.front != "":
		return s.mustFollowFront(v)
	case s.voters == 0: // nobody says which of two masters is the right one
		return count(s.members, func(n *node) bool { return n.follows == nil }) == 1 &&
			(s.mode == config.ModeReplicated || m == s.members[0])
	}
	return 2*count(s.nodes, func(n *node) bool { return s.backs(v, n) }) >= s.voters
}

// isSureOfMaster says whether a client can find the master, and has no word against it.
func (s *site) isSureOfMaster(v *service) bool {
	m := s.master
	if m.bus != nil && v.lastMaster != m && !v.scanned[m.address()] && v.listed[m].IsZero() {
		return false // nobody can tell the client where the new master is
	}
	// A promoted replica that falls silent can still be named as the master.
	rival := slices.ContainsFunc(s.members, func(n *node) bool { return time.Since(v.rival[n]) < silenceAwaited })
	return v.sees(m) && v.warned[m].IsZero() && !rival
}

// backs says whether a client can find that a voter hears from the master.
func (s *site) backs(v *service, n *node) bool {
	m := s.master
	hears := func(n *node) bool { return n.watch.master == m && s.talks(n, m) }
	switch {
	case n.bus != nil:
		return m.bus.owners[n.shard] == n && v.sees(n) && !n.loads() && n.follows == nil &&
			n.bus.owners[0] == m && !s.doubts(n, m) && (n == m || s.gossips(n, m))
	case n.watch == nil || !hears(n):
		return false
	}
	return v.sees(n) || slices.ContainsFunc(s.watchers, func(over *node) bool {
		return v.sees(over) && hears(over) && over.watch.known[n] != nil && s.talks(over, n)
	})
}
