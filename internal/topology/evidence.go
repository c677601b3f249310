package topology

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
)

// view is what one server says of the layout: a node of a cluster says who serves which slots, a
// sentinel says who is the master. To a sentinel there is one slot, number 0.
type view struct {
	by, at  string            // the id of the server, and the address at which it was asked
	servers map[string]string // the nodes or sentinels that it knows, itself included: id and address
	claims  []claim
	aliases map[string]string // what redirects call a node, and the address that is dialled

	replicas    map[string][]peer // by the master of a claim
	failingOver bool              // the sentinel is replacing the master that it names
	inTouch     int               // with how many sentinels this one is, itself included
}

// evidence is the layout in force and what it rests on. It never changes; see next.
type evidence struct {
	servers map[string]string // the cluster's nodes, or the sentinels: id and address
	foreign map[string]bool   // addresses at which a server of another deployment answered last
	aliases map[string]string // what redirects call the nodes, and the addresses that are dialled
	claims  []claim           // the best first, see claim.compare
	homes   []home            // who serves what, by the claims, in the order of the addresses
	draft   draft
	doubted time.Time // since when the answers alone have not given this layout; zero: they have
}

// inquiry is what came of asking the servers once.
type inquiry[T any] struct {
	answers      []T
	began, ended time.Time
	configured   int  // how many servers the config names
	complete     bool // the others have failed, or had their time
}

var (
	errUnconfirmed = errors.New("no known server confirms where the masters are")
	errForeign     = errors.New("no known server confirms where the masters are, and those that answer are of another deployment")
	errNoMasters   = errors.New("the servers name no master, or different ones; does CLUSTER INFO (or the sentinels) say that all is well?")
)

// next decides which layout follows the one in force; nil is none. The rules are in the package
// comment. An error says why nobody confirms the layout that is returned, or why there can't be a
// first one.
func (e *evidence) next(r inquiry[view], forget time.Duration) (*evidence, error) {
	if e == nil {
		first, votes, err := firstLayout(r.answers)
		if err == nil && !r.complete && 2*votes <= r.configured {
			err = errUnconfirmed
		}
		if err != nil {
			return nil, err
		}
		return first, nil
	}
	return e.update(r, forget)
}

// update is next when there is a layout. It compares that with anew, which the answers alone give.
func (e *evidence) update(r inquiry[view], forget time.Duration) (*evidence, error) {
	next, ours := e.merge(r.answers)
	anew := (&evidence{servers: e.servers, foreign: next.foreign, homes: next.homes, draft: next.draft}).add(nil, ours)
	if next.repeatedBy(anew) {
		return next, nil
	}
	if next.doubted = e.doubted; next.doubted.IsZero() {
		next.doubted = r.began
	}
	over := r.ended.Sub(next.doubted) >= forget
	switch {
	case over && len(anew.homes) > 0 && (anew.ofCluster() || quorum(len(ours), len(e.servers))):
		return anew, nil
	case next.confirmedBy(ours):
		return next, nil
	case len(anew.homes) > 0 || len(ours) == len(r.answers):
		return next, errUnconfirmed
	}
	if first, votes, err := firstLayout(r.answers); over && err == nil && 2*votes > r.configured {
		return first, nil
	}
	return next, errForeign
}

// repeatedBy says whether the answers alone give the same layout, in the same epochs.
func (e *evidence) repeatedBy(anew *evidence) bool {
	return len(anew.homes) > 0 && anew.draft.same(e.draft) && !slices.ContainsFunc(e.claims, claim.remembered)
}

// quorum says whether so many of the known servers can speak for all: a majority, or three. Large
// deployments are not asked in full, and sentinels never forget one that has left.
func quorum(agreeing, known int) bool { return 2*agreeing > known || agreeing >= 3 }

// ofCluster says whether the masters are among the servers, which they are not below sentinels.
func (e *evidence) ofCluster() bool {
	return slices.ContainsFunc(e.claims, func(c claim) bool { _, listed := e.servers[c.master]; return listed })
}

// addressOf is that of a claim's master; empty: nobody knows it.
func (e *evidence) addressOf(c claim) string {
	if address, listed := e.servers[c.master]; listed {
		return address
	}
	return c.master // below sentinels
}

// firstLayout believes the largest group of servers that know each other, and says how many they
// are. It fails when another group of that size names other masters. Servers that name none have no
// say.
func firstLayout(views []view) (first *evidence, votes int, err error) {
	err = errNoMasters
	for _, v := range views {
		group := len(related(&evidence{servers: v.servers}, views))
		if group < votes || group == votes && v.belongsTo(&evidence{servers: first.servers}) {
			continue
		}
		next, _ := (&evidence{servers: v.servers}).merge(views)
		switch {
		case len(next.draft.masters) == 0:
		case group > votes:
			first, votes, err = next, group, nil
		case !next.draft.same(first.draft):
			err = errNoMasters
		}
	}
	return first, votes, err
}

// belongsTo says whether a view comes from the known deployment. It does if it names most of the
// masters in force, whatever has become of the other servers. It also does if more than half of the
// known servers are named in it, or more than half of those named in it are known. One server in
// common is not enough, since a node that leaves a cluster for another one can keep its id.
func (v view) belongsTo(known *evidence) bool {
	common := 0
	for id := range v.servers {
		if _, ok := known.servers[id]; ok {
			common++
		}
	}
	if 2*common > len(known.servers) || 2*common > len(v.servers) {
		return true
	}
	masters, named := 0, 0
	for _, c := range known.claims {
		if c.inForce {
			masters++
			if v.names(c.master) {
				named++
			}
		}
	}
	return 2*named > masters
}

