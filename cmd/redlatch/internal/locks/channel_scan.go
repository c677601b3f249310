package locks

import (
	"context"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/layout"
)

// manyChannels limits the cost of PUBSUB CHANNELS, which blocks the server while it lists the
// channels. A search skips the command if the server has more channels than this.
const manyChannels = 10_000

// channels lists the channels of the waiters that the search is interested in. listed is false if
// the master has too many channels, or refuses to list them.
func (m *masterSearch) channels(ctx context.Context) (all []string, listed bool, err error) {
	var prefixes []string
	if m.Counters {
		prefixes = append(prefixes, counter.SemaphorePrefix+":", counter.LatchPrefix)
	}
	if m.WaitersFirst {
		prefixes = append(prefixes, config.ChannelPrefix+":", config.RWChannelPrefix+":")
	}
	if len(prefixes) == 0 {
		return nil, true, nil
	}
	var stats layout.Info
	var refused bool
	err = m.ask(ctx, Into(&stats, AsInfo, "INFO", "stats").IfAllowed(&refused))
	if err != nil || refused || stats.Number("pubsub_channels")+stats.Number("pubsubshard_channels") > manyChannels {
		return nil, false, err
	}
	subcommands := []string{"CHANNELS"}
	if m.Topology.Sharded("") {
		subcommands = append(subcommands, "SHARDCHANNELS")
	}
	for _, subcommand := range subcommands {
		for _, prefix := range prefixes { // one at a time, so that the server serves others in between
			var some []string
			if err := m.ask(ctx, Into(&some, AsTexts, "PUBSUB", subcommand, prefix+"*").IfAllowed(&refused)); err != nil {
				return nil, false, err
			}
			all = append(all, some...)
		}
	}
	return all, !refused, nil
}

// covers reports whether the search at this master is responsible for a name.
func (m *masterSearch) covers(name string) bool {
	return matches(m.Pattern, name) && m.Topology.Master(name) == m.node
}

// findWaited reads the locks of the given channels, which SCAN may not reach within the limit.
func (m *masterSearch) findWaited(ctx context.Context, channels []string) error {
	var keys []string
	for _, channel := range channels {
		if strings.HasPrefix(channel, config.ChannelPrefix+":") || strings.HasPrefix(channel, config.RWChannelPrefix+":") {
			name := LockOfChannel(channel)
			keys = append(keys, name, "{"+name+"}") // both have this channel
		}
	}
	slices.Sort(keys)
	keys = slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return !m.covers(key) })
	for some := range slices.Chunk(keys, m.pageSize()) {
		probes, passed := m.hashesPass(true).probes(some)
		if err := m.ask(ctx, probes...); err != nil {
			return err
		}
		names, _ := passed() // the walk over the hashes counts the forbidden keys
		states, err := m.read(ctx, m.node, names)
		if err != nil {
			return err
		}
		m.add(Found{Locks: heldOrAwaited(states)})
	}
	return nil
}
