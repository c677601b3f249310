package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/memredis"
)

// bus is what one node of a cluster knows. The cluster does not require full coverage.
type bus struct {
	owners   []*node // of the shards
	epochs   []int   // of the shards
	peers    map[*node]*peer
	minority time.Time // until when it serves nothing
	elects   time.Time // when it asks for votes; zero: its master has not failed
}

// peer is what a node knows of another one, or of itself. Its own address stays the first one.
type peer struct {
	address    string
	follows    *node
	epoch      int
	ping       since     // one is open
	pong, data time.Time // the last answer, and the last message of any kind
	failed     since
	voted      time.Time           // for a replica of this master
	accused    map[*node]time.Time // by masters
}

func (s *site) buildCluster() {
	epochs := []int{1}
	for shard := 1; shard < s.voters; shard++ {
		s.masters, epochs = append(s.masters, s.addServer(shard, nil, "")), append(epochs, shard+1)
		s.addServer(shard, s.masters[shard], "")
	}
	s.epoch = s.voters
	all := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n.oddity == backup })
	for _, n := range all {
		n.bus = &bus{owners: slices.Clone(s.masters), epochs: slices.Clone(epochs), peers: make(map[*node]*peer)}
		for _, other := range all {
			n.bus.peers[other] = &peer{
				address: other.address(), follows: other.follows, epoch: epochs[other.shard], accused: make(map[*node]time.Time),
			}
		}
	}
}

func (n *node) place(slot uint16) memredis.Place {
	if n.bus.minority.After(time.Now()) {
		return memredis.Place{}
	}
	shards := len(n.bus.owners)
	owner := n.bus.owners[min(int(slot)/(config.Slots/shards), shards-1)]
	return memredis.Place{Master: n.bus.peers[owner].address, Own: owner == n}
}

// doubts is the flag fail? or fail.
func (s *site) doubts(n, other *node) bool {
	p := n.bus.peers[other]
	return !p.failed.IsZero() || p.ping.lasts(s.downAfter) && time.Since(p.data) > s.downAfter
}

// gossips says whether a message of one node gets to another, and is answered.
func (s *site) gossips(from, to *node) bool {
	return to != from && to.bus != nil && s.talks(from, to) && !to.loads() && from.bus.peers[to].address == to.address()
}

// stepClusterNode pings one node in a second, and each one after half of the node timeout.
func (s *site) stepClusterNode(n *node) {
	var drawn *node
	if s.due(n, time.Second) {
		drawn = oneOf(s.world, s.nodes...)
	}
	for _, other := range s.nodes {
		p := n.bus.peers[other]
		if p == nil || other == n {
			continue
		}
		if other == drawn || !p.ping.IsZero() || time.Since(p.pong) > s.downAfter/2 || s.refused(n, other) {
			s.ping(n, other)
		}
		if p.failed.IsZero() && s.doubts(n, other) {
			s.markFailed(n, other)
		}
	}
	if 2*count(n.bus.owners, func(owner *node) bool { return !s.doubts(n, owner) }) <= s.voters {
		n.bus.minority = time.Now().Add(min(s.downAfter, 5*time.Second))
	}
	s.standForElection(n)
}

func (s *site) ping(from, to *node) {
	p, answered := from.bus.peers[to], s.gossips(from, to)
	p.ping.note(!answered)
	if !answered {
		return
	}
	p.pong = time.Now()
	if from.bus.owners[to.shard] != to || p.failed.lasts(2*s.downAfter) {
		p.failed.note(false)
	}
	s.hear(to, from)
	s.hear(from, to)
}

