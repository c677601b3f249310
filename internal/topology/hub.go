package topology

import (
	"context"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/pubsub"
)

// newHub creates the hub for a node's plain or sharded subscriptions. The caller must hold Node.mu.
//
// n may have replaced a node that reported a lost pub/sub connection. The new hub then reports its
// first connection as a reconnect, so that the reported outage ends.
func (t *Topology) newHub(n *Node, sharded bool) *pubsub.Hub {
	inherited := n.pubSubLostAt[sharded] // after this line, only the hub's goroutine uses inherited
	changed := func(lost error, after time.Duration) {
		inherited = time.Time{}
		n.mu.Lock()
		delete(n.pubSubLostAt, sharded)
		if lost != nil {
			n.pubSubLostAt[sharded] = time.Now()
		}
		n.mu.Unlock()
		t.onSubscriptionChange(n.address, lost, after)
	}
	connect := func(ctx context.Context) (rueidis.DedicatedClient, func(), error) {
		client, release, err := n.dedicate(ctx)
		if err == nil && !inherited.IsZero() {
			t.log.Info("reconnected for lock messages")
			changed(nil, time.Since(inherited))
		}
		return client, release, err
	}
	return pubsub.New(pubsub.Options{
		Connect: connect, Sharded: sharded, Linger: max(t.cfg.SubscriptionLinger, 0), Logger: t.log, Changed: changed,
	})
}

// pubSubOutages returns the items of n.pubSubLostAt for the hubs that are disconnected and still
// have waiters.
func (n *Node) pubSubOutages() map[bool]time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	awaited := make(map[bool]time.Time)
	for sharded, hub := range n.hubs {
		if stats := hub.Stats(); stats.Members > 0 && !stats.Connected {
			awaited[sharded] = n.pubSubLostAt[sharded]
		}
	}
	return awaited
}
