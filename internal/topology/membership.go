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

// membership is a master's membership, and what is needed to read a vote on it. It never changes.
type membership struct {
	replication.Membership
	claim    layout.Claim
	evidence *layout.Evidence
	voting   voting // nil if there are no voters
}

// voting is implemented by the discoveries whose servers elect a new master. Its methods are safe
// for concurrent use.
type voting interface {
	// queryVoter returns the view of the sentinel or master at an address.
	queryVoter(ctx context.Context, address string) (layout.View, error)
	// vote returns what a view, requested at the time asked, says about the master at an address.
	vote(r *membership, v layout.View, master string, asked time.Time) replication.Vote
}

// storeMemberships gives each master a copy of common, with its own claim and replicas. Facts about
// replicas that the views lack are taken from predecessor, or from the same master if that is nil.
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

// membershipOf also serves a node that only a redirect has named.
func (t *Topology) membershipOf(n *Node) *membership {
	return cmp.Or(n.membership.Load(), t.membership.Load(), &noMembership)
}

var errForeignVoter = errors.New("the server is of another deployment")

// askVoter queries a sentinel or a cluster's master for the [replication.Poller].
func (t *Topology) askVoter(address string) (replication.Ballot, error) {
	r := t.membership.Load()
	v, err := r.voting.queryVoter(t.life, address)
	if err == nil && !v.BelongsTo(r.evidence) {
		err = errForeignVoter
	}
	return replication.Ballot{View: v.ForVotes()}, err
}
