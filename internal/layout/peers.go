package layout

import (
	"cmp"
	"maps"
	"slices"
)

// Peer is a server that should be a master's replica.
type Peer struct {
	ID            string // in a cluster
	Address       string // to dial; empty: nobody knows it
	Announced     string // how the servers call it
	Down          bool   // those who would promote it do not reach it
	NeverPromoted bool   // its priority is 0
	// Unreported says that the sentinel has no INFO from it yet, as after each failover, and so
	// gives the default for its priority.
	Unreported bool
	// CutOff says that the peer's own master in a cluster reports the peer as failing.
	CutOff bool
	// RunID names the process, as far as the sentinels know and agree. Alias is a second address under
	// which they list that process, such as its host name beside its IP address.
	RunID, Alias string
}

// with adds another server's word on the same peer.
func (p Peer) with(other Peer) Peer {
	p.Down, p.CutOff = p.Down && other.Down, p.CutOff || other.CutOff
	if p.RunID = cmp.Or(p.RunID, other.RunID); other.RunID != "" && p.RunID != other.RunID {
		p.RunID = ""
	}
	switch {
	case p.Unreported:
		p.NeverPromoted, p.Unreported = other.NeverPromoted, other.Unreported
	case !other.Unreported:
		p.NeverPromoted = p.NeverPromoted && other.NeverPromoted
	}
	return p
}

// PeersOf returns the peers of a master by the views that name it. One is down, or never promoted,
// if all say so that know. What no view knows stays as before.
func PeersOf(master string, views []View, before []Peer) []Peer {
	all, named := make(map[string]Peer), false
	ownWord := make(map[string]bool) // only the peer itself has given its address so far
	for _, v := range views {
		if !v.Names(master) {
			continue
		}
		named = true
		for _, p := range v.Replicas[master] {
			id := cmp.Or(p.ID, p.Announced)
			p.CutOff = p.Down && v.By == master
			other, known := all[id]
			if known {
				if v.By != master && !ownWord[id] { // the master's word fits its list of replicas
					p.Address, p.Announced = other.Address, other.Announced
				}
				p = p.with(other)
			}
			all[id], ownWord[id] = p, !known && v.By == id
		}
	}
	if !named {
		return before
	}
	keepUnknown(all, before, slices.ContainsFunc(views, func(v View) bool { return v.By == master }))
	return mergeAliases(slices.SortedFunc(maps.Values(all), func(a, b Peer) int { return cmp.Compare(a.Announced, b.Announced) }))
}

// mergeAliases makes one peer of the listed peers with the same run id. That peer has the first
// address that is not down.
func mergeAliases(listed []Peer) (peers []Peer) {
	for _, second := range listed {
		i := slices.IndexFunc(peers, func(p Peer) bool { return p.RunID != "" && p.RunID == second.RunID })
		if i < 0 {
			peers = append(peers, second)
			continue
		}
		first := peers[i]
		if first.Down && !second.Down {
			first, second = second, first
		}
		peers[i] = first.with(second)
		peers[i].Alias = second.Announced
	}
	return peers
}

// WithoutAliases returns the list with each peer under its main address. A master that lists both
// addresses has two replicas there, whatever their run ids, so such peers stay as they are.
func (r Replication) WithoutAliases(peers []Peer) Replication {
	at := func(address string) int {
		return slices.IndexFunc(r.Replicas, func(listed Replica) bool { return listed.Address == address })
	}
	for _, p := range peers {
		if i := at(p.Alias); p.Alias != "" && i >= 0 && at(p.Announced) < 0 {
			r.Replicas = slices.Clone(r.Replicas)
			r.Replicas[i].Address = p.Announced
		}
	}
	return r
}

// keepUnknown gives the peers what an earlier scan has shown of them, and this one has not.
func keepUnknown(peers map[string]Peer, before []Peer, masterAnswered bool) {
	for _, earlier := range before {
		id := cmp.Or(earlier.ID, earlier.Announced)
		p, known := peers[id]
		if !known {
			continue
		}
		if p.Unreported {
			p.NeverPromoted = earlier.NeverPromoted
		}
		if !masterAnswered {
			p.CutOff = earlier.CutOff
		}
		peers[id] = p
	}
}

// NodesIn returns each address by which the views call a node of their cluster.
func NodesIn(views []View) map[string]bool {
	nodes := make(map[string]bool)
	for _, v := range views {
		for _, address := range v.Servers {
			nodes[address] = true
		}
		for _, peers := range v.Replicas {
			for _, p := range peers {
				nodes[p.Announced] = true
			}
		}
	}
	return nodes
}
