package lua

import (
	"time"

	"github.com/redis/rueidis"
)

// GroupReentry is the beginning of the error text that [GroupedAcquire] returns if an owner would
// have to wait for its own hold.
//
// Deprecated: Use package multilock/grouped, which returns redlatch.ErrReentry.
const GroupReentry = "REENTRY"

// Departure contains the arguments of a release.
//
// Deprecated: Use [Remaining], which is the same type.
type Departure = Remaining

// HandOver is the former name of [HandOff], and returns the same call.
//
// Deprecated: Use [HandOff].
func HandOver(lock, latch, from, to string, lease time.Duration, strict bool) Call[Grant] {
	return HandOff(lock, latch, from, to, lease, strict)
}

// FencedHandOver is the former name of [FencedHandOff], and returns the same call.
//
// Deprecated: Use [FencedHandOff].
func FencedHandOver(lock, token, latch, from, to string, lease time.Duration, strict bool) Call[Grant] {
	return FencedHandOff(lock, token, latch, from, to, lease, strict)
}

// GroupedHandOver is the former name of [GroupedHandOff], and returns the same call.
//
// Deprecated: Use [GroupedHandOff].
func GroupedHandOver(lock, latch, from, to string, lease time.Duration, values []string) Call[Grant] {
	return GroupedHandOff(lock, latch, from, to, lease, values)
}

// Probe returns a call whose result is the server's time. The call fails if the server forbids TIME
// in scripts. Redlatch itself never sends this script, so the [Catalog] does not list it.
//
// Deprecated: Use the command TIME.
func Probe() Call[time.Time] {
	script := &Script{Name: "probe", Source: "local now = redis.call('time')\nreturn now[1] * 1000 + math.floor(now[2] / 1000)\n"}
	return Call[time.Time]{Script: script, decode: func(m rueidis.RedisMessage) (time.Time, error) {
		ms, err := m.ToInt64()
		return time.UnixMilli(ms), err
	}}
}
