package topology

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

// refusalLasts is how long a server gets no script for several locks after it has refused such a
// script. The time is short, because a proxy's passing error can look like a refusal.
const refusalLasts = 10 * time.Second

// multiLockSupport records whether a node can run the scripts that take or release several locks.
type multiLockSupport struct {
	refusedAt atomic.Pointer[time.Time] // nil: never
}

// AllowsMultiLockScript reports whether one script may take or release the locks with these keys.
// It never waits for the network.
func (t *Topology) AllowsMultiLockScript(keys []string) bool {
	n := t.Master(keys[0])
	if n == nil || t.Literal() {
		return false
	}
	if at := n.multiLocks.refusedAt.Load(); at != nil && time.Since(*at) < refusalLasts {
		return false
	}
	if t.Clustered() {
		return allSame(keys, config.Slot)
	}
	if !t.MayRouteByFirstKey() {
		return true
	}
	// A proxy that splits keys would write all locks to the server of the first key, where their
	// other users do not look. Most such proxies show no replication id. That also gives away a proxy
	// that routes by prefixes, which the probe can't detect.
	if n.Identity().History == "" {
		return false
	}
	return allSame(keys, config.HashTag) || n.keysAreColocated()
}

func allSame[T comparable](keys []string, of func(key string) T) bool {
	first := of(keys[0])
	return !slices.ContainsFunc(keys[1:], func(key string) bool { return of(key) != first })
}

// NoteMultiLockError remembers if the master of a key has refused a script for several locks. A
// forbidden key is not remembered, because the ACL may allow the names of other multi-locks.
func (t *Topology) NoteMultiLockError(key string, err error) {
	if n := t.Master(key); n != nil && RefusesScript(err) && !reply.Of(err).KeyForbidden() {
		n.multiLocks.refusedAt.Store(new(time.Now()))
	}
}

// RefusesScript reports whether the error of a script for several locks may concern only that
// script, so that a script for each lock can still succeed.
func RefusesScript(err error) bool {
	r := reply.Of(err)
	return r.KeysRefused() || r.Kind == reply.Forbidden
}
