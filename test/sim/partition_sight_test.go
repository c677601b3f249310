package sim_test

import (
	"cmp"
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

	rivalStood  time.Time // when such a word last was younger than the failover pause
	misdirected time.Time // when half of the nodes that it sees last named an old address of the master
	served      since     // it reaches a backed master
	arrived     since     // it reaches the newest master, has got its last lock there, and has not left

	atMaster since            // the master works, and the client reaches it through the front
	crowned  *memredis.Server // the master's process at the last tick
	shown    *memredis.Server // the successor of its master that a new connection has reached last
	mayHang  time.Time        // when the address last led to a server at which a dial can hang
	// misledAbout is the master that looks like the predecessor of a process that the client has met.
	misledAbout *memredis.Server

	// What a cluster's client must know, although it only scans now and then.

	scanned map[string]bool    // addresses
	listed  map[string]*since  // a node at such an address answers, and names this address
	met     map[[2]string]bool // the addresses of a master, and of a replica that it listed at a write

	// The same with sentinels, for a master and a follower with priority 0.

	reported map[[2]*node]*since // a sentinel that answers knows that priority; kept after scanEvery
}

func newSight() sight {
	return sight{
		known: make(map[string]bool), answered: make(map[*node]time.Time), reached: make(map[*node]*since),
		onTheWay: make(map[*node]map[[2]*node]time.Time),
		heard:    make(map[[2]*node]time.Time), warned: make(map[*node]*since), rival: make(map[*node]time.Time),
		scanned: make(map[string]bool), listed: make(map[string]*since), met: make(map[[2]string]bool),
		reported: make(map[[2]*node]*since),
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
			v.reached[n], v.warned[n] = new(since), new(since)
		}
		if v.sees(n) || s.refused(v, n) || s.refusalOutlastsSilence(v, n) {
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
		v.listed[address] = cmp.Or(v.listed[address], new(since))
		v.listed[address].note(slices.ContainsFunc(s.nodes, func(by *node) bool {
			return by.bus != nil && v.scanned[by.address()] && v.sees(by) && !by.loads() &&
				by.bus.peers[n] != nil && by.bus.peers[n].address == address
		}))
		if v.known[address] && !v.opened.lasts(tick) || v.listed[address].lasts(scanEvery) {
			v.scanned[address] = true
		}
	}
}

// mastersPerScan is how many masters of a large cluster a scan asks.
const mastersPerScan = 5

// scanMayMiss says whether all masters that a scan draws can have an old address for a node.
func (s *site) scanMayMiss(n *node) bool {
	stale := func(by *node) bool {
		return by.bus != nil && by.follows == nil && by.bus.peers[n] != nil && by.bus.peers[n].address != n.address()
	}
	return count(s.nodes, stale) >= mastersPerScan
}

// notePriorities notes which followers of the newest master the sentinels report with priority 0.
func (s *site) notePriorities(v *service) {
	for _, n := range s.members {
		pair := [2]*node{s.master, n}
		if n.oddity != farReplica || v.knowsPriority(s.master, n) {
			continue
		}
		v.reported[pair] = cmp.Or(v.reported[pair], new(since))
		v.reported[pair].note(slices.ContainsFunc(s.watchers, func(by *node) bool {
			r := by.watch.known[n]
			return v.sees(by) && by.watch.master == s.master && r != nil && r.follows != nil
		}))
	}
}

func (v *service) knowsPriority(master, n *node) bool {
	r := v.reported[[2]*node{master, n}]
	return r != nil && r.lasts(scanEvery)
}

// noteReplicasMet notes the replicas that a master lists at a client's write.
func (s *site) noteReplicasMet(v *service, master *node) {
	for _, r := range s.members {
		// Behind one address, only the master's list tells of a new replica.
		if r.follows == master && r.linked() && (s.front == "" || r.well.lasts(scanEvery)) {
			v.met[[2]string{master.address(), r.address()}] = true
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
		for master, own := range w.known {
			// A sentinel that has not heard of a failover yet still pings the new master, as a replica.
			if master != w.named() && master.epoch <= w.epoch {
				continue
			}
			heard(master, n, own.pong)
			for other, r := range w.known {
				if other.watch != nil {
					heard(master, other, earliest(own.pong, latest(r.pong, r.hello)))
				}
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
		return w.master == master && w.stage != watching || w.named() != master && w.epoch > master.epoch
	case n.follows != nil:
		return false
	case n.shard == 0:
		// Two sentinels can promote two replicas at once. The epoch decides between these.
		return n.promoted.After(master.promoted) && (s.voters == 0 || master.wasCopiedBy(n) || n.epoch > master.epoch)
	}
	return !n.loads() && n.bus.owners[0].promoted.After(master.promoted)
}
