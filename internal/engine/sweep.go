package engine

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// sweep removes the dead readers of a lock that has more read holds than one script can look at.
// Each reader that comes and goes lengthens the TTL of the lock, so they would never end by that.
//
// Each script looks at a few markers, and what it removes stays removed. The readers are taken in
// a random order. So sweeps that run out of time make progress, too.
type sweep struct {
	requests context.Context
	lock     *Lock
	keys     lua.RWKeys
	ttls     map[string]int64 // of the longest marker of each reader that was found alive, in ms
}

// sweepAtOnce is how many scripts a sweep sends in one pipeline. Other requests wait behind them.
const maxSweepScripts = 64

// afterSweep sweeps for a writer that was refused, and returns what its attempt comes to then.
func (a *acquisition) afterSweep(refusal wait.Outcome) wait.Outcome {
	longest, known := a.lock.sweepReaders(&a.waiter.Requests, reenteredInJava)
	switch {
	case !known:
	case longest == 0:
		return wait.Outcome{Result: wait.Again}
	case refusal.TTL < 0 || longest < refusal.TTL:
		refusal.TTL = longest
	}
	return refusal
}

// reenteredInJava says whether a reader can be alive without a marker: Redisson 3.44 to 3.52 does
// not renew those of a thread that has entered again. A reader's release takes it for dead, in Java
// too. But no writer in Java does, so neither does one in Go.
func reenteredInJava(reader string, count int) bool {
	thread, err := strconv.ParseInt(reader[strings.LastIndexByte(reader, ':')+1:], 10, 64)
	return count > 1 && (err != nil || ownership.CheckThread(thread) == nil)
}

// sweepReaders returns the longest lease of the live readers; 0 if there is none. After an error
// that is not known, and the next sweep goes on. Readers that are spared count as alive.
func (l *Lock) sweepReaders(ctx context.Context, spared func(reader string, count int) bool) (longest time.Duration, known bool) {
	state, err := session.Call(ctx, l.Engine.session, l.Kind.Inspect(l.Key))
	if err != nil || state.Type != "hash" || state.Fields["mode"] != "read" {
		return 0, err == nil && state.Type == "none"
	}
	keys := lua.RWKeys{Lock: l.Key, Channel: l.Kind.Channel(l.Key, "")}
	s := sweep{requests: ctx, lock: l, keys: keys, ttls: make(map[string]int64)}
	counts := make(map[string]int, len(state.Fields))
	for field := range state.Fields {
		if count := l.Kind.Count(state, field); count > 0 { // the mode has none
			counts[field] = count
		}
	}
	all := len(counts)
	if spared != nil {
		maps.DeleteFunc(counts, spared)
	}
	if !s.removeDead(counts) {
		return 0, false
	}
	if len(counts) < all {
		return 0, false
	}
	s.trim(counts)
	for _, ttl := range s.ttls {
		longest = max(longest, time.Duration(ttl)*time.Millisecond, time.Millisecond)
	}
	return longest, true
}

// removeDead looks at all readers, and returns false after an error.
func (s *sweep) removeDead(counts map[string]int) bool {
	var scripts [][]lua.ReadHold
	var deep []string
	for reader, count := range counts {
		holds := s.holds(reader, count)
		if count > lua.MaxTrimMarkers {
			deep = append(deep, reader)
			for i := range holds {
				holds[i].Count = 0
			}
		}
		if last := len(scripts) - 1; last >= 0 && len(scripts[last])+len(holds) <= lua.MaxTrimMarkers {
			scripts[last] = append(scripts[last], holds...)
		} else {
			scripts = append(scripts, holds)
		}
	}
	if !s.send(scripts) {
		return false
	}
	return !slices.ContainsFunc(deep, func(reader string) bool { return !s.removeDeep(reader, counts[reader]) })
}

// holds are the markers that decide on a reader: all, or the first and the last ones. A reader of
// Redlatch has only the first, and one in Java sets the last when it enters.
func (s *sweep) holds(reader string, count int) []lua.ReadHold {
	holds := []lua.ReadHold{s.hold(reader, 1, count)}
	for number := count; number > 1 && len(holds) < lua.MaxTrimMarkers; number-- {
		holds = append(holds, s.hold(reader, number, count))
	}
	return holds
}

func (s *sweep) hold(reader string, number, count int) lua.ReadHold {
	return lua.ReadHold{Marker: s.lock.Kind.Marker(s.lock.Key, reader, number), Reader: reader, Count: count}
}

// removeDeep removes a reader that has more holds than one script can see, if it is dead. A marker
// in the middle that is gone comes back only together with the last ones, and the script that
// removes the reader looks at those again.
func (s *sweep) removeDeep(reader string, count int) bool {
	alive := func() bool { _, found := s.ttls[reader]; return found }
	for number := 2; number < count && !alive(); {
		var holds []lua.ReadHold
		for ; number < count && len(holds) < maxSweepScripts*lua.MaxTrimMarkers; number++ {
			holds = append(holds, s.hold(reader, number, 0))
		}
		if !s.send(slices.Collect(slices.Chunk(holds, lua.MaxTrimMarkers))) {
			return false
		}
	}
	return alive() || s.send([][]lua.ReadHold{s.holds(reader, count)})
}

// send runs the scripts, notes who is alive, and returns false after an error.
func (s *sweep) send(scripts [][]lua.ReadHold) bool {
	const gone, endless = -2, -1
	for some := range slices.Chunk(scripts, maxSweepScripts) {
		calls := make([]lua.Call[[]int64], len(some))
		for i, holds := range some {
			calls[i] = lua.ReadSweep(s.keys, holds, s.lock.publish())
		}
		for i, result := range session.AllWithin(s.requests, s.lock.Engine.session, calls) {
			if result.Err != nil {
				return false
			}
			for j, ttl := range result.Value {
				if ttl == endless {
					ttl = math.MaxInt32
				}
				if reader := some[i][j].Reader; ttl != gone {
					s.ttls[reader] = max(s.ttls[reader], ttl)
				}
			}
		}
	}
	return true
}

// trim ends the lock with its longest read hold, if only a few are left. Nobody sweeps it then.
func (s *sweep) trim(counts map[string]int) {
	hash := []string{"mode", "read"}
	var markers []string
	for reader := range s.ttls {
		if counts[reader] > lua.MaxTrimMarkers-len(markers) {
			return
		}
		hash = append(hash, reader, strconv.Itoa(counts[reader]))
		for _, hold := range s.holds(reader, counts[reader]) {
			markers = append(markers, hold.Marker)
		}
	}
	if len(markers) > 0 {
		keys := s.keys
		keys.Latch = markers[0] // it fills the places that no marker needs
		// Without an answer the lock ends later, by its TTL.
		_, _ = session.Call(s.requests, s.lock.Engine.session, lua.ReadTrim(keys, hash, markers, s.lock.publish()))
	}
}
