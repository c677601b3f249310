package lua

import (
	"time"

	"github.com/redis/rueidis"
)

// GroupReentry begins the error with which GroupedAcquire refuses an owner that would wait for
// itself.
//
// Deprecated: Use package multilock/grouped, which returns redlatch.ErrReentry.
const GroupReentry = "REENTRY"

// Departure is what a release leaves of an owner's holds.
//
// Deprecated: Use [Remaining], which is the same type.
type Departure = Remaining

// HandOver gives a plain lock from one owner of a client to another.
//
// Deprecated: Use [HandOff].
func HandOver(lock, latch, from, to string, lease time.Duration, strict bool) Call[Grant] {
	return HandOff(lock, latch, from, to, lease, strict)
}

// FencedHandOver gives a fenced lock from one owner of a client to another.
//
// Deprecated: Use [FencedHandOff].
func FencedHandOver(lock, token, latch, from, to string, lease time.Duration, strict bool) Call[Grant] {
	return FencedHandOff(lock, token, latch, from, to, lease, strict)
}

// GroupedHandOver gives a group from one owner of a client to another.
//
// Deprecated: Use [GroupedHandOff].
func GroupedHandOver(lock, latch, from, to string, lease time.Duration, values []string) Call[Grant] {
	return GroupedHandOff(lock, latch, from, to, lease, values)
}

// Probe reads the server's clock with a script. No lock runs it, so it is not in the [Catalog].
//
// Deprecated: Use the command TIME.
func Probe() Call[time.Time] {
	script := &Script{Name: "probe", Source: "local now = redis.call('time')\nreturn now[1] * 1000 + math.floor(now[2] / 1000)\n"}
	return Call[time.Time]{Script: script, decode: func(m rueidis.RedisMessage) (time.Time, error) {
		ms, err := m.ToInt64()
		return time.UnixMilli(ms), err
	}}
}
