package topology

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
)

// membership is a master's membership, and what is needed to read a vote on it. It never changes.
type membership struct {
	replication.Membership
	claim    layout.Claim
	evidence *layout.Evidence
}

// setMemberships gives each master the membership that follows from the follower's last answers.
func (t *Topology) setMemberships(e *layout.Evidence, views []layout.View) {
	views = layout.Related(e, views)
	common := membership{Membership: t.voters(e, views), evidence: e}
	t.membership.Store(&common)
	for _, c := range e.Claims {
		address := e.AddressOf(c)
		if !c.InForce || address == "" {
			continue
		}
		n, r := t.node(address, asDataServer), common
		before := n
		if masters := t.Masters(); r.Mode == config.ModeSentinel && len(masters) > 0 {
			before = masters[0] // a new master takes over the replicas
		}
		r.claim, r.Peers = c, layout.PeersOf(c.Master, views, t.membershipOf(before).Peers)
		n.membership.Store(&r)
	}
}

// voters is a membership without peers.
func (t *Topology) voters(e *layout.Evidence, views []layout.View) replication.Membership {
	r := replication.Membership{Mode: t.cfg.Servers.Mode(), Silent: make(map[string]bool)}
	if r.Mode == config.ModeCluster {
		for _, c := range e.Claims {
			if c.InForce {
				r.Voters = append(r.Voters, e.AddressOf(c))
			}
		}
		slices.Sort(r.Voters)
		r.Size, r.Nodes = len(r.Voters), layout.NodesIn(views)
		return r
	}
	seeds := slices.Compact(slices.Sorted(slices.Values(t.seeds())))
	r.Voters = slices.Concat(seeds, slices.Sorted(maps.Values(e.Servers)))
	t.sentinels = t.sentinels.Next(time.Now(), views, len(seeds))
	r.Size, r.Forgettable = t.sentinels.Voters, t.sentinels.Forgettable
	for _, address := range e.Servers {
		r.Silent[address] = true
	}
	for id := range layout.LivingSentinels(views) { // it can have the address of a dead sentinel
		delete(r.Silent, e.Servers[id])
	}
	for _, address := range seeds {
		r.Silent[address] = !slices.ContainsFunc(views, func(v layout.View) bool { return v.At == address })
	}
	return r
}

// setMembershipFromConfig is setMemberships where the config names the servers: all but the master
// are its peers.
func (t *Topology) setMembershipFromConfig(master layout.Role, roles []layout.Role) {
	r := &membership{}
	for _, address := range t.seeds() {
		alias := slices.ContainsFunc(roles, func(s layout.Role) bool {
			return s.Address == address && s.Master && s.History == master.History
		})
		if address != master.Address && !alias {
			r.Peers = append(r.Peers, layout.Peer{Address: address, Announced: address})
		}
	}
	if t.discover == nil { // its node is replaced when the name moves
		t.membership.Store(r)
	} else {
		t.node(master.Address, asDataServer).membership.Store(r)
	}
}

var noMembership membership

// membershipOf also serves a node that only a redirect has named.
func (t *Topology) membershipOf(n *Node) *membership {
	return cmp.Or(n.membership.Load(), t.membership.Load(), &noMembership)
}

var errForeignVoter = errors.New("the server is of another deployment")

// askVoter queries a sentinel or a cluster's master for the [replication.Poller].
func (t *Topology) askVoter(address string) (replication.Ballot, error) {
	r := t.membership.Load()
	as, ask := asSentinel, t.sentinelView
	if r.Mode == config.ModeCluster {
		as, ask = asDataServer, t.clusterView
	}
	v, err := twiceIfBroken(t.life, t.node(address, as), ask)
	if err == nil && !v.BelongsTo(r.evidence) {
		err = errForeignVoter
	}
	return replication.Ballot{View: v.ForVotes()}, err
}
