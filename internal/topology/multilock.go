package topology

import (
	"context"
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
	allowed, _ := t.judgeMultiLockScript(keys)
	return allowed
}

// AwaitMultiLockScript is like AllowsMultiLockScript, but waits for the probe if only its result is
// missing. It returns false when ctx is done or stop is closed before.
func (t *Topology) AwaitMultiLockScript(ctx context.Context, keys []string, stop <-chan struct{}) bool {
	for began := time.Now(); ; {
		allowed, n := t.judgeMultiLockScript(keys)
		if n == nil {
			return allowed
		}
		probe := n.colocation.request()
		if probe == nil {
			break
		}
		select {
		case <-probe.done:
		case <-n.Server.Life().Done():
			return false
		case <-ctx.Done():
			return false
		case <-stop:
			return false
		}
		// The probe can be the client's first request after a failover.
		if !foundNoMaster(probe.err) || !t.awaitOtherMaster(ctx, keys[0], n, t.noticed(n, probe.err), began) {
			break
		}
	}
	return t.AllowsMultiLockScript(keys)
}

// judgeMultiLockScript also returns the master of the keys, if a probe that passes there would
// allow the script.
func (t *Topology) judgeMultiLockScript(keys []string) (allowed bool, unproven *Node) {
	n := t.Master(keys[0])
	if n == nil || t.Literal() {
		return false, nil
	}
	if at := n.multiLocks.refusedAt.Load(); at != nil && time.Since(*at) < refusalLasts {
		return false, nil
	}
	if t.Clustered() {
		return allSame(keys, config.Slot), nil
	}
	if !t.MayRouteByFirstKey() {
		return true, nil
	}
	// A proxy that splits keys would write all locks to the server of the first key, where their
	// other users do not look. Most such proxies show no replication id. That also gives away a proxy
	// that routes by prefixes, which the probe can't detect.
	if n.Identity().History == "" {
		return false, nil
	}
	if allSame(keys, config.HashTag) || n.keysAreColocated() {
		return true, nil
	}
	return false, n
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
