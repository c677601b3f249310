package topology

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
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

// noteSuccessor stops the writes at the known master if most of the sentinels that have answered
// name another one. This client may never reach that. The next setMemberships of the node ends
// this.
func (t *Topology) noteSuccessor(successor string, views []layout.View) {
	naming := slices.DeleteFunc(slices.Clone(views), func(v layout.View) bool { return !v.Names(successor) })
	for _, n := range t.Masters() {
		r := *t.membershipOf(n)
		r.Replaced = 2*len(naming) > len(views)
		n.membership.Store(&r)
	}
}

var noMembership membership

// membershipOf also serves a node that only a redirect has named.
func (t *Topology) membershipOf(n *Node) *membership {
	return cmp.Or(n.membership.Load(), t.membership.Load(), &noMembership)
}

// around is the [replication.Deployment] of a node.
type around struct {
	*Topology
	master *Node
}

func (a around) Membership() *replication.Membership { return &a.membershipOf(a.master).Membership }

func (a around) MasterOf(key string) *replication.Master {
	if n := a.Master(key); n != nil {
		return n.Writes
	}
	return nil
}

func (a around) AskReplica(ctx context.Context, address string) (layout.Role, error) {
	role, err := twiceIfBroken(ctx, a.node(address, asDataServer), a.roleOf)
	const refusedOnWindows = syscall.Errno(10061)
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows) {
		return layout.Role{}, nil
	}
	return role, err
}

// twiceIfBroken asks again after a broken connection. A sentinel ends the connections of a replica
// that it promotes, also those that are just logging in.
func twiceIfBroken[T any](ctx context.Context, n *Node, ask func(context.Context, *Node) (T, error)) (T, error) {
	began := time.Now()
	answer, err := ask(ctx, n)
	switch {
	case conn.Broke(err):
		return ask(ctx, n)
	case conn.ClosedByServer(err):
		// Even an urgent request gets no new connection for as long as the failed attempt took.
		conn.Sleep(ctx, time.Since(began))
		return ask(conn.AsUrgent(ctx), n)
	default:
		return answer, err
	}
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

func (a around) VoteIn(b *replication.Ballot) replication.Vote {
	r := a.membershipOf(a.master)
	if r.Mode == config.ModeCluster {
		return r.clusterVote(b.View, a.master.address, b.Asked)
	}
	return r.sentinelVote(b.View, a.master.address, b.Asked)
}

// sentinelVote also counts a sentinel that has not heard of the last failover yet, and watches the
// new master as a replica.
func (r *membership) sentinelVote(v layout.View, master string, asked time.Time) replication.Vote {
	names, epoch := v.Names(master), v.Claims[0].Epoch
	vote := replication.Vote{By: v.By, Failover: names && v.FailingOver || !names && epoch > r.claim.Epoch, Others: make(map[string]time.Time)}
	if age, heard := v.Heard[master]; heard && (names || epoch < r.claim.Epoch) {
		vote.Heard = asked.Add(-age)
	}
	for id := range v.Servers {
		if age, heard := v.Heard[id]; heard {
			vote.Others[id] = asked.Add(-age)
		}
	}
	return vote
}

// clusterVote takes "names it and does not suspect it" for "has heard from it now". Nodes ping each
// other too seldom for anything better.
func (r *membership) clusterVote(v layout.View, master string, asked time.Time) replication.Vote {
	vote := replication.Vote{By: v.By}
	for _, c := range v.Claims {
		address := v.Servers[c.Master]
		_, heard := v.Heard[c.Master]
		switch {
		case c.Master == r.claim.Master && c.Slots != nil, r.claim.Master == "" && address == master: // or it imports its first slot
			if heard && v.Names(v.By) {
				vote.Heard = asked
			}
		case c.Epoch > r.claim.Epoch && c.Slots != nil && slices.ContainsFunc(r.Peers, func(p layout.Peer) bool { return p.ID == c.Master }):
			vote.Failover = true
		}
	}
	return vote
}

func (a around) UnusedNames() func(i int) string { return a.probeNames() }
