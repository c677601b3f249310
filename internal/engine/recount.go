package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// A recount is a re-entry, or the release of a re-entry, that waits for no replica. The client
// relies on a recount only for the hold count. The request sets the watchdog's lease in Redis like
// any re-entry, but the validity and the next renewal stay as they are. So the holds still rest on
// a lease that the replicas have acknowledged.
//
// A failover may undo a recount. That is harmless: the owner still holds the lock at the new
// master, and each later request sets the hold count anew.

// tryRecountLocked lets the request skip its wait for replicas, if that is safe. Call it before
// sending a request that keeps the hold count above 0 both before and afterwards.
func (c *change) tryRecountLocked() {
	c.recount = c.mayRecountLocked() && c.ownerState.ledger.TryOnlyCount()
}

// mayRecountLocked reports whether the request would wait for replicas, and need not do so.
func (c *change) mayRecountLocked() bool {
	e := c.engine
	watchdogLease := e.cfg.LockWatchdogTimeout
	switch {
	case e.cfg.CheckLockSyncedSlaves.Count() > 0:
		return false // the user requires that replicas acknowledge each write
	case c.lock.Kind.HasReaders, c.writesNote:
		return false // the request writes more than the hold count and the lease
	case c.lease != watchdogLease:
		return false // the request sets another lease than a renewal does
	case !c.ownerState.needsRenewalLocked(c.sent.Add(watchdogLease)):
		return false // the renewals may stop before this lease expires
	default:
		return e.session.Servers.ReplicaWait(c.lock.Key) > 0
	}
}

// tryRecountLocked lets a re-entry skip the wait for replicas, unless the caller relies on more
// than the hold count. It returns the fencing token for the new hold, because a failover may undo
// the increment behind the token in the reply.
func (a *acquisition) tryRecountLocked(c *change) (token int64) {
	if a.params.Lease > 0 || a.params.MinHold > 0 {
		return 0
	}
	if a.lock.Kind.IsFenced() {
		if token = a.ownerState.tokenLocked(); token == 0 {
			return 0
		}
	}
	c.tryRecountLocked()
	return token
}

// planAfterChangeLocked plans the next renewal after an acquisition or a release. A request that
// has skipped the wait for replicas must not postpone the renewal, or a loop of nested calls would
// outlive its validity.
func (e *Engine) planAfterChangeLocked(o *ownerState, sent clock.Instant, lease time.Duration) {
	switch {
	case !o.ledger.OnlyCounted():
		e.planRenewalLocked(o, sent, lease)
	case o.renewal.state == renewalUnplanned: // the owner's other holds ended during the request
		lease = e.cfg.LockWatchdogTimeout
		e.planRenewalLocked(o, o.validUntilLocked().Add(-e.cfg.Trust(lease)), lease)
	}
}
