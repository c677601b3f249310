package sim_test

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
)

// recoverWithin is how soon locks work again after the last fault or change of roles.
const recoverWithin = 3 * time.Second

// longestStall includes the failover pause, where there is one.
func (s *site) longestStall() time.Duration {
	if s.voters == 0 {
		return failoverPause + recoverWithin
	}
	return recoverWithin
}

// timeToRecover also includes the request that must time out first, where there is one.
func (s *site) timeToRecover(v *service) time.Duration {
	if s.awaitsTimeout(v) {
		return s.longestStall() + config.DefaultTimeout
	}
	return s.longestStall()
}

// awaitsTimeout says whether a cluster's client may still send its requests to an old master.
func (s *site) awaitsTimeout(v *service) bool {
	return s.mode == config.ModeCluster && v.lastMaster != s.master && (v.lastMaster != nil || v.started.Before(s.master.promoted))
}

// judgeProgress applies the rules on progress.
func (s *site) judgeProgress(v *service) {
	v.served.note(!v.opened.IsZero() && s.mustServe(v))
	if slices.ContainsFunc(s.members, func(n *node) bool { return time.Since(v.rival[n]) < failoverPause }) {
		v.rivalStood = time.Now()
	}
	if s.mode == config.ModeCluster && s.halfNameAnOldAddress(v) {
		v.misdirected = time.Now()
	}
	if !s.isCalm(v, recoverWithin) {
		return
	}
	s.counts["ticks in which locks had to work"]++
	if !s.quiet && time.Since(v.lastLock) > recoverWithin {
		s.object(objection{rule: locksStop, client: v}, "%v has had none since %v, and has reached a backed master since %v: %v",
			v, latest(v.lastLock, s.began).Sub(s.began), v.served.Sub(s.began), v.lastErr)
	}
	if s.front != "" && !s.quiet && v.lastMaster != nil && v.lastMaster != s.master {
		s.object(objection{rule: oldMaster, client: v}, "%v still locks at %v, and the address has led to %v since %v",
			v, v.lastMaster, s.master, v.served.Sub(s.began))
	}
	if s.changed.IsZero() && v.lastTook >= 2*farAway {
		s.object(objection{rule: slowLock, client: v}, "%v has waited %v although all is well", v, v.lastTook)
	}
}

func (s *site) halfNameAnOldAddress(v *service) bool {
	m := s.master
	answers := func(n *node) bool { return n != m && n.bus != nil && v.sees(n) && !n.loads() }
	stale := count(s.nodes, func(n *node) bool { return n.bus != nil && n.bus.peers[m].address != m.address() && answers(n) })
	return stale > 0 && 2*stale >= count(s.nodes, answers)
}

// isCalm says whether a client has reached a backed master, and nothing has changed, for some time.
func (s *site) isCalm(v *service, d time.Duration) bool {
	return v.served.lasts(d+tick) && time.Since(s.changed) > d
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
	if m.bus != nil && v.lastMaster != m && !v.scanned[m.address()] && v.listed[m.address()].IsZero() {
		return false // nobody can tell the client where the new master is
	}
	return v.sees(m) && v.warned[m].IsZero()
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
