package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
)

// probeAndScriptRoundTrips counts the round trips to check that the server is not a proxy, and then
// to take several locks with one script. Up to this many locks are as quickly taken one by one.
const probeAndScriptRoundTrips = 3

// keysIfAtomicScriptApplies returns the locks' keys if there are 2 to MaxAtomicLocks locks, all of
// them plain or fenced locks of this client. Otherwise it returns nil. The keys of fencing-token
// counters are left out, because each counter is on the same server as its lock.
func (e *Engine) keysIfAtomicScriptApplies(locks []*Lock) []string {
	if len(locks) < 2 || len(locks) > MaxAtomicLocks {
		return nil
	}
	keys := make([]string, len(locks))
	for i, l := range locks {
		hasPlainHash := l.Kind.IsPlain() || l.Kind.IsFenced()
		if l.Engine != e || !hasPlainHash || l.NewPollBackOff != nil {
			return nil
		}
		keys[i] = l.Key
	}
	return keys
}

// locksFitOneScript reports whether one script can take or release all the locks. Their number and
// kinds must suit the script, and their keys must be known to be on one server.
func (e *Engine) locksFitOneScript(locks []*Lock) bool {
	keys := e.keysIfAtomicScriptApplies(locks)
	return keys != nil && e.session.Servers.AllowsMultiLockScript(keys)
}

// mayUseOneScript reports whether one script may take the locks at keys. The client must first have
// probed whether the server is a proxy. A call with a single attempt waits up to half of its time
// for that probe, and keeps the rest for taking the locks one by one. A call that may wait does not
// wait for the probe, because trying free locks in batches is quicker.
func (a *atomicAcquisition) mayUseOneScript(keys []string) bool {
	s := a.engine.session
	if allowed := s.Servers.AllowsMultiLockScript(keys); allowed || a.params.Wait != 0 || len(keys) <= probeAndScriptRoundTrips {
		return allowed
	}
	left := s.Timeouts.Command
	if deadline, ok := a.ctxWithWaitLimit.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}
	ctx, cancel := lifetime.WithDeadline(a.ctxWithWaitLimit, time.Now().Add(left/2), nil)
	defer cancel()
	return s.Servers.AwaitMultiLockScript(ctx, keys, s.RejectionSignal(session.ClassNewCall))
}
