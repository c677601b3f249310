package topology

import (
	"cmp"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
)

// succeed gives the address of old to a new node, for the server that a connection has met there.
// If old is a master, that is a failover like any other. If inherits is set, or the client returns
// to its previous master, the new node expects the replicas that the old node knew.
func (t *Topology) succeed(old *Node, met layout.Identity, inherits bool) {
	t.routing.Lock()
	defer t.routing.Unlock()
	key := nodeKey{old.address, old.as}
	t.mu.Lock()
	if t.nodes[key] != old || t.life.Err() != nil {
		t.mu.Unlock()
		return
	}
	next := t.newNode(old.address, old.as, nil)
	next.process.Identity, next.messagesLost = met, old.awaitedMessages()
	next.membership.Store(old.membership.Load())
	if inherits || old.returnsTo(met) {
		next.inherit(old, met)
	}
	if met.Replica {
		next.formerReplicas, next.formerHistory = old.lastReplicas()
	}
	t.nodes[key] = next
	t.mu.Unlock()
	if old.isMaster() {
		t.log.Info("the address leads to another server; reconnecting", "server", old.address, "run_id", met.RunID)
		t.installLocked(*t.layout.Load())
	}
	close(old.replaced)
	t.work.Go(func() {
		conn.Sleep(t.life, lastReplies)
		old.close()
	})
}

func (n *Node) isReplaced() bool {
	select {
	case <-n.replaced:
		return true
	default:
		return false
	}
}

// inherit is for a new node. While a master is down, a name for all pods leads only to a replica.
// So a client can come from there, and then misses the replicas of the master before.
func (n *Node) inherit(old *Node, met layout.Identity) {
	switch known := old.Identity(); {
	case !n.topology.Replicates(), !old.followsAddress():
	case known.Replica && known.History == met.History: // old replicates met, which may have restarted
		n.Writes.InheritReplicas(old.formerReplicas, cmp.Or(old.formerHistory, known.History))
	case known.Replica:
		n.Writes.InheritReplicas(old.formerReplicas, known.History)
	default:
		n.Writes.Inherit(old.Writes)
	}
}

// returnsTo reports whether met is the master that the client had left for this node, a replica.
// Another replica of that master can have been promoted meanwhile.
func (n *Node) returnsTo(met layout.Identity) bool {
	return !met.Replica && len(n.formerReplicas) > 0 && met.History != "" && met.History == n.formerHistory
}

// lastReplicas returns the replicas of the last master that the node's address has led to, and
// their history.
func (n *Node) lastReplicas() (replicas []layout.Replica, history string) {
	if n.Identity().Replica {
		return n.formerReplicas, n.formerHistory
	}
	return n.Writes.Promotable()
}

// surveyReplicas is the goroutine that keeps the master's list of replicas current where no voters
// tell of them. Otherwise a replica could join and be promoted between two locks, and the old
// master would look like a server that never had a replica.
func (t *Topology) surveyReplicas() {
	for pause := time.Duration(0); conn.Sleep(t.life, pause); {
		t.Master("").Writes.Survey()
		if pause = 5 * time.Second; t.MayFailOver() {
			pause = time.Second
		}
	}
}
