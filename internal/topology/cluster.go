package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
)

// askCluster asks nodes of the cluster who serves which slots.
func (t *Topology) askCluster(ctx context.Context) (layout.Draft, error) {
	next, last, err := t.askViews(ctx, asDataServer, t.clusterView)
	if next == nil {
		return layout.Draft{}, err
	}
	t.evidence = next
	t.cluster.Store(next)
	t.setMemberships(next, last.Answers)
	return next.Draft, err
}

// clusterView reads one node's view of the cluster.
func (t *Topology) clusterView(ctx context.Context, n *Node) (layout.View, error) {
	answer, err := t.command(ctx, n, "CLUSTER", "NODES")
	var stranger *strangerError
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
	return t.readView(text, n.address)
}

// readView reads the reply to CLUSTER NODES that the server at an address gave.
func (t *Topology) readView(text, at string) (layout.View, error) {
	nodes, err := layout.ReadClusterNodes(text, at)
	if err != nil {
		return layout.View{}, fmt.Errorf("%s: %w", at, err)
	}
	v := layout.View{By: at, At: at, Servers: make(map[string]string), Aliases: make(map[string]string), Replicas: make(map[string][]layout.Peer)}
	v.Heard = make(map[string]time.Duration)
	byName := t.reachableNames(nodes)
	for _, node := range nodes {
		if byName[node.Name] {
			node.Address, node.Unnamed = node.Name, false
		}
		// A node without a name has the address at which it was asked, and a redirect is completed
		// in the same way.
		if node.Address != "" && !node.Unnamed {
			node.Address = t.mapped(node.Address)
		}
		for _, redirect := range []string{node.Redirect, node.Name} {
			if redirect != "" && t.mapped(redirect) != node.Address {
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

// strangerError says that a server of another cluster answers at an address. It has what that
// server says of the layout, since no connection to it is left that the follower could ask on.
type strangerError struct{ view layout.View }

func (e *strangerError) Error() string {
	return fmt.Sprintf("a node of another cluster, %s, answers at %s", e.view.By, e.view.At)
}

// checkCluster asks on a new connection to a cluster's node which cluster that belongs to. An
// address can be given to another server, and that one would grant every lock.
func (t *Topology) checkCluster(ctx context.Context, client rueidis.Client, address string) error {
	known := t.cluster.Load()
	if known == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	text, err := client.Do(ctx, client.B().ClusterNodes().Build()).ToString()
	if reply.Of(err).CommandRefused() {
		return nil // it can't be known
	}
	if err != nil {
		return err
	}
	v, err := t.readView(text, address)
	if err != nil || v.BelongsTo(known) {
		return err
	}
	return &strangerError{v}
}
