package topology

import (
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/pubsub"
)

// PublishCommands are the commands that publish a lock's messages, in one word of a script's
// arguments (wire-protocol.md §2). They are those that the lock's master knows.
func (t *Topology) PublishCommands(key string) string {
	return [...]string{plainMode: "PUBLISH", shardedMode: "SPUBLISH", bothModes: "SPUBLISH PUBLISH"}[t.modeOf(t.layout.Load(), key)]
}

// Subscription is a waiter's membership of a channel, on the node that serves the channel's slot.
// Only Wake is for several goroutines at a time.
type Subscription struct {
	topology *Topology
	channel  string
	node     *Node      // nil: nobody served the slot
	mode     pubSubMode // how the node's messages travelled then
	wake     chan struct{}
	parts    []*pubsub.Subscription // one, or two where messages come both ways
}

// Join makes the caller a member of the channel's subscription. It does not block on the network.
// The caller must Leave.
func (t *Topology) Join(channel string) *Subscription { return t.JoinReading(channel, nil) }

// JoinReading is Join for a member that needs the text of the messages, see pubsub.Hub.JoinReading.
// Where they come both ways, read gets some of them twice.
func (t *Topology) JoinReading(channel string, read func(message string)) *Subscription {
	s := &Subscription{topology: t, channel: channel, wake: make(chan struct{}, 1)}
	if s.node, s.mode = t.serving(channel); s.node == nil {
		t.RequestRefresh()
		return s
	}
	for _, sharded := range s.mode.each() {
		if hub := s.node.hub(sharded); hub != nil {
			s.parts = append(s.parts, hub.JoinReading(channel, s.wake, read))
		}
	}
	return s
}

// Channels is how many channels are subscribed to, or about to be, on all servers.
func (t *Topology) Channels() (count int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		n.mu.Lock()
		for _, hub := range n.hubs {
			count += hub.Stats().Channels
		}
		n.mu.Unlock()
	}
	return count
}

// Subscribed is this client's share of the receivers that a release reports: 1 if it gets the
// messages of the channel, also in both ways, and else 0.
func (t *Topology) Subscribed(channel string) int {
	if n, _ := t.serving(channel); n != nil && (n.subscribed(channel, false) || n.subscribed(channel, true)) {
		return 1
	}
	return 0
}

// serving gives the node of a channel, and how its messages travel.
func (t *Topology) serving(channel string) (*Node, pubSubMode) {
	l := t.layout.Load()
	return l.master(l.slot(channel)), t.modeOf(l, channel)
}

// Wake receives when there may be something to try for; see pubsub.Subscription.
func (s *Subscription) Wake() <-chan struct{} { return s.wake }

// Confirmed says whether the server has confirmed all of it.
func (s *Subscription) Confirmed() bool {
	for _, part := range s.parts {
		if !part.Confirmed() {
			return false
		}
	}
	return len(s.parts) > 0
}

// HeardSince says whether a message may have come since t, also before Join.
func (s *Subscription) HeardSince(t time.Time) bool {
	return slices.ContainsFunc(s.parts, func(part *pubsub.Subscription) bool { return part.HeardSince(t) })
}

// Err says why the server refuses the subscription. That another node serves the slot is no error,
// see Stale.
func (s *Subscription) Err() error {
	for _, part := range s.parts {
		if err := part.Err(); err != nil && !s.elsewhere(err) {
			return err
		}
	}
	return nil
}

// Stale says whether the channel must be joined anew: its slot has another master, or the node was
// given up, or its messages travel in another way now.
func (s *Subscription) Stale() bool {
	n, mode := s.topology.serving(s.channel)
	return len(s.parts) == 0 || s.node != n || s.mode != mode || s.SentElsewhere()
}

// SentElsewhere says whether the node says that another one serves the channel.
func (s *Subscription) SentElsewhere() bool {
	for _, part := range s.parts {
		if s.elsewhere(part.Err()) {
			s.topology.refresher.requestOnce()
			return true
		}
	}
	return false
}

// elsewhere says whether an error means that another node serves the channel.
func (s *Subscription) elsewhere(err error) bool {
	if r := reply.Of(err); r.Is() {
		return r.Kind == reply.Moved
	}
	return errors.Is(err, pubsub.ErrClosed) && s.topology.life.Err() == nil
}

// Leave ends the membership. It is idempotent. A nil Subscription is none.
func (s *Subscription) Leave() {
	if s == nil {
		return
	}
	for _, part := range s.parts {
		part.Leave()
	}
}

// LeaveNow is Leave without the linger time.
func (s *Subscription) LeaveNow() {
	for _, part := range s.parts {
		part.LeaveNow()
	}
}