// names says whether the server takes another one for a master.
func (v view) names(master string) bool {
	return slices.ContainsFunc(v.claims, func(c claim) bool { return c.master == master })
}

// related returns the views from the deployment of the known servers, one of each server: one that
// has two addresses has one vote.
func related(known *evidence, views []view) []view {
	var ours []view
	for _, v := range views {
		if v.belongsTo(known) {
			ours = append(ours, v)
		}
	}
	slices.SortFunc(ours, func(a, b view) int { return cmp.Or(cmp.Compare(a.by, b.by), cmp.Compare(a.at, b.at)) })
	return slices.CompactFunc(ours, func(a, b view) bool { return a.by == b.by })
}

// merge adds what servers of the same deployment say, and returns their views.
func (e *evidence) merge(views []view) (next *evidence, ours []view) {
	ours = related(e, views)
	return e.add(views, ours), ours
}

// add is merge when it is known which of the views are ours.
func (e *evidence) add(views, ours []view) *evidence {
	next := &evidence{servers: e.locate(ours), foreign: make(map[string]bool), aliases: make(map[string]string)}
	maps.Copy(next.foreign, e.foreign)
	for _, v := range views {
		if v.belongsTo(e) {
			delete(next.foreign, v.at)
		} else {
			next.foreign[v.at] = true
		}
	}
	claims := make(map[string]claim)
	for _, c := range e.claims {
		if c.inForce {
			c.own, c.votes = false, 0
			claims[c.master] = c
		}
	}
	for _, v := range ours {
		maps.Copy(next.aliases, v.aliases)
		for _, c := range v.claims {
			c.own, c.votes = c.master == v.by, 1
			claims[c.master] = claims[c.master].with(c)
		}
	}
	next.claims = slices.Collect(maps.Values(claims))
	next.assign(e)
	return next
}

// locate finds the servers and their addresses. A server's own word counts more than that of all
// others. One that nobody names any more has left when a quorum answered: a few that are cut off
// from the others must not become a majority by themselves.
func (e *evidence) locate(ours []view) map[string]string {
	type idAddress struct{ id, address string }
	votes := make(map[idAddress]int)
	agreed := quorum(len(ours), len(e.servers))
	for id, address := range e.servers {
		if !agreed || slices.ContainsFunc(e.claims, func(c claim) bool { return c.inForce && c.master == id }) {
			votes[idAddress{id, address}] = 0
		}
	}
	for _, v := range ours {
		for id, address := range v.servers {
			votes[idAddress{id, address}]++
		}
		votes[idAddress{v.by, v.servers[v.by]}] += len(ours)
	}
	servers := make(map[string]string)
	for _, p := range slices.SortedFunc(maps.Keys(votes), func(a, b idAddress) int {
		return cmp.Or(cmp.Compare(votes[a], votes[b]), cmp.Compare(a.address, b.address))
	}) {
		servers[p.id] = p.address // the last one has the most votes
	}
	return servers
}

// contest gives each slot to the best claim to it. When several are equally good, the next best one
// counts. It returns the slots of each claim.
func (e *evidence) contest() []slotSet {
	for i, c := range e.claims {
		e.claims[i].majority = 2*c.votes > len(e.servers)
	}
	slices.SortFunc(e.claims, func(a, b claim) int { return b.compare(a) })
	won := make([]slotSet, len(e.claims))
	var given [slotWords]uint64
	for first, next := 0, 0; first < len(e.claims); first = next {
		var once, more [slotWords]uint64 // claimed by one, and by several that are equally good
		for ; next < len(e.claims) && e.claims[next].compare(e.claims[first]) == 0; next++ {
			for i, word := range e.claims[next].slots {
				more[i] |= once[i] & word
				once[i] |= word
			}
		}
		for c := first; c < next; c++ {
			won[c] = make(slotSet, slotWords)
			for i, word := range e.claims[c].slots {
				won[c][i] = word & once[i] &^ more[i] &^ given[i]
			}
		}
		for i := range given {
			given[i] |= once[i] &^ more[i]
		}
	}
	return won
}

// home is an address with the slots that are served there.
type home struct {
	address string
	slots   slotSet
}

func (h home) same(other home) bool {
	return h.address == other.address && slices.Equal(h.slots, other.slots)
}

// assign makes the layout that follows from the claims. Mostly it is the one that there was before.
// A master serves nothing where a stranger answers at its address.
func (e *evidence) assign(before *evidence) {
	for i, slots := range e.contest() {
		c := &e.claims[i]
		c.inForce = slices.ContainsFunc(slots, func(word uint64) bool { return word != 0 })
		if address := e.addressOf(*c); c.inForce && address != "" && !e.foreign[address] {
			e.homes = append(e.homes, home{address, slots})
		}
	}
	slices.SortFunc(e.homes, func(a, b home) int { return cmp.Compare(a.address, b.address) })
	if slices.EqualFunc(e.homes, before.homes, home.same) {
		e.draft = before.draft
		return
	}
	e.draft.slots = make([]uint16, config.Slots)
	for _, h := range e.homes {
		if n := len(e.draft.masters); n == 0 || e.draft.masters[n-1] != h.address {
			e.draft.masters = append(e.draft.masters, h.address)
		}
		for slot := range h.slots.all() {
			e.draft.slots[slot] = uint16(len(e.draft.masters)) //nolint:gosec // there are fewer masters than slots
		}
	}
}

// confirmedBy says whether servers name a master that is in force.
func (e *evidence) confirmedBy(ours []view) bool {
	return slices.ContainsFunc(e.claims, func(c claim) bool {
		return c.inForce && slices.ContainsFunc(ours, func(v view) bool { return v.names(c.master) })
	})
}
