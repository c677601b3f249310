package topology

import (
	"context"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
)

// ChannelFailure says that a command for a lock's messages has failed.
type ChannelFailure struct {
	Command string
	Err     error
	Rule    string // the part of an ACL rule that allows such messages
}

// probeChannel publishes on a channel in each configured mode of pub/sub. It must not subscribe,
// because link carries scripts: see package conn.
func (t *Topology) probeChannel(ctx context.Context, link *conn.Conn, channel string) (failures []ChannelFailure) {
	for _, sharded := range t.configuredMode(t.layout.Load(), channel).shardedFlags() {
		publish := publishCommand(link.B(), channel, sharded)
		name := publish.Commands()[0] // rueidis recycles a command after its reply
		results := link.DoMulti(ctx, publish, link.B().Ping().Build())
		err := results[0].Error()
		// A server with a full disk still publishes, but refuses PING, which waiters need.
		if pingErr := results[1].Error(); err == nil && reply.Of(pingErr).Temporary() {
			name, err = "PING", pingErr
		}
		if err != nil {
			failures = append(failures, ChannelFailure{name, err, reply.MessagesRule(channel, sharded)})
		}
	}
	return failures
}

func publishCommand(b rueidis.Builder, channel string, sharded bool) rueidis.Completed {
	if sharded {
		return b.Spublish().Channel(channel).Message("").Build()
	}
	return b.Publish().Channel(channel).Message("").Build()
}

func subscribeCommand(b rueidis.Builder, channel string, sharded bool) rueidis.Completed {
	if sharded {
		return b.Ssubscribe().Channel(channel).Build()
	}
	return b.Subscribe().Channel(channel).Build()
}