// hear is a message with the sender's role and slots, and with gossip about the others.
func (s *site) hear(n, sender *node) {
	p, shard := n.bus.peers[sender], sender.shard
	p.address, p.follows, p.epoch, p.data = sender.address(), sender.follows, sender.bus.epochs[shard], time.Now()
	if sender.follows == nil {
		s.learnOwner(n, sender, p.epoch)
	}
	s.learnOwner(sender, n.bus.owners[shard], n.bus.epochs[shard]) // a stale sender is corrected
	for other, about := range n.bus.peers {
		switch theirs := sender.bus.peers[other]; {
		case other == n || other == sender:
		case s.doubts(sender, other):
			about.accused[sender] = time.Now()
		default:
			delete(about.accused, sender)
			if about.ping.IsZero() && len(about.accused) == 0 {
				about.pong = latest(about.pong, theirs.pong)
			}
		}
	}
}

func (s *site) learnOwner(n, owner *node, epoch int) {
	b := n.bus
	if epoch <= b.epochs[owner.shard] {
		return
	}
	b.owners[owner.shard], b.epochs[owner.shard] = owner, epoch
	b.peers[owner].follows, b.peers[owner].epoch = nil, epoch
	if n.shard == owner.shard && n != owner {
		s.follow(n, owner)
		b.peers[n].follows, b.peers[n].epoch = owner, epoch
		n.server.Unserve()
	}
}

// markFailed needs the word of another master, as before Redis 7.2.5.
func (s *site) markFailed(n, other *node) {
	accuses := func(owner *node) bool {
		return owner == n || time.Since(n.bus.peers[other].accused[owner]) < 2*s.downAfter
	}
	if 2*count(n.bus.owners, accuses) <= s.voters || s.voters == 1 {
		return
	}
	s.tell("%v marks %v as failed", n, other)
	for _, told := range s.nodes {
		if told == n || told != other && s.gossips(n, told) {
			told.bus.peers[other].failed.note(true)
		}
	}
}

func (s *site) standForElection(n *node) {
	b, now := n.bus, time.Now()
	switch {
	case !n.eligible() || b.peers[n.follows].failed.IsZero():
		b.elects = time.Time{}
	case b.elects.IsZero():
		b.elects = now.Add(time.Second/2 + s.ticksUpTo(time.Second))
	case now.After(b.elects):
		b.elects = now.Add(4 * s.downAfter)
		votes := 0
		for _, voter := range b.owners {
			v := voter.bus
			if s.gossips(n, voter) && voter.follows == nil && v.owners[n.shard] == n.follows &&
				!v.peers[n.follows].failed.IsZero() && now.Sub(v.peers[n.follows].voted) > 2*s.downAfter {
				v.peers[n.follows].voted = now
				votes++
			}
		}
		if 2*votes > s.voters {
			s.takeOver(n)
		}
	}
}

func (s *site) takeOver(n *node) {
	s.promote(n)
	s.learnOwner(n, n, s.crown(n))
	s.pingAll(n)
}

// pingAll takes effect in the node's next tick.
func (*site) pingAll(n *node) {
	for other, p := range n.bus.peers {
		p.ping.note(other != n)
	}
}

// clusterNodes answers CLUSTER NODES.
func (s *site) clusterNodes(n *node) string {
	var text strings.Builder
	for _, other := range s.nodes {
		p := n.bus.peers[other]
		if p == nil {
			continue
		}
		flags, follows, link, slots := "master", "-", "connected", ""
		if p.follows != nil {
			flags, follows = "slave", p.follows.id()
		} else if n.bus.owners[other.shard] == other {
			slots = s.slotsOf(other.shard)
		}
		switch {
		case other == n:
			flags = "myself," + flags
		case !p.failed.IsZero():
			flags += ",fail"
		case s.doubts(n, other):
			flags += ",fail?"
		}
		if s.refused(n, other) {
			link = "disconnected"
		}
		fmt.Fprintf(&text, "%s %s@1%s %s %s %d %d %d %s%s\n",
			other.id(), p.address, port, flags, follows, max(0, p.ping.UnixMilli()), max(0, p.pong.UnixMilli()), p.epoch, link, slots)
	}
	return text.String()
}

func (s *site) slotsOf(shard int) string {
	size := config.Slots / s.voters
	end := (shard + 1) * size
	if shard == s.voters-1 {
		end = config.Slots
	}
	return fmt.Sprintf(" %d-%d", shard*size, end-1)
}
