package pubsub

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/reply"
)

// conn is a dedicated connection with the link's hooks. It sends one command per channel, so that
// the server can refuse each channel separately, and sends them together.
type conn struct {
	client  rueidis.DedicatedClient
	release func()
	closed  <-chan error // receives at most one error and is then closed; no hook runs after that
	sharded bool
}

// dial opens a connection for l and sets the hooks. The caller must close it.
func dial(ctx context.Context, l *link) (*conn, error) {
	client, release, err := l.dialer(ctx)
	if err != nil {
		return nil, err
	}
	c := &conn{client: client, release: release, sharded: l.sharded}
	// The hooks are set before the first command, so no push is missed. With RESP2, rueidis now
	// opens the second connection that it needs for subscriptions.
	c.closed = client.SetPubSubHooks(rueidis.PubSubHooks{
		OnMessage: func(m rueidis.PubSubMessage) { l.onMessage(m.Channel, m.Message) },
		OnSubscription: func(s rueidis.PubSubSubscription) {
			switch s.Kind {
			case "subscribe", "ssubscribe":
				l.onSubscribe(c, s.Channel)
			case "unsubscribe", "sunsubscribe":
				l.onUnsubscribe(c, s.Channel)
			}
		},
	})
	// If a pool can't connect, it returns a connection that is closed already.
	select {
	case err := <-c.closed:
		c.close()
		return nil, closedBecause(err)
	default:
		return c, nil
	}
}

// ping asks whether the server has problems. If the user may not PING, it subscribes again to a
// channel that the connection has: that finds BUSY, and MISCONF only matters to users who may PING.
// refusal is the server's reply, err is a failure of the connection.
func (c *conn) ping(ctx context.Context, subscribed string) (refusal, err error) {
	err = c.client.Do(ctx, c.client.B().Ping().Build()).Error()
	if reply.FromError(err).Kind == reply.Forbidden {
		err = c.client.Do(ctx, c.subscribe(subscribed)).Error()
	}
	if err == nil || reply.FromError(err).IsReply() {
		return err, nil
	}
	return nil, because(ctx, err)
}

// close closes the connection before it returns it, so that a pool drops it. An open connection
// would keep its subscriptions with RESP2, and otherwise wait forever for a frozen server.
func (c *conn) close() {
	c.client.Close()
	if c.release != nil {
		c.release()
	}
}

// each sends one command per channel in one pipeline. It returns the server's refusal of each
// channel, nil for none. After an error of the connection nothing is known about any of them.
func (c *conn) each(ctx context.Context, batch []*channel, command func(string) rueidis.Completed) ([]error, error) {
	commands := make([]rueidis.Completed, len(batch))
	for i, ch := range batch {
		commands[i] = command(ch.name)
	}
	refusals := make([]error, len(batch))
	for i, r := range c.client.DoMulti(ctx, commands...) {
		if err := r.NonRedisError(); err != nil {
			return nil, because(ctx, err)
		}
		refusals[i] = r.Error()
	}
	return refusals, nil
}

func (c *conn) subscribe(name string) rueidis.Completed {
	if c.sharded {
		return c.client.B().Ssubscribe().Channel(name).Build()
	}
	return c.client.B().Subscribe().Channel(name).Build()
}

func (c *conn) unsubscribe(name string) rueidis.Completed {
	if c.sharded {
		return c.client.B().Sunsubscribe().Channel(name).Build()
	}
	return c.client.B().Unsubscribe().Channel(name).Build()
}

// because returns why ctx ended, instead of rueidis's bare "context canceled".
func because(ctx context.Context, err error) error { return cmp.Or(context.Cause(ctx), err) }

// closedBecause says why a connection ended. rueidis does not always know.
func closedBecause(err error) error {
	if err == nil {
		return errors.New("the connection was closed")
	}
	return fmt.Errorf("the connection was closed: %w", err)
}
