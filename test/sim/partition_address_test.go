package sim_test

import (
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
)

// front is what stands before the servers where clients have one address only. It leads new
// connections to the newest master, some time after the promotion.
type front string

const (
	keeping front = "one address that keeps old connections" // as a Kubernetes Service
	cutting front = "one address that cuts old connections"  // as HAProxy with shutdown-sessions
)

const frontAddress = serverNetwork + "250:" + port

// frontEvery says which seeds have a front: REDLATCH_SEED=5 REDLATCH_EVERY=5 runs only these.
const frontEvery = 5

func drawShapeWithFront(w *world) shape {
	s := drawShape(w)
	s.mode, s.voters, s.quorum = oneOf(w, config.ModeMasterSlave, config.ModeReplicated), 0, 0
	s.front, s.oddity = oneOf(w, keeping, keeping, cutting), oneOf(w, "", "", "", noState)
	s.frontLag = oneOf(w, tick, time.Second, 3*time.Second, 8*time.Second)
	return s
}

func (s *site) frontLeadsTo(n *node) bool { return s.routes[frontAddress] == n.host }

func (s *site) moveFront(to *node) {
	s.change("the address leads to %v", to)
	s.locked(func() { s.counts["moves of the address"]++ })
	s.routes[frontAddress] = to.host
	for _, n := range s.members {
		if s.front == cutting && n != to {
			s.resetClients(n)
		}
	}
}

// forgetReplicasOf is for a server that becomes a master again, and has other replicas then.
func (s *site) forgetReplicasOf(n *node) {
	for _, v := range s.services {
		maps.DeleteFunc(v.met, func(pair [2]string, _ bool) bool { return pair[0] == n.address() })
	}
}

// lookThroughFront leaves a client with the one server that a new connection reaches.
func (s *site) lookThroughFront(v *service) {
	for _, n := range s.members {
		v.known[n.address()] = s.frontLeadsTo(n)
	}
}

// objectionBehindFront is objection for a write that some replicas lack. The client can't ask them,
// so each of them may have been promoted, whatever the other replicas acknowledge. A client that
// has never met such a replica at this master has no reason for a doubt.
func (s *site) objectionBehindFront(t *trusted, lacking []*node) string {
	for _, n := range lacking {
		switch {
		case !t.by.met[[2]string{t.writer.address(), n.address()}] || !t.writer.followers[n]:
		case s.warns(n, t.writer) && t.by.reached[n].by(t.written.Add(-backedFor)):
			return "the address had led to the successor for long"
		case len(t.terms) == 0 && !n.missing.IsZero() && !n.missing.lasts(silenceAwaited-tick):
			return n.name + " lacked the grant, and had not been missing for long"
		}
	}
	return ""
}

// mustFollowFront says whether a client has a reason to leave each other master, since it has met
// the newest master as a replica there. With SyncedSlavesOff, it does not look at replicas.
func (s *site) mustFollowFront(v *service) bool {
	return !slices.ContainsFunc(s.members, func(n *node) bool {
		misses := s.synced != config.SyncedSlavesOff && v.met[[2]string{n.address(), s.master.address()}]
		return n != s.master && n.follows == nil && !misses
	})
}
