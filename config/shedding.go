package config

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/redlatch/redlatch/internal/clip"
)

// LoadShedding says when the client drops calls that would not finish in time. The client can hold
// new calls back from a master, and can take waiters out of the queue of a lock that is wanted more
// often than it can serve. Renewals, releases and re-entries are never dropped.
type LoadShedding int

const (
	// ShedAuto is the default. The client throttles new calls once replies keep taking longer than
	// their calls may, or half as long at a master that spends over a third of its time in scripts.
	// It sheds the waiters of a lock that can't finish their work before their deadline.
	ShedAuto LoadShedding = iota
	// ShedWhenSlow is like ShedAuto, but the client takes every slow reply for overload. It is for a
	// proxy or a plan that limits requests, which Redis does not report. With this value, a slow
	// network or a busy process can make calls fail at an idle server.
	ShedWhenSlow
	// ShedNever holds no call back, and sheds no waiter. Under overload, nearly all calls can then
	// time out, and late renewals can lose holds.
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
		return nil, fmt.Errorf("config: %v is none of auto, when-slow, never", s)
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
	return fmt.Errorf("config: LoadShedding is %q; allowed is auto, when-slow or never", clip.Text(string(text)))
}

func (s LoadShedding) valid() bool { return s >= 0 && int(s) < len(sheddingNames) }
