package layout

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
)

// View is what one server says of the layout: a node of a cluster says who serves which slots, a
// sentinel says who is the master. To a sentinel there is one slot, number 0.
type View struct {
	By, At  string            // the id of the server, and the address at which it was asked
	Servers map[string]string // the nodes or sentinels that it knows, itself included: id and address
	Claims  []Claim
	Aliases map[string]string // what redirects call a node, and the address that is dialled

	Replicas    map[string][]Peer // by the master of a claim
	FailingOver bool              // the sentinel is replacing the master that it names
	// Heard says how long ago it has heard from the servers that it does not flag as failing: nodes
	// and sentinels by their ids, and the servers below a sentinel by their addresses.
	Heard map[string]time.Duration
}

// ForVotes returns a copy of the view that is small enough to keep for each voter. The copy has no
// replicas and aliases, and its sets of slots are empty: only a master without slots has a nil set.
func (v View) ForVotes() View {
	v.Aliases, v.Replicas, v.Claims = nil, nil, slices.Clone(v.Claims)
	for i, c := range v.Claims {
		if c.Slots != nil {
			v.Claims[i].Slots = SlotSet{}
		}
	}
	return v
}

// Evidence is the layout in force and what it rests on. It never changes; see next.
type Evidence struct {
	Servers map[string]string // the cluster's nodes, or the sentinels: id and address
	foreign map[string]bool   // addresses at which a server of another deployment answered last
	Aliases map[string]string // what redirects call the nodes, and the addresses that are dialled
	Claims  []Claim           // the best first, see claim.compare
	homes   []home            // who serves what, by the claims, in the order of the addresses
	Draft   Draft
	Doubted time.Time // since when the answers alone have not given this layout; zero: they have
}

// Scan is what came of asking the servers once.
type Scan[T any] struct {
	Replies      []T
	Began, Ended time.Time
	Configured   int  // how many servers the config names
	Complete     bool // the others have failed, or had their time
}

// These errors say why the replies verify no layout.
var (
	ErrUnverifiedLayout = errors.New("no known server confirms where the masters are")
	errForeign          = errors.New("no known server confirms where the masters are, and those that respond belong to another deployment")
	errNoMasters        = errors.New("the servers report no master, or disagree about it; check the state reported by CLUSTER INFO or the sentinels")
)

// Next decides which layout follows the one in force; nil is none. The rules are in the package
// comment. An error says why the replies do not verify the layout that is returned, or why there
// can't be a first one.
func (e *Evidence) Next(r Scan[View], forget time.Duration) (*Evidence, error) {
	if e == nil {
		first, votes, err := firstLayout(r.Replies)
		if err == nil && !r.Complete && 2*votes <= r.Configured {
			err = ErrUnverifiedLayout
		}
		if err != nil {
			return nil, err
		}
		return first, nil
	}
	return e.update(r, forget)
}

// update is next when there is a layout. It compares that with anew, which the answers alone give.
func (e *Evidence) update(r Scan[View], forget time.Duration) (*Evidence, error) {
	next, ours := e.merge(r.Replies)
	anew := (&Evidence{Servers: e.Servers, foreign: next.foreign, homes: next.homes, Draft: next.Draft}).add(nil, ours)
	if next.repeatedBy(anew) {
		return next, nil
	}
	next.Doubted = cmp.Or(e.Doubted, r.Began)
	over := r.Ended.Sub(next.Doubted) >= forget
	switch {
	case over && len(anew.homes) > 0 && (anew.OfCluster() || Quorum(len(ours), len(e.Servers))):
		return anew, nil
	case next.masterNamedBy(ours):
		return next, nil
	case len(anew.homes) > 0 || len(ours) == len(r.Replies):
		return next, ErrUnverifiedLayout
	}
	if first, votes, err := firstLayout(r.Replies); over && err == nil && 2*votes > r.Configured {
		return first, nil
	}
	return next, errForeign
}

// repeatedBy says whether the answers alone give the same layout, in the same epochs.
func (e *Evidence) repeatedBy(anew *Evidence) bool {
	return len(anew.homes) > 0 && anew.Draft.same(e.Draft) && !slices.ContainsFunc(e.Claims, Claim.remembered)
}

// Quorum says whether so many of the known servers can speak for all: a majority, or three. Large
// deployments are not asked in full, and sentinels never forget one that has left.
func Quorum(agreeing, known int) bool { return 2*agreeing > known || agreeing >= enoughViews }

// OfCluster says whether the masters are among the servers, which they are not below sentinels.
func (e *Evidence) OfCluster() bool {
	return slices.ContainsFunc(e.Claims, func(c Claim) bool { _, listed := e.Servers[c.Master]; return listed })
}

// AddressOf is that of a claim's master; empty: nobody knows it.
func (e *Evidence) AddressOf(c Claim) string {
	if address, listed := e.Servers[c.Master]; listed {
		return address
	}
	return c.Master // below sentinels
}

// firstLayout believes the largest set of servers that know each other, and says how many they are.
// It fails when another set of that size names other masters. Servers that name none have no say.
func firstLayout(views []View) (first *Evidence, votes int, err error) {
	err = errNoMasters
	for _, v := range views {
		related := len(Related(&Evidence{Servers: v.Servers}, views))
		if related < votes || related == votes && v.BelongsTo(&Evidence{Servers: first.Servers}) {
			continue
		}
		next, _ := (&Evidence{Servers: v.Servers}).merge(views)
		switch {
		case len(next.Draft.Masters) == 0:
		case related > votes:
			first, votes, err = next, related, nil
		case !next.Draft.same(first.Draft):
			err = errNoMasters
		}
	}
	return first, votes, err
}

