package redistest

import (
	"context"
	"testing"
)

// Forget takes a replica out of the cluster. It goes on to run, as a new node with another id, no
// data and no acquaintance. Until Rejoin, nothing may ask the cluster for its layout.
func (c *Cluster) Forget(t testing.TB, replica *Node) {
	t.Helper()
	replica.Do(t, "CLUSTER", "RESET", "HARD")
	for _, n := range c.nodes.but(replica) {
		n.Do(t, "CLUSTER", "FORGET", replica.id)
	}
	replica.id = replica.Do(t, "CLUSTER", "MYID").Text()
}

// Rejoin makes a node that was forgotten a replica of the master, and returns when all is well.
func (c *Cluster) Rejoin(t testing.TB, node, master *Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settleTimeout)
	defer cancel()
	if err := c.acquaint(ctx); err != nil {
		t.Fatal(err)
	}
	settle(t, "the new node to know its master", func() error {
		_, err := node.TryDo("CLUSTER", "REPLICATE", master.id)
		return err
	})
	c.WaitOK(t)
}
