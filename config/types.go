package config

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/internal/clip"
)

// Delay is a randomised pause that grows with each retry. It implements Redisson's equal jitter
// strategy. In a Config, the zero Delay selects the default.
type Delay struct {
	// Min is the upper bound of the first pause. The bound doubles with each retry, up to Max. See
	// Config.RetryDelay for the ranges and defaults.
	Min, Max time.Duration
}

// Next returns the pause before a retry. Retries are numbered from 0; a negative number counts as
// 0. The pause is a random duration between 50% and 100% of Min·2^retry, or of Max if that is
// smaller. With the default of 1 s to 2 s, the first pause is 0.5 to 1 s and all others are
// 1 to 2 s.
func (d Delay) Next(retry int) time.Duration {
	whole := d.Max
	if retry = max(retry, 0); retry < 63 && d.Min <= d.Max>>retry {
		whole = d.Min << retry
	}
	if whole <= 0 {
		return 0
	}
	half := whole / 2
	return half + rand.N(whole-half+1)
}

// String returns the range from Min to Max, such as "1s..2s".
func (d Delay) String() string { return d.Min.String() + ".." + d.Max.String() }

// ShardedSubscriptionMode selects the publish and subscribe commands for messages on a cluster. All
// processes that share a lock must use the same commands: SUBSCRIBE does not receive what SPUBLISH
// sends, and SSUBSCRIBE does not receive what PUBLISH sends (§2 of the [protocol]).
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
type ShardedSubscriptionMode int

const (
	// ShardedSubscriptionAuto is the default. It uses sharded messages if the server supports them,
	// as Redis 7.0 and later do.
	ShardedSubscriptionAuto ShardedSubscriptionMode = iota
	// ShardedSubscriptionOn uses SPUBLISH and SSUBSCRIBE without asking the server.
	ShardedSubscriptionOn
	// ShardedSubscriptionOff uses PUBLISH and SUBSCRIBE, as Redisson before 3.22 always does.
	ShardedSubscriptionOff
)

var shardedNames = enum[ShardedSubscriptionMode]{"AUTO", "ON", "OFF"}

// String returns Redisson's name for the mode: AUTO, ON or OFF. Other values are shown as a number.
func (m ShardedSubscriptionMode) String() string { return shardedNames.name(m) }

// MarshalText returns AUTO, ON or OFF. Other values are an error.
func (m ShardedSubscriptionMode) MarshalText() ([]byte, error) { return shardedNames.marshal(m) }

// UnmarshalText parses AUTO, ON or OFF, in upper or lower case. Any other text is an error and
// leaves m unchanged.
func (m *ShardedSubscriptionMode) UnmarshalText(text []byte) error {
	return shardedNames.unmarshal(m, "shardedSubscriptionMode", text)
}

// SyncedSlaves specifies how many replicas must acknowledge an operation before it counts as done
// (§12 of the [protocol]). Use one of the constants or SyncedSlavesAtLeast.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
type SyncedSlaves int

const (
	// SyncedSlavesAny is the default, as in Redisson. An acquisition waits with WAIT until one
	// replica acknowledges it. If replicas are alive and none acknowledges, the call fails, and a
	// new lock is released again. Once all replicas are gone, locking continues without them.
	// Renewals, most re-entries and the Unlock of a re-entered lock need no acknowledgement. If the
	// only replica lags but still responds, acquisitions fail for as long as it lags.
	//
	// A replica is considered gone when the master has not heard from it for 1 to 2 s. Without
	// sentinels or a cluster, acquisitions may first pause as described for [Primary].
	//
	// Each attempt waits for Config.SlavesSyncTimeout. A call that is allowed to wait keeps
	// retrying for RetryAttempts × (Timeout + RetryDelay.Max), and then returns
	// redlatch.ErrNotReplicated. A non-blocking TryLock also waits for replicas, but retries only
	// during a failover, for up to Timeout.
	SyncedSlavesAny SyncedSlaves = 0
	// SyncedSlavesOff sends no WAIT, so an acquisition takes one round trip. A failover can
	// silently lose the lock. By contrast, Redisson with checkLockSyncedSlaves set to false still
	// waits, but ignores the result.
	SyncedSlavesOff SyncedSlaves = -1

	maxSyncedSlaves     = 1000
	invalidSyncedSlaves = SyncedSlaves(math.MinInt)
)

// SyncedSlavesAtLeast requires acknowledgements from n replicas, where n is between 1 and 1000. If
// fewer replicas are connected, every operation fails. Some replicas can never be promoted by the
// sentinels or the cluster, such as a backup tool or a replica with priority 0. Acknowledgements
// from such replicas count only after all other replicas have acknowledged. A tool that does not
// announce a port never counts. Config.WithDefaults reports an n that is out of range.
//
// Renewals need the acknowledgements too, and so does the Unlock of a re-entered lock. Such an
// Unlock still succeeds without the acknowledgements, but the owner's other holds keep their old
// ValidUntil.
func SyncedSlavesAtLeast(n int) SyncedSlaves {
	if n < 1 {
		return invalidSyncedSlaves
	}
	return SyncedSlaves(n)
}

// Count returns n for SyncedSlavesAtLeast(n), and 0 for SyncedSlavesAny and SyncedSlavesOff.
func (s SyncedSlaves) Count() int { return max(int(s), 0) }

// String returns "any", "off" or "at least n". For a value out of range, it says what is wrong.
func (s SyncedSlaves) String() string {
	switch {
	case s == SyncedSlavesAny:
		return "any"
	case s == SyncedSlavesOff:
		return "off"
	case s < 0:
		return "at least n, where n is less than 1"
	default:
		return "at least " + strconv.Itoa(int(s))
	}
}

func (s SyncedSlaves) valid() bool { return s >= SyncedSlavesOff && s <= maxSyncedSlaves }

// enum has the names of the constants of T, which are numbered from 0.
type enum[T ~int] []string

func (e enum[T]) valid(v T) bool { return v >= 0 && int(v) < len(e) }

// choices lists the names for an error message, as in "AUTO, ON or OFF".
func (e enum[T]) choices() string { return strings.Join(e[:len(e)-1], ", ") + " or " + e[len(e)-1] }

func (e enum[T]) name(v T) string {
	if !e.valid(v) {
		return reflect.TypeFor[T]().Name() + "(" + strconv.Itoa(int(v)) + ")"
	}
	return e[v]
}

func (e enum[T]) marshal(v T) ([]byte, error) {
	if !e.valid(v) {
		return nil, fmt.Errorf("config: %s is not %s", e.name(v), e.choices())
	}
	return []byte(e[v]), nil
}

func (e enum[T]) unmarshal(into *T, setting string, text []byte) error {
	for i, name := range e {
		if strings.EqualFold(name, string(text)) {
			*into = T(i)
			return nil
		}
	}
	return fmt.Errorf("config: %s is %q; must be %s", setting, clip.Text(string(text)), e.choices())
}
