package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
)

// clusterDiscovery finds the masters of a Redis Cluster with CLUSTER NODES.
type clusterDiscovery struct {
	topology *Topology
	// evidence is the result of all scans so far, or nil before the first scan. It is atomic because
	// redirected requests and new connections also read it.
	evidence atomic.Pointer[layout.Evidence]
	names    hostNameBook
}

func (c *clusterDiscovery) open(ctx context.Context) error {
	_, err := c.topology.refresher.refresh(ctx)
	return err
}

func (c *clusterDiscovery) knownServers() []string { return serversIn(c.evidence.Load()) }

func (c *clusterDiscovery) scan(ctx context.Context) (layout.Draft, error) {
	scan := &viewScan{topology: c.topology, as: asDataServer, query: c.view, known: c.evidence.Load()}
	next, err := c.askFewFirst(ctx, scan)
	if next == nil {
		return layout.Draft{}, err
	}
	c.evidence.Store(next)
	c.setMemberships(next, scan.replies.Replies)
	return next.Draft, err
}

// askFewFirst queries a few nodes, and the seeds only if these nodes do not confirm a layout.
func (c *clusterDiscovery) askFewFirst(ctx context.Context, scan *viewScan) (*layout.Evidence, error) {
	if sample := scan.known.Sample(c.topology.seeds()); sample != nil {
		brief, cancel := context.WithTimeout(ctx, c.topology.cfg.Timeout/2) // leaves time for the seeds
		defer cancel()
		if next, err := scan.ask(brief, sample); err == nil {
			return next, nil
		}
	}
	return scan.askKnown(ctx)
}

// setMemberships tells each master its replicas and its voters, which are all masters with slots.
func (c *clusterDiscovery) setMemberships(e *layout.Evidence, views []layout.View) {
	views = layout.Related(e, views)
	voters := replication.Membership{Mode: config.ModeCluster, Nodes: layout.NodesIn(views)}
	for _, claim := range e.Claims {
		if claim.InForce {
			voters.Voters = append(voters.Voters, e.AddressOf(claim))
		}
	}
	slices.Sort(voters.Voters)
	voters.Size = len(voters.Voters)
	c.topology.storeMemberships(membership{Membership: voters, evidence: e, voting: c}, views, nil)
}

func (c *clusterDiscovery) queryVoter(ctx context.Context, address string) (layout.View, error) {
	return twiceIfBroken(ctx, c.topology.node(address, asDataServer), c.view)
}

// dialledAs returns the address to dial for a node that a redirect names, or "" if no scan has shown
// that the two addresses differ.
func (c *clusterDiscovery) dialledAs(redirect string) string {
	if known := c.evidence.Load(); known != nil {
		return known.Aliases[redirect]
	}
	return ""
}

// view reads one node's view of the cluster.
func (c *clusterDiscovery) view(ctx context.Context, n *Node) (layout.View, error) {
	answer, err := c.topology.command(ctx, n, "CLUSTER", "NODES")
	var stranger *foreignNodeError
	switch {
	case errors.As(err, &stranger):
		return stranger.view, nil
	case reply.Of(err).Kind == reply.NotACluster:
		return layout.View{}, fmt.Errorf("%s is no node of a cluster; describe it by config.Single, or its sentinels by config.Sentinel", n.address)
	case err != nil:
		return layout.View{}, err
	}
	text, err := answer.ToString()
	if err != nil {
		return layout.View{}, fmt.Errorf("%s: CLUSTER NODES: %w", n.address, err)
	}
	return c.readView(text, n.address)
}

// readView reads the reply to CLUSTER NODES that the server at an address gave.
func (c *clusterDiscovery) readView(text, at string) (layout.View, error) {
	nodes, err := layout.ReadClusterNodes(text, at)
	if err != nil {
		return layout.View{}, fmt.Errorf("%s: %w", at, err)
	}
	v := layout.View{By: at, At: at, Servers: make(map[string]string), Aliases: make(map[string]string), Replicas: make(map[string][]layout.Peer)}
	v.Heard = make(map[string]time.Duration)
	byName := c.reachableNames(nodes)
	for _, node := range nodes {
		if byName[node.Name] {
			node.Address, node.Unnamed = node.Name, false
		}
		// A node without a name has the address at which it was asked, and a redirect is completed
		// in the same way.
		if node.Address != "" && !node.Unnamed {
			node.Address = c.topology.mapped(node.Address)
		}
		for _, redirect := range []string{node.Redirect, node.Name} {
			if redirect != "" && c.topology.mapped(redirect) != node.Address {
				v.Aliases[redirect] = node.Address
			}
		}
		if node.Self {
			v.By = node.ID
		}
		if node.Master {
			v.Claims = append(v.Claims, layout.Claim{Master: node.ID, Epoch: node.Epoch, Slots: node.Slots})
		} else {
			v.Replicas[node.Follows] = append(v.Replicas[node.Follows],
				layout.Peer{ID: node.ID, Address: node.Address, Announced: node.Redirect, Down: node.Failed})
		}
		if node.Self || !node.Failed && !node.Overdue {
			v.Heard[node.ID] = 0
		}
		v.Servers[node.ID] = node.Address
	}
	return v, nil
}

// vote takes "names it and does not suspect it" for "has heard from it now". Nodes ping each
// other too seldom for anything better.
func (*clusterDiscovery) vote(r *membership, v layout.View, master string, asked time.Time) replication.Vote {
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

// foreignNodeError says that a server of another cluster answers at an address. It has what that
// server says of the layout, since no connection to it is left that the refresher could ask on.
type foreignNodeError struct{ view layout.View }

func (e *foreignNodeError) Error() string {
	return fmt.Sprintf("a node of another cluster, %s, answers at %s", e.view.By, e.view.At)
}

// rejectForeign asks on a new connection to a cluster's node which cluster that belongs to. An
// address can be given to another server, and that one would grant every lock.
func (c *clusterDiscovery) rejectForeign(ctx context.Context, client rueidis.Client, address string) error {
	known := c.evidence.Load()
	if known == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.topology.cfg.Timeout)
	defer cancel()
	text, err := client.Do(ctx, client.B().ClusterNodes().Build()).ToString()
	if reply.Of(err).CommandRefused() {
		return nil // it can't be known
	}
	if err != nil {
		return err
	}
	v, err := c.readView(text, address)
	if err != nil || v.BelongsTo(known) {
		return err
	}
	return &foreignNodeError{v}
}
