package locks

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

// subscription builds the commands that subscribe to a lock's messages. Sharded pub/sub has no
// patterns, so a sharded subscription misses the channels of individual waiters. A sharded
// subscription also omits the channels of semaphores and latches, because other clients would count
// the tool as a waiter.
type subscription func(b rueidis.Builder) []rueidis.Completed

func (s *Servers) subscription(name string) subscription {
	if !s.Topology.Sharded(name) {
		return matching(AllChannels)
	}
	return func(b rueidis.Builder) []rueidis.Completed { // the topology expects one confirmation for each command
		return []rueidis.Completed{
			b.Ssubscribe().Channel(waitListOf(name)).Build(), // without this, the wait list would keep a place for the tool
			b.Ssubscribe().Channel(channelOf(name)).Build(), b.Ssubscribe().Channel(rwChannelOf(name)).Build(),
			b.Ssubscribe().Channel(watchersOf(name)).Build(), // last, so that no real waiter is subtracted
		}
	}
}

// watchersOf returns a channel without messages, whose subscribers are the tools that watch a lock
// by sharded subscriptions. Redis counts those like a waiter's, but does not count patterns.
func watchersOf(name string) string { return waitListOf(name) + ":watchers" }

// AllChannels is the pattern for the messages of all locks. An ACL allows PSUBSCRIBE only for
// exactly the pattern in its rule, so this must match docs/operations.md.
const AllChannels = "redisson_*"

func matching(pattern string) subscription {
	return func(b rueidis.Builder) []rueidis.Completed {
		return []rueidis.Completed{b.Psubscribe().Pattern(pattern).Build()}
	}
}

// Listen subscribes to the channels on n that match pattern, and calls onMessage for their
// messages. It returns when the connection fails or ctx ends.
func (s *Servers) Listen(ctx context.Context, n *topology.Node, pattern string, onMessage func(rueidis.PubSubMessage)) error {
	return s.newListener(func() (*topology.Node, error) { return n, nil }, matching(pattern), onMessage).listen(ctx)
}

const (
	// listenAgain is how long the listener waits after a failure before it subscribes again.
	listenAgain = time.Second
	// longestCatchUp limits how long catchUp waits for delayed messages.
	longestCatchUp = time.Second
)

// listener receives pub/sub messages in the background, and subscribes again after an outage.
type listener struct {
	master    func() (*topology.Node, error)
	to        subscription
	timeout   time.Duration
	onMessage func(rueidis.PubSubMessage)
	// onChange is called with the error when the subscription fails, and with nil when it is
	// restored.
	onChange func(error)

	catchUps chan chan struct{} // requests of catchUp; each is closed once earlier messages are delivered
	down     atomic.Bool        // the subscription has failed, and there is no new one yet
}

func (s *Servers) newListener(master func() (*topology.Node, error), to subscription, onMessage func(rueidis.PubSubMessage)) *listener {
	return &listener{
		master: master, to: to, timeout: s.Config.Timeout, onMessage: onMessage, onChange: func(error) {},
		catchUps: make(chan chan struct{}),
	}
}

// run receives messages, and subscribes again after each failure. It returns when ctx ends or the
// server refuses the subscribe command.
func (l *listener) run(ctx context.Context) {
	for {
		err := l.listen(ctx)
		if ctx.Err() != nil {
			return
		}
		if !l.down.Swap(true) {
			l.onChange(err)
		}
		select {
		case caughtUp := <-l.catchUps: // a catchUp that began before the failure
			close(caughtUp)
		default:
		}
		if reply.FromError(err).CommandRefused() {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(listenAgain):
		}
	}
}

// catchUp waits until the listener has subscribed, and has delivered all messages that the server
// has sent so far. It gives up after longestCatchUp. It returns at once if the subscription is
// down.
func (l *listener) catchUp(ctx context.Context) {
	if l.down.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, longestCatchUp)
	defer cancel()
	caughtUp := make(chan struct{})
	select {
	case l.catchUps <- caughtUp:
	case <-ctx.Done():
	}
	select {
	case <-caughtUp:
	case <-ctx.Done():
	}
}

// listen delivers the messages of one connection, until the connection or ctx ends.
func (l *listener) listen(ctx context.Context) error {
	n, err := l.master()
	if err != nil {
		return err
	}
	client, release, err := n.Dedicate(ctx)
	if err != nil {
		return err
	}
	defer release()
	defer client.Close()
	closed := client.SetPubSubHooks(rueidis.PubSubHooks{OnMessage: func(m rueidis.PubSubMessage) {
		if !ofWaitList(m) {
			l.onMessage(m)
		}
	}})
	if err = l.subscribe(ctx, client); err == nil && l.down.Swap(false) {
		l.onChange(nil)
	}
	for err == nil {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case why := <-closed:
			err = cmp.Or(why, rueidis.ErrClosing)
		case caughtUp := <-l.catchUps:
			// Repeat the subscribe command, which is harmless. Its reply arrives after all earlier
			// messages, and so proves that they were delivered. PING cannot prove that, because
			// with RESP2 it would use another connection.
			err = l.subscribe(ctx, client)
			close(caughtUp)
		}
	}
	return err
}

func (l *listener) subscribe(ctx context.Context, client rueidis.DedicatedClient) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	for _, command := range l.to(client.B()) {
		if err := client.Do(ctx, command).Error(); conn.IsTimeout(err) {
			return fmt.Errorf("no answer within %v: %w", l.timeout, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}
