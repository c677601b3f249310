package layout

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
)

// askMasters is how many masters of a cluster one scan asks.
const askMasters = 5

// enoughViews is how many servers can speak for a deployment of any size.
const enoughViews = 3

// ToAsk returns the addresses to ask beside the configured ones, which can be a minority that is
// out of date. They are those of all known servers. In a cluster some masters will do, if there are
// several and their replies verify the layout.
func (e *Evidence) ToAsk() []string {
	if e == nil {
		return nil
	}
	var masters []string
	for _, c := range e.Claims {
		if address, listed := e.Servers[c.Master]; listed && c.InForce {
			masters = append(masters, address)
		}
	}
	if len(masters) < 2 || !e.Doubted.IsZero() {
		return slices.Sorted(maps.Values(e.Servers))
	}
	rand.Shuffle(len(masters), func(i, j int) { masters[i], masters[j] = masters[j], masters[i] })
	return masters[:min(len(masters), askMasters)]
}

// Sample returns a few addresses that are enough for the next scan of a cluster: random masters,
// filled up with seeds in a small cluster. Sample returns nil unless three masters have claimed
// their own slots in the last scan. The scan then needs all seeds, whose names may lead elsewhere
// now.
func (e *Evidence) Sample(seeds []string) []string {
	if e == nil || !e.Doubted.IsZero() {
		return nil
	}
	ownClaims := 0
	for _, c := range e.Claims {
		if c.InForce && c.own {
			ownClaims++
		}
	}
	if ownClaims < enoughViews {
		return nil
	}
	sample := e.ToAsk()
	for _, i := range rand.Perm(len(seeds)) {
		if len(sample) < askMasters && !slices.Contains(sample, seeds[i]) {
			sample = append(sample, seeds[i])
		}
	}
	return sample
}

// NeedsOthers says whether a first layout rests on too little: on no majority of the sentinels, or
// on one node of a cluster that was not reached where it says that it is.
func (e *Evidence) NeedsOthers(views []View) bool {
	ours := Related(e, views)
	if e.OfCluster() {
		return len(e.Servers) > 1 && len(ours) == 1 && !ours[0].atOwnAddress()
	}
	return 2*len(ours) <= len(e.Servers)
}

func (v View) atOwnAddress() bool { return v.Servers[v.By] == v.At }

// closeness ranks the views of a server that has answered at several addresses.
func (e *Evidence) closeness(v View) (rank int) {
	if v.atOwnAddress() {
		rank += 2
	}
	if e.Servers[v.By] == v.At {
		rank++
	}
	return rank
}

// locate finds the servers and their addresses. A server is where it was reached, if anybody names
// that address: one that nobody names can be that of a load balancer. Otherwise its own word counts
// less than that of any other server, since a cluster's node that restarts at another address can
// go on naming the former one.
//
// A server that nobody names any more has left when a quorum answered: a few that are cut off from
// the others must not become a majority by themselves.
func (e *Evidence) locate(ours []View) map[string]string {
	type idAddress struct{ id, address string }
	votes := make(map[idAddress]int)
	agreed := Quorum(len(ours), len(e.Servers))
	for id, address := range e.Servers {
		if !agreed || slices.ContainsFunc(e.Claims, func(c Claim) bool { return c.InForce && c.Master == id }) {
			votes[idAddress{id, address}] = 0
		}
	}
	for _, v := range ours {
		for id := range v.Servers {
			address, weight := e.weigh(v, id, ours)
			votes[idAddress{id, address}] += weight
		}
	}
	servers := make(map[string]string)
	for _, p := range slices.SortedFunc(maps.Keys(votes), func(a, b idAddress) int {
		return cmp.Or(cmp.Compare(votes[a], votes[b]), cmp.Compare(a.address, b.address))
	}) {
		servers[p.id] = p.address // the last one has the most votes
	}
	return servers
}

// weigh returns the address of a server that one of the views speaks for, and how much that counts.
func (e *Evidence) weigh(v View, id string, ours []View) (address string, weight int) {
	const vote, halfVote = 2, 1
	switch address = v.Servers[id]; {
	case address == "" && slices.ContainsFunc(ours, func(o View) bool { return o.By == id }):
		return address, 0 // it has lost track of a server that answers
	case id != v.By:
		return address, vote
	case slices.ContainsFunc(ours, func(o View) bool { return o.Servers[id] == v.At }):
		return v.At, vote * len(ours)
	case e.Servers[id] == v.At && len(v.Servers) > 1: // it stays until others say otherwise
		return v.At, halfVote
	default:
		return address, halfVote
	}
}
