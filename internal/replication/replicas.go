package replication

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

// replicaSet says which replicas a master should have, and which of them have a write. It has no
// I/O.
//
// WAIT answers with a number, and the master's list and the membership can call one replica by two
// addresses. So addresses are compared where that is known to work, and numbers elsewhere.
type replicaSet struct {
	membership *Membership
	info       layout.Replication // the master's last answer
	seen       map[string]bool    // the addresses that the master has listed, see forget
	former     map[string]bool    // peers that are not expected any more, see forget
	// noOffsets says that the master lists replicas with the offset 0 although they acknowledge.
	noOffsets  bool
	mostListed int // replicas at one time

	tally
}

// tally follows from the rest of a replicaSet. Its numbers are of replicas that could be promoted.
type tally struct {
	expected  int // all, listed or not
	reachable int // the peers that some voter reaches
	dropped   int // the master has listed them, and does not now
	loading   int // online, but they have never acknowledged anything, which can take minutes
	linked    int // the other ones that are online
	answering int // of these, those that the master has heard from within 2 to 3 s
	there     int // of these, those that it has certainly heard from within 1 to 2 s
	unknown   int // linked ones of which the master does not say when it has heard from them

	// bystanders follow the master, and are never promoted: backups, and replicas of priority 0.
	bystanders []string
}

func (c *replicaSet) lists(address string) bool {
	return slices.ContainsFunc(c.info.Replicas, func(r layout.Replica) bool { return r.Address == address })
}

func (c *replicaSet) peer(address string) (layout.Peer, bool) {
	if i := slices.IndexFunc(c.membership.Peers, func(p layout.Peer) bool { return p.Announced == address }); i >= 0 {
		return c.membership.Peers[i], true
	}
	return layout.Peer{}, false
}

// mayHaveAlias says whether the master may list a peer by another address. Sentinels take their
// addresses from that list, but can resolve its names.
func (c *replicaSet) mayHaveAlias(p layout.Peer) bool {
	if c.seen[p.Announced] || p.Down || p.CutOff {
		return false
	}
	return c.membership.Mode != config.ModeSentinel || isName(p.Announced) ||
		slices.ContainsFunc(c.info.Replicas, func(r layout.Replica) bool { return isName(r.Address) })
}

// isLongGone says whether the peer at an address is only a memory of the sentinels: all of them
// take it for down, and the master has not listed it. Its answer is not worth a wait. It is still
// expected until the master is backed, see forget.
func (c *replicaSet) isLongGone(address string) bool {
	return c.membership.Mode == config.ModeSentinel && !slices.ContainsFunc(c.membership.Peers, func(p layout.Peer) bool {
		return p.Address == address && (!p.Down || c.seen[p.Announced])
	})
}

func isName(address string) bool {
	_, err := netip.ParseAddrPort(address)
	return err != nil
}

// update makes the tally anew.
func (c *replicaSet) update() {
	c.tally, c.mostListed = tally{}, max(c.mostListed, len(c.info.Replicas))
	for _, r := range c.info.Replicas {
		c.seen[r.Address] = true
	}
	maps.DeleteFunc(c.former, func(address string, _ bool) bool {
		p, _ := c.peer(address)
		return !p.Down || c.seen[address]
	})
	c.countListed()
	c.dropped, c.expected = len(c.seen)-len(c.info.Replicas), len(c.seen)-len(c.bystanders)
	peers := 0
	for _, p := range c.membership.Peers {
		if p.NeverPromoted || c.former[p.Announced] {
			continue
		}
		peers++
		if !p.Down {
			c.reachable++
		}
		if !c.seen[p.Announced] && !c.mayHaveAlias(p) {
			c.expected++
		}
	}
	c.expected = max(c.expected, peers)
}

func (c *replicaSet) countListed() {
	// A cluster promotes only its nodes. Sentinels also promote replicas that they don't announce.
	onlyNodes := c.membership.Mode == config.ModeCluster && len(c.membership.Peers) > 0 && !slices.ContainsFunc(c.membership.Peers, c.mayHaveAlias)
	for _, r := range c.info.Replicas {
		switch p, known := c.peer(r.Address); {
		case p.NeverPromoted, onlyNodes && !known && !c.membership.Nodes[r.Address]:
			c.bystanders = append(c.bystanders, r.Address)
		case !r.Online:
		case r.Offset == 0 && !c.noOffsets:
			c.loading++
		case r.Offset == 0, r.Lag < 0:
			c.linked, c.answering, c.unknown = c.linked+1, c.answering+1, c.unknown+1
		case r.Lag <= 1:
			c.linked, c.answering, c.there = c.linked+1, c.answering+1, c.there+1
		case r.Lag == 2: // a healthy replica reports each second, and the master rounds
			c.linked, c.answering = c.linked+1, c.answering+1
		default:
			c.linked++
		}
	}
}

// copiesAmong is how many of those who have acknowledged a write could be promoted.
func (c *replicaSet) copiesAmong(acks int) int {
	if len(c.bystanders) == 0 {
		return acks
	}
	return max(acks-len(c.bystanders), len(c.copiesAt(acks)))
}

// copiesAt are their addresses, if the master tells offsets. Unless all replicas have acknowledged,
// the list is from after the write, so the highest offsets are those that have it.
func (c *replicaSet) copiesAt(acks int) (addresses []string) {
	listed := c.info.Replicas
	if acks == 0 || acks > len(listed) || listed[acks-1].Offset == 0 {
		return nil
	}
	for _, r := range listed {
		if r.Offset >= listed[acks-1].Offset && !slices.Contains(c.bystanders, r.Address) {
			addresses = append(addresses, r.Address)
		}
	}
	return addresses
}

// forget stops expecting the replicas that the master does not list and no voter reaches, until
// either changes. Sentinels remember a deleted replica for ever. It is called only while the master
// is backed: on the side of a minority, the replica that is being promoted looks the same.
func (c *replicaSet) forget() {
	seen, former := len(c.seen), len(c.former)
	maps.DeleteFunc(c.seen, func(address string, _ bool) bool {
		p, known := c.peer(address)
		return !c.lists(address) && (!known || p.Down || p.NeverPromoted)
	})
	for _, p := range c.membership.Peers {
		if p.Down && !c.seen[p.Announced] {
			c.former[p.Announced] = true
		}
	}
	if len(c.seen) != seen || len(c.former) != former {
		c.update()
	}
}
