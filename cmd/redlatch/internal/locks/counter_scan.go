package locks

import (
	"context"
	"slices"
	"strings"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/counter"
)

// findCounters finds semaphores and latches on one master, if the search asks for them. Their keys
// are plain integers, so it searches for their permit sets and channels.
func (m *masterSearch) findCounters(ctx context.Context, companions []string, toTheEnd bool) (err error) {
	if !m.Counters {
		return nil
	}
	seen := make(map[string]bool)
	for cursor, last := uint64(0), false; err == nil && !last; companions = nil {
		var next rueidis.ScanEntry
		err = m.ask(ctx, scanPage(&next, cursor, m.pageSize(), "MATCH", "*:"+counter.PermitsSuffix, "TYPE", "zset"))
		if err != nil {
			return err
		}
		var names []string
		for _, name := range CountersOf(slices.Concat(companions, next.Elements)) {
			if !seen[name] && m.covers(name) {
				names, seen[name] = append(names, name), true
			}
		}
		var found Found
		found.Locks, found.Forbidden, err = m.counters(ctx, m.node, names)
		found.Locks = withoutTwins(found.Locks)
		cursor, last = next.Cursor, m.add(found) && !toTheEnd || next.Cursor == 0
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
