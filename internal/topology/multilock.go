package topology

import (
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/reply"
)

// refusalLasts is how long a server gets no script for several locks after it has refused such a
// script. The time is short, because a proxy's passing error can look like a refusal.
const refusalLasts = 10 * time.Second

// multiLockSupport records whether a node can run the scripts that take or release several locks.
type multiLockSupport struct {
	refusedAt atomic.Pointer[time.Time] // nil: never
}

// AllowsMultiLockScript reports whether one script may take or release several locks, the first of
// which has this key. On a cluster, the caller must check that the locks have one hash slot.
func (t *Topology) AllowsMultiLockScript(key string) bool {
	n := t.Master(key)
	if n == nil || t.Literal() {
		return false
	}
	if at := n.multiLocks.refusedAt.Load(); at != nil && time.Since(*at) < refusalLasts {
		return false
	}
	// A proxy that splits keys would write all locks to the server of the first one, where their
	// other users do not look. It has no one replication id to show, although it may have a run id.
	return !t.MayRouteByFirstKey() || n.Identity().History != ""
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
