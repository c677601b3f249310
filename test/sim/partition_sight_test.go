package sim_test

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/memredis"
)

// sight is the most that a client can know, if it asks everybody whom it reaches all the time.
type sight struct {
	known    map[string]bool        // addresses
	reached  map[*node]*since       // it answers
	answered map[*node]time.Time    // when it did so last, or refused a connection
	heard    map[[2]*node]time.Time // when a master was heard last by a voter

	onTheWay map[*node]map[[2]*node]time.Time // the same, as each server has put it into its replies

	warned map[*node]*since    // somebody says that this master is being replaced, or has been
	rival  map[*node]time.Time // when it has said that it is promoted, if that was its last word
	served since               // it reaches a backed master

	atMaster since            // the master works, and the client reaches it through the front
	crowned  *memredis.Server // the master's process at the last tick
	shown    *memredis.Server // the successor of its master that a new connection has reached last
	mayHang  time.Time        // when a balancer last offered a server that is silent for this client

	// What a cluster's client must know, although it only scans now and then.

	scanned map[string]bool    // addresses
	listed  map[*node]*since   // a node at such an address answers, and has this one's address
	met     map[[2]string]bool // the addresses of a master, and of a replica that it listed at a write
}

func newSight() sight {
	return sight{
		known: make(map[string]bool), answered: make(map[*node]time.Time), reached: make(map[*node]*since),
		onTheWay: make(map[*node]map[[2]*node]time.Time),
		heard:    make(map[[2]*node]time.Time), warned: make(map[*node]*since), rival: make(map[*node]time.Time),
		scanned: make(map[string]bool), listed: make(map[*node]*since), met: make(map[[2]string]bool),
	}
}

func (v *service) sees(n *node) bool { return v.known[n.address()] && v.s.reaches(v, n) }

// look brings a client's sight up to date.
func (s *site) look(v *service) {
	if s.front != "" {
		s.lookThroughFront(v)
	}
	for _, n := range s.nodes {
		if v.reached[n] == nil {
			v.reached[n], v.warned[n], v.listed[n] = new(since), new(since), new(since)
		}
		if v.sees(n) || s.refused(v, n) {
			v.answered[n] = time.Now()
			delete(v.rival, n)
		}
		if v.sees(n) && slices.Contains(s.members, n) && s.warns(n, s.master) {
			v.rival[n] = time.Now()
		}
		v.reached[n].note(v.sees(n))
		if v.getsThrough(n) && !n.loads() {
			s.noteVotes(v, n)
		}
		if v.sees(n) && !n.loads() {
			v.listen(n)
		}
	}
	for _, master := range s.members {
		v.warned[master].note(slices.ContainsFunc(s.nodes, func(n *node) bool { return v.sees(n) && s.warns(n, master) }))
	}
}

// noteScans notes the addresses that a cluster's client has got when it opened, or that were on
// offer for a whole interval between two scans.
func (s *site) noteScans(v *service) {
	for _, n := range s.nodes {
		address := n.address()
		v.listed[n].note(slices.ContainsFunc(s.nodes, func(by *node) bool {
			return by.bus != nil && v.scanned[by.address()] && v.sees(by) && !by.loads() &&
				by.bus.peers[n] != nil && by.bus.peers[n].address == address
		}))
		if v.known[address] && !v.opened.lasts(tick) || v.listed[n].lasts(scanEvery) {
			v.scanned[address] = true
		}
	}
}

// getsThrough says whether a client's requests get to a server. The replies may be held up.
func (v *service) getsThrough(n *node) bool {
	return v.known[n.address()] && n.runs() &&
		!slices.ContainsFunc(v.s.barriers, func(b *barrier) bool { return b.stops(v, n) && b.manner != repliesOnly })
}

// noteVotes notes from which masters a server has heard. The client learns that when it sees the
// server, which can be later.
func (s *site) noteVotes(v *service, n *node) {
	if v.onTheWay[n] == nil {
		v.onTheWay[n] = make(map[[2]*node]time.Time)
	}
	heard := func(master, voter *node, at time.Time) {
		v.onTheWay[n][[2]*node{master, voter}] = latest(at, v.onTheWay[n][[2]*node{master, voter}])
	}
	if w := n.watch; w != nil {
		own := w.known[w.named()].pong
		heard(w.named(), n, own)
		for other, r := range w.known {
			if other.watch != nil {
				heard(w.named(), other, earliest(own, latest(r.pong, r.hello)))
			}
		}
	}
	if b := n.bus; b != nil && n.follows == nil && !s.doubts(n, b.owners[0]) {
		heard(b.owners[0], s.masters[n.shard], time.Now())
	}
}

// listen notes what one server says.
func (v *service) listen(n *node) {
	for pair, at := range v.onTheWay[n] {
		v.heard[pair] = latest(at, v.heard[pair])
	}
	if w := n.watch; w != nil {
		for other := range w.known {
			if other.oddity != unannounced || other == w.named() {
				v.known[other.address()] = true
			}
		}
	}
	if b := n.bus; b != nil {
		for _, p := range b.peers {
			v.known[p.address] = true
		}
	}
}

func earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// warns says whether a voter or a replica reports a failover of a master, or a promotion.
func (s *site) warns(n, master *node) bool {
	switch w := n.watch; {
	case w != nil:
		return w.master == master && w.stage != watching || w.named().promoted.After(master.promoted)
	case n.follows != nil:
		return false
	case n.shard == 0:
		return n.promoted.After(master.promoted)
	}
	return !n.loads() && n.bus.owners[0].promoted.After(master.promoted)
}
