package topology

import (
	"context"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/pubsub"
)

// newHub needs Node.mu. If the node before n has reported the loss of its connection for messages,
// the hub reports its own first connection as the end of that loss.
func (t *Topology) newHub(n *Node, sharded bool) *pubsub.Hub {
	inherited := n.messagesLost[sharded] // from now on only for the hub's goroutine
	changed := func(lost error, after time.Duration) {
		inherited = time.Time{}
		n.mu.Lock()
		delete(n.messagesLost, sharded)
		if lost != nil {
			n.messagesLost[sharded] = time.Now()
		}
		n.mu.Unlock()
		t.listens(n.address, lost, after)
	}
	connect := func(ctx context.Context) (rueidis.DedicatedClient, func(), error) {
		client, release, err := n.dedicate(ctx)
		if err == nil && !inherited.IsZero() {
			t.log.Info("connected again for lock messages")
			changed(nil, time.Since(inherited))
		}
		return client, release, err
	}
	return pubsub.New(pubsub.Options{
		Connect: connect, Sharded: sharded, Linger: max(t.cfg.SubscriptionLinger, 0), Logger: t.log, Changed: changed,
	})
}

// awaitedMessages is the part of Node.messagesLost for which calls still wait.
func (n *Node) awaitedMessages() map[bool]time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	awaited := make(map[bool]time.Time)
	for sharded, hub := range n.hubs {
		if stats := hub.Stats(); stats.Members > 0 && !stats.Connected {
			awaited[sharded] = n.messagesLost[sharded]
		}
	}
	return awaited
}
