package locks

import (
	"context"
	"slices"
	"strings"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/topology"
)

// manyChannels limits the cost of PUBSUB CHANNELS, which blocks the server while it lists the
// channels. A search skips the command if the server has more channels than this.
const manyChannels = 10_000

// findCounters finds semaphores and latches on one master, if the search asks for them. Their keys
// are plain integers, so it searches for their permit sets and channels.
func (sc *scan) findCounters(ctx context.Context, n *topology.Node) error {
	if !sc.Counters {
		return nil
	}
	companions, err := sc.counterChannels(ctx, n)
	seen := make(map[string]bool)
	for cursor, last := uint64(0), false; err == nil && !last; companions = nil {
		var next rueidis.ScanEntry
		err = sc.Ask(ctx, n, ScanPage(&next, cursor, "MATCH", "*:"+counter.PermitsSuffix, "TYPE", "zset"))
		if err != nil {
			return err
		}
		var names []string
		for _, name := range CountersOf(append(companions, next.Elements...)) {
			if !seen[name] && matches(sc.Pattern, name) && sc.Topology.Master(name) == n {
				names, seen[name] = append(names, name), true
			}
		}
		var found Found
		found.Locks, found.Forbidden, err = sc.counters(ctx, n, names)
		found.Locks = withoutTwins(found.Locks)
		cursor, last = next.Cursor, sc.add(found) || next.Cursor == 0
	}
	return err
}

// withoutTwins returns the list without false duplicates. The semaphores "a" and "{a}" use the same
// channel, so a waiter on that channel makes the search find both names. withoutTwins removes the
// name whose key does not exist. If neither key exists, it keeps the shorter name.
func withoutTwins(all []Lock) []Lock {
	return slices.DeleteFunc(slices.Clone(all), func(l Lock) bool {
		return l.Counter.Unset && slices.ContainsFunc(all, func(other Lock) bool {
			return other.Name != l.Name && counter.SemaphoreChannel(other.Name) == counter.SemaphoreChannel(l.Name) &&
				(!other.Counter.Unset || len(other.Name) < len(l.Name))
		})
	})
}

// counterChannels lists the channels on which somebody waits for a semaphore or a latch.
func (sc *scan) counterChannels(ctx context.Context, n *topology.Node) ([]string, error) {
	var stats layout.Info
	var refused bool // if so, counters are found only by their keys
	err := sc.Ask(ctx, n, Into(&stats, AsInfo, "INFO", "stats").IfAllowed(&refused))
	if err != nil || refused || stats.Number("pubsub_channels")+stats.Number("pubsubshard_channels") > manyChannels {
		return nil, err
	}
	var all []string
	more := func(m *rueidis.RedisMessage) ([]string, error) {
		names, err := m.AsStrSlice()
		return append(all, names...), err
	}
	var queries []Query
	for _, prefix := range []string{counter.SemaphorePrefix + ":", counter.LatchPrefix} {
		queries = append(queries, Into(&all, more, "PUBSUB", "CHANNELS", prefix+"*").IfAllowed(&refused))
		if sc.Topology.Sharded("") {
			queries = append(queries, Into(&all, more, "PUBSUB", "SHARDCHANNELS", prefix+"*").IfAllowed(&refused))
		}
	}
	err = sc.Ask(ctx, n, queries...)
	return all, err
}

// CountersOf returns the names of the semaphores and latches that may use the given keys and
// channels. The names "{a}" and "a" use the same extra keys and channels, so it returns both.
func CountersOf(companions []string) (names []string) {
	for _, c := range companions {
		for _, name := range []string{
			strings.TrimSuffix(c, ":"+counter.PermitsSuffix), strings.TrimPrefix(c, counter.SemaphorePrefix+":"),
			strings.TrimSuffix(strings.TrimPrefix(c, counter.LatchPrefix+"{"), "}"),
		} {
			for _, name := range slices.Compact([]string{name, withoutBraces(name)}) {
				if c == counter.PermitsKey(name) || c == counter.SemaphoreChannel(name) || c == counter.LatchChannel(name) {
					names = append(names, name)
				}
			}
		}
	}
	return names
}
