package locks

import (
	"context"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/topology"
)

// subscription subscribes to the channels of a lock. Sharded messages have no patterns, so the
// channels of single waiters are left out there.
type subscription func(b rueidis.Builder) []rueidis.Completed

func (s *Servers) subscription(name string) subscription {
	if !s.sharded(name) {
		return allChannels
	}
	return func(b rueidis.Builder) []rueidis.Completed { // the topology expects one confirmation for each command
		return []rueidis.Completed{b.Ssubscribe().Channel(channelOf(name)).Build(), b.Ssubscribe().Channel(rwChannelOf(name)).Build()}
	}
}

// allChannels subscribes to the messages of all locks. An ACL allows a pattern only if its rule has
// the same one, and this is the one of docs/operations.md.
func allChannels(b rueidis.Builder) []rueidis.Completed {
	return []rueidis.Completed{b.Psubscribe().Pattern("redisson_*").Build()}
}

// listener is a connection for messages.
type listener struct {
	client  rueidis.DedicatedClient
	to      subscription
	timeout time.Duration
	// messages has no buffer. So when a reply comes, each message before it was received.
	messages <-chan rueidis.PubSubMessage
	closed   <-chan error // why the connection has ended
	close    func()
}

// newListener opens a connection that passes on the messages of the wanted channels. It gets none
// until the first catchUp. The caller must close it.
func (s *Servers) newListener(ctx context.Context, n *topology.Node, to subscription, wanted func(channel string) bool) (*listener, error) {
	client, release, err := n.Dedicate(ctx)
	if err != nil {
		return nil, err
	}
	messages, stopped := make(chan rueidis.PubSubMessage), make(chan struct{})
	l := &listener{client: client, to: to, timeout: s.cfg.Timeout, messages: messages}
	l.closed = client.SetPubSubHooks(rueidis.PubSubHooks{OnMessage: func(m rueidis.PubSubMessage) {
		if !wanted(m.Channel) {
			return
		}
		select {
		case messages <- m:
		case <-stopped:
		}
	}})
	l.close = func() {
		close(stopped)
		client.Close()
		release()
	}
	return l, nil
}

// catchUp subscribes, and passes on each message that the server has sent before it confirms that.
// To subscribe again changes nothing. Unlike PING, it uses the connection of the messages in RESP2
// too.
func (l *listener) catchUp(ctx context.Context, onMessage func(rueidis.PubSubMessage)) error {
	confirmed := make(chan error, 1)
	go func() { confirmed <- l.subscribe(ctx) }()
	for {
		select {
		case m := <-l.messages:
			onMessage(m)
		case err := <-confirmed:
			return err
		}
	}
}

func (l *listener) subscribe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	for _, command := range l.to(l.client.B()) {
		if err := l.client.Do(ctx, command).Error(); err != nil {
			return err
		}
	}
	return nil
}

// listenToAll passes on the messages of all locks of a server, until ctx ends, or the connection.
func (s *Servers) listenToAll(ctx context.Context, n *topology.Node, onMessage func(rueidis.PubSubMessage)) error {
	l, err := s.newListener(ctx, n, allChannels, func(string) bool { return true })
	if err != nil {
		return err
	}
	defer l.close()
	if err := l.catchUp(ctx, onMessage); err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case m := <-l.messages:
			onMessage(m)
		case err := <-l.closed:
			return err
		}
	}
}