// BelongsTo says whether a view comes from the known deployment. It does if it names most of the
// masters in force, whatever has become of the other servers. It also does if more than half of the
// known servers are named in it, or more than half of those named in it are known. One server in
// common is not enough, since a node that leaves a cluster for another one can keep its id.
func (v View) BelongsTo(known *Evidence) bool {
	common := 0
	for id := range v.Servers {
		if _, ok := known.Servers[id]; ok {
			common++
		}
	}
	if 2*common > len(known.Servers) || 2*common > len(v.Servers) {
		return true
	}
	masters, named := 0, 0
	for _, c := range known.Claims {
		if c.InForce {
			masters++
			if v.Names(c.Master) {
				named++
			}
		}
	}
	return 2*named > masters
}

// Names says whether the server takes another one for a master.
func (v View) Names(master string) bool {
	return slices.ContainsFunc(v.Claims, func(c Claim) bool { return c.Master == master })
}

// Related returns the views from the deployment of the known servers, one of each server: one that
// has two addresses has one vote.
func Related(known *Evidence, views []View) []View {
	var ours []View
	for _, v := range views {
		if v.BelongsTo(known) {
			ours = append(ours, v)
		}
	}
	slices.SortFunc(ours, func(a, b View) int {
		return cmp.Or(cmp.Compare(a.By, b.By), known.closeness(b)-known.closeness(a), cmp.Compare(a.At, b.At))
	})
	return slices.CompactFunc(ours, func(a, b View) bool { return a.By == b.By })
}

// merge adds what servers of the same deployment say, and returns their views.
func (e *Evidence) merge(views []View) (next *Evidence, ours []View) {
	ours = Related(e, views)
	return e.add(views, ours), ours
}

// add is merge when it is known which of the views are ours.
func (e *Evidence) add(views, ours []View) *Evidence {
	next := &Evidence{Servers: e.locate(ours), foreign: make(map[string]bool), Aliases: make(map[string]string)}
	maps.Copy(next.foreign, e.foreign)
	for _, v := range views {
		if v.BelongsTo(e) {
			delete(next.foreign, v.At)
		} else {
			next.foreign[v.At] = true
		}
	}
	claims := make(map[string]Claim)
	for _, c := range e.Claims {
		if c.InForce {
			c.own, c.votes = false, 0
			claims[c.Master] = c
		}
	}
	for _, v := range ours {
		for alias, address := range v.Aliases {
			if address == v.Servers[v.By] { // which can be out of date
				address = next.Servers[v.By]
			}
			next.Aliases[alias] = address
		}
		for _, c := range v.Claims {
			c.own, c.votes = c.Master == v.By, 1
			claims[c.Master] = claims[c.Master].with(c)
		}
	}
	next.Claims = slices.Collect(maps.Values(claims))
	next.assign(e)
	return next
}

// contest gives each slot to the best claim to it. When several are equally good, the next best one
// counts. It returns the slots of each claim.
func (e *Evidence) contest() []SlotSet {
	for i, c := range e.Claims {
		e.Claims[i].majority = 2*c.votes > len(e.Servers)
	}
	slices.SortFunc(e.Claims, func(a, b Claim) int { return b.compare(a) })
	won := make([]SlotSet, len(e.Claims))
	var given [slotWords]uint64
	for first, next := 0, 0; first < len(e.Claims); first = next {
		var once, more [slotWords]uint64 // claimed by one, and by several that are equally good
		for ; next < len(e.Claims) && e.Claims[next].compare(e.Claims[first]) == 0; next++ {
			for i, word := range e.Claims[next].Slots {
				more[i] |= once[i] & word
				once[i] |= word
			}
		}
		for c := first; c < next; c++ {
			won[c] = make(SlotSet, slotWords)
			for i, word := range e.Claims[c].Slots {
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
	slots   SlotSet
}

func (h home) same(other home) bool {
	return h.address == other.address && slices.Equal(h.slots, other.slots)
}

// assign makes the layout that follows from the claims. Mostly it is the one that there was before.
// A master serves nothing where a stranger answers at its address.
func (e *Evidence) assign(before *Evidence) {
	for i, slots := range e.contest() {
		c := &e.Claims[i]
		c.InForce = slices.ContainsFunc(slots, func(word uint64) bool { return word != 0 })
		if address := e.AddressOf(*c); c.InForce && address != "" && !e.foreign[address] {
			e.homes = append(e.homes, home{address, slots})
		}
	}
	slices.SortFunc(e.homes, func(a, b home) int { return cmp.Compare(a.address, b.address) })
	if slices.EqualFunc(e.homes, before.homes, home.same) {
		e.Draft = before.Draft
		return
	}
	e.Draft.Slots = make([]uint16, config.Slots)
	for _, h := range e.homes {
		if n := len(e.Draft.Masters); n == 0 || e.Draft.Masters[n-1] != h.address {
			e.Draft.Masters = append(e.Draft.Masters, h.address)
		}
		for slot := range h.slots.all() {
			e.Draft.Slots[slot] = uint16(len(e.Draft.Masters)) //nolint:gosec // there are fewer masters than slots
		}
	}
}

// masterNamedBy says whether servers name a master that is in force.
func (e *Evidence) masterNamedBy(ours []View) bool {
	return slices.ContainsFunc(e.Claims, func(c Claim) bool {
		return c.InForce && slices.ContainsFunc(ours, func(v View) bool { return v.Names(c.Master) })
	})
}

// Draft is a layout by addresses.
type Draft struct {
	Masters []string // in ascending order, so that two equal layouts are equal
	Slots   []uint16 // for each slot, one more than the index of its master; 0 is nobody. Nil: one serves all
}

func (d Draft) same(other Draft) bool {
	return slices.Equal(d.Masters, other.Masters) && slices.Equal(d.Slots, other.Slots)
}
