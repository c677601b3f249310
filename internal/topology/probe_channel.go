package topology

import (
	"context"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
)

// ChannelFailure says that a command for a lock's messages has failed.
type ChannelFailure struct {
	Command string
	Err     error
	Rule    string // the part of an ACL rule that allows such messages
}

// channelTest publishes, subscribes and unsubscribes on a channel. It returns the name and the
// error of the first command that fails.
type channelTest func(ctx context.Context, c rueidis.CommandClient, channel string, sharded bool) (failed string, err error)

// probeChannel runs a test for each configured mode of pub/sub.
func (t *Topology) probeChannel(ctx context.Context, link *conn.Conn, channel string, test channelTest) (failures []ChannelFailure) {
	for _, sharded := range t.configuredMode(t.layout.Load(), channel).shardedFlags() {
		if command, err := test(ctx, link, channel, sharded); err != nil {
			failures = append(failures, ChannelFailure{command, err, reply.MessagesRule(channel, sharded)})
		}
	}
	return failures
}

func channelCommands(b rueidis.Builder, channel string, sharded bool) []rueidis.Completed {
	if sharded {
		return []rueidis.Completed{
			b.Spublish().Channel(channel).Message("").Build(), b.Ssubscribe().Channel(channel).Build(), b.Sunsubscribe().Channel(channel).Build(),
		}
	}
	return []rueidis.Completed{
		b.Publish().Channel(channel).Message("").Build(), b.Subscribe().Channel(channel).Build(), b.Unsubscribe().Channel(channel).Build(),
	}
}

// tryChannel is the [channelTest] that sends each command only if the previous command has worked.
func (t *Topology) tryChannel(ctx context.Context, c rueidis.CommandClient, channel string, sharded bool) (failed string, err error) {
	// rueidis follows UNSUBSCRIBE with PING, and panics if a server with a full disk refuses PING.
	// Package conn guards all connections against that, except those of the user's own client.
	if t.cfg.Servers.Mode() == config.ModeExternal {
		if err := c.Do(ctx, c.B().Ping().Build()).Error(); reply.Of(err).Temporary() {
			return "PING", err
		}
	}
	for _, command := range channelCommands(c.B(), channel, sharded) {
		name := command.Commands()[0]
		if err := c.Do(context.WithValue(ctx, conn.MayConnect{}, true), command).Error(); err != nil {
			return name, err
		}
	}
	return "", nil
}

// retryChannel is the [channelTest] after a failure of tryChannelAtOnce. It asks with PING whether
// the server's state was the cause, such as a full disk.
func (t *Topology) retryChannel(ctx context.Context, c rueidis.CommandClient, channel string, sharded bool) (failed string, err error) {
	// If the server has refused the PING after UNSUBSCRIBE, rueidis still waits for a PONG, and would
	// swallow the next PONG. Any other reply makes package conn replace the connection. So publish
	// first, and ignore the result.
	c.Do(ctx, channelCommands(c.B(), channel, sharded)[0])
	if err := c.Do(ctx, c.B().Ping().Build()).Error(); reply.Of(err).Temporary() {
		return "PING", err
	}
	return t.tryChannel(ctx, c, channel, sharded)
}

// tryChannelAtOnce is the [channelTest] that takes one round trip. It needs RESP3, because with
// RESP2 rueidis subscribes on a second connection.
func tryChannelAtOnce(ctx context.Context, c rueidis.CommandClient, channel string, sharded bool) (failed string, err error) {
	commands := channelCommands(c.B(), channel, sharded)
	var names []string
	for _, command := range commands { // rueidis recycles a command after its reply
		names = append(names, command.Commands()[0])
	}
	for i, result := range c.DoMulti(ctx, commands...) {
		if err := result.Error(); err != nil {
			return names[i], err
		}
	}
	return "", nil
}
