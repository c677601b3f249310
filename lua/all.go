package lua

import (
	"fmt"
	"slices"
	"time"

	"github.com/redis/rueidis"
)

var (
	acquireAll = named("acquire_all")
	releaseAll = named("release_all")
	markKeys   = named("mark_keys")
)

// AcquireAll takes plain locks for an owner without holds: all, or none (wire-protocol.md §10).
// keys has four for each lock: its hash, the request's latch, its [LineKey], and its channel. A
// refusal has Grant.Obstacle, Grant.Singly and Grant.Java.
//
// With waits, a lock whose line has waiters counts as busy. With publish, which is as in
// [Remaining], a refusal is Singly if somebody waits for a busy lock outside of its line.
func AcquireAll(keys []string, owner string, lease time.Duration, waits bool, publish string) Call[Grant] {
	return Call[Grant]{acquireAll, keys, []string{millis(lease), owner, flag(waits), publish}, func(m rueidis.RedisMessage) (Grant, error) {
		if m.IsNil() {
			return Grant{Acquired: true}, nil
		}
		java := m.IsArray()
		if java {
			if list, _ := m.ToArray(); len(list) == 1 {
				m = list[0]
			}
		}
		n, err := m.ToInt64()
		if err != nil {
			return Grant{}, err
		}
		index := max(n, -n) - 1
		if index < 0 || index >= int64(len(keys)/4) {
			return Grant{}, fmt.Errorf("the server answered %d for the acquisition of %d locks", n, len(keys)/4)
		}
		return Grant{Obstacle: int32(index), Singly: n < 0, Java: java}, nil //nolint:gosec // a command has fewer keys
	}}
}

// Released is what ReleaseAll has done with one lock.
type Released struct {
	Release
	Failed bool // the server has refused a command, and the lock is as it was
}

// ReleaseAll frees plain locks of one owner (wire-protocol.md §10). keys has three for each lock:
// its hash, its channel, and the request's latch. publish and strict are as in [Remaining].
func ReleaseAll(keys []string, owner, publish string, strict bool) Call[[]Released] {
	var withLines []string
	for lock := range slices.Chunk(keys, 3) {
		withLines = append(withLines, lock...)
		withLines = append(withLines, lock[0]) // stands for no line
	}
	return ReleaseAllWithLines(withLines, owner, publish, strict)
}

// ReleaseAllWithLines is [ReleaseAll] with a fourth key for each lock, its [LineKey]. Receivers is
// 0 if the message has reached only Redlatch clients that no longer wait for the lock.
func ReleaseAllWithLines(keys []string, owner, publish string, strict bool) Call[[]Released] {
	args := []string{owner, "0", "1", publish, flag(strict)}
	if publish == "PUBLISH" && strict { // the script's defaults
		args = args[:1]
	}
	return Call[[]Released]{releaseAll, keys, args, func(m rueidis.RedisMessage) ([]Released, error) {
		replies, err := m.ToArray()
		if err != nil {
			return nil, err
		}
		if len(replies) != len(keys)/4 {
			return nil, fmt.Errorf("the server gave %d answers for the release of %d locks", len(replies), len(keys)/4)
		}
		all := make([]Released, len(replies))
		for i, one := range replies {
			if n, _ := one.AsInt64(); one.IsInt64() && n <= 0 {
				all[i].Failed = n < 0
			} else if all[i].Release, err = readRelease(one); err != nil {
				return nil, err
			}
		}
		return all, nil
	}}
}

// MarkKeys sets each key to an empty string that expires after ttl. The keys must be unused. If a
// later command for a single key misses that key, the address splits keys among servers, and
// [AcquireAll] is not safe there.
func MarkKeys(keys []string, ttl time.Duration) Call[struct{}] {
	return Call[struct{}]{markKeys, keys, []string{millis(ttl)}, func(rueidis.RedisMessage) (struct{}, error) { return struct{}{}, nil }}
}
