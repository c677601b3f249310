package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
)

// probeAndScriptRoundTrips is the number of round trips needed to find out whether the server is a
// proxy, and then to run the script for several locks. Up to this many locks can be taken one by
// one in the same time.
const probeAndScriptRoundTrips = 3

// scriptKeys returns the keys of the locks, or nil unless they are 2 to MaxAtomicLocks plain or
// fenced locks of this client. A token counter has its lock's hash tag, so the counter is on the
// same server as its lock.
func (e *Engine) scriptKeys(locks []*Lock) []string {
	if len(locks) < 2 || len(locks) > MaxAtomicLocks {
		return nil
	}
	keys := make([]string, len(locks))
	for i, l := range locks {
		hasPlainHash := l.Kind.IsPlain() || l.Kind.IsFenced()
		if l.Engine != e || !hasPlainHash || l.Spin != nil {
			return nil
		}
		keys[i] = l.Key
	}
	return keys
}

// fitOneScript reports whether one script can handle all the locks: they must have scriptKeys that
// are known to be on one server.
func (e *Engine) fitOneScript(locks []*Lock) bool {
	keys := e.scriptKeys(locks)
	return keys != nil && e.session.Servers.AllowsMultiLockScript(keys)
}

// mayUseOneScript reports whether one script may take the locks at keys. The answer depends on a
// probe that finds out whether the server is a proxy. A call with a single attempt waits for that
// probe for up to half of its time, and leaves the rest for taking the locks one by one. A waiting
// call tries free locks in batches, which is quicker than the probe and the script.
func (a *atomicAcquisition) mayUseOneScript(keys []string) bool {
	s := a.engine.session
	if allowed := s.Servers.AllowsMultiLockScript(keys); allowed || a.params.Wait != 0 || len(keys) <= probeAndScriptRoundTrips {
		return allowed
	}
	left := s.Timeouts.Command
	if deadline, ok := a.waitContext.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}
	ctx, cancel := lifetime.WithDeadline(a.waitContext, time.Now().Add(left/2), nil)
	defer cancel()
	return s.Servers.AwaitMultiLockScript(ctx, keys, s.Rejecting(session.ClassNewCall))
}
