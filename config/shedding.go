package config

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/redlatch/redlatch/internal/clip"
)

// LoadShedding says when the client drops calls that would not finish in time. The client can delay
// new calls to an overloaded master, and can remove waiters from the queue of an overloaded lock.
// Renewals, releases and re-entries are never dropped.
type LoadShedding int

const (
	// ShedAuto is the default. The client throttles new calls when replies keep taking longer than
	// the mean of the calls' time limits, each counted as 1.5 s at most. If a master spends over a
	// third of its time in scripts, that threshold is halved, and short limits weigh most. The
	// client also drops waiters that can't finish their work before their deadline.
	//
	// In a sudden overload, throttling can take 10 s to begin, and over 30 s behind a proxy's limit
	// or without INFO. A fleet behind such a limit keeps its holds, but finishes little work with
	// short deadlines.
	//
	// Throttled calls wait in the client, so that Redis keeps working near its capacity. TryLock
	// waits there for one Timeout at most, and new calls can overtake older ones. The client also
	// throttles if goroutines wait over a second for a processor, or if Redis lacks processor time.
	//
	// To protect held locks, the client sends no more calls than a slow server can answer in a sixth
	// of LockWatchdogTimeout, and in 3 s at most. With a short lease, that also throttles on a slow
	// route or in a busy process. With a lease of 3 s, half of the calls or more can fail if round
	// trips rise to 0.7 s, or to 0.4 s with a replica. Use a longer lease then. With any lease, a
	// burst just after many slow replies can wait for one more round trip.
	ShedAuto LoadShedding = iota
	// ShedWhenSlow is like ShedAuto, but the client treats every slow reply as overload. Use it with
	// a proxy or a hosting plan that limits requests, which Redis does not report. With this value, a
	// slow network, a busy process, another program's scripts or a few short deadlines can make
	// calls fail at a healthy server.
	ShedWhenSlow
	// ShedNever never delays a call, drops a waiter, or reorders waiters because callers hang up at a
	// hot lock. Under overload, nearly all calls can then time out, and late renewals can lose holds.
	ShedNever
)

var sheddingNames = [...]string{"auto", "when-slow", "never"}

// String returns auto, when-slow or never. Other values are shown as a number.
func (s LoadShedding) String() string {
	if !s.valid() {
		return "LoadShedding(" + strconv.Itoa(int(s)) + ")"
	}
	return sheddingNames[s]
}

// MarshalText returns auto, when-slow or never. Other values are an error.
func (s LoadShedding) MarshalText() ([]byte, error) {
	if !s.valid() {
		return nil, fmt.Errorf("config: %v is not auto, when-slow or never", s)
	}
	return []byte(sheddingNames[s]), nil
}

// UnmarshalText reads auto, when-slow or never, in upper or lower case, so that the value can come
// from a flag or a file. Any other text is an error and leaves s unchanged.
func (s *LoadShedding) UnmarshalText(text []byte) error {
	for i, name := range sheddingNames {
		if strings.EqualFold(name, string(text)) {
			*s = LoadShedding(i)
			return nil
		}
	}
	return fmt.Errorf("config: LoadShedding is %q; must be auto, when-slow or never", clip.Text(string(text)))
}

func (s LoadShedding) valid() bool { return s >= 0 && int(s) < len(sheddingNames) }
