package topology

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
)

// membership lists a master's replicas and voters, with the scan results that are needed to
// interpret the voters' replies. It is immutable.
type membership struct {
	replication.Membership
	claim    layout.Claim
	evidence *layout.Evidence
	voting   voting // nil if there are no voters
}

// voting queries the servers that elect a new master. [clusterDiscovery] and [sentinelDiscovery]
// implement it. Its methods are safe for concurrent use.
type voting interface {
	// queryVoter returns the view of the sentinel or master at an address.
	queryVoter(ctx context.Context, address string) (layout.View, error)
	// vote returns what a voter's view says about the master at an address. queriedAt is when the
	// query for the view was sent.
	vote(r *membership, v layout.View, master string, queriedAt time.Time) replication.Vote
}

// storeMemberships gives each master a copy of common, completed with the master's own slots and
// replicas. Details about a replica that the views lack are copied from predecessor's membership,
// or from the master's previous membership if predecessor is nil.
func (t *Topology) storeMemberships(common membership, views []layout.View, predecessor *Node) {
	t.membership.Store(&common)
	for _, c := range common.evidence.Claims {
		address := common.evidence.AddressOf(c)
		if !c.InForce || address == "" {
			continue
		}
		n, own := t.node(address, asDataServer), common
		own.claim = c
		own.Peers = layout.PeersOf(c.Master, views, t.membershipOf(cmp.Or(predecessor, n)).Peers)
		n.membership.Store(&own)
	}
}

// configuredMembership returns the membership of a master without voters: all other configured
// servers are its replicas.
func (t *Topology) configuredMembership(master layout.Role, roles []layout.Role) *membership {
	r := &membership{}
	for _, address := range t.seeds() {
		alias := slices.ContainsFunc(roles, func(s layout.Role) bool {
			return s.Address == address && s.Master && s.History == master.History
		})
		if address != master.Address && !alias {
			r.Peers = append(r.Peers, layout.Peer{Address: address, Announced: address})
		}
	}
	return r
}

var noMembership membership

// membershipOf returns a node's membership, and never nil. A node that the client knows only from a
// redirect gets the topology's default membership.
func (t *Topology) membershipOf(n *Node) *membership {
	return cmp.Or(n.membership.Load(), t.membership.Load(), &noMembership)
}

// Peers returns the servers that should be the node's replicas. The caller must not change them.
func (n *Node) Peers() []layout.Peer { return n.topology.membershipOf(n).Peers }

var errForeignVoter = errors.New("the server belongs to another deployment")

// fetchBallot queries a sentinel or a cluster master for its view, on behalf of the
// [replication.Poller]. It returns errForeignVoter if the server belongs to another deployment.
func (t *Topology) fetchBallot(address string) (replication.Ballot, error) {
	r := t.membership.Load()
	v, err := r.voting.queryVoter(t.life, address)
	if err == nil && !v.BelongsTo(r.evidence) {
		err = errForeignVoter
	}
	return replication.Ballot{View: v.ForVotes()}, err
}
