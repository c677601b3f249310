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

// trySkipReplicaWaitLocked lets the request skip its wait for replicas, if that is safe. Call it
// before sending a re-entry, or a release after which the owner still holds the lock.
func (c *holdChangeRequest) trySkipReplicaWaitLocked() {
	c.skipsReplicaWait = c.maySkipReplicaWaitLocked() && c.ownerState.leaseLedger.TryIgnoreRequestLease()
}

// maySkipReplicaWaitLocked reports whether the request can safely skip its wait for replicas. It
// returns false if there is no such wait anyway.
func (c *holdChangeRequest) maySkipReplicaWaitLocked() bool {
	e := c.engine
	watchdogLease := e.cfg.LockWatchdogTimeout
	switch {
	case e.cfg.CheckLockSyncedSlaves.Count() > 0:
		return false // the user requires that replicas acknowledge each write
	case c.lock.Kind.HasReaders, c.writesNote:
		return false // the request writes more than the hold count and the lease
	case c.lease != watchdogLease:
		return false // the request sets another lease than a renewal does
	case !c.ownerState.needsRenewalLocked(c.sentAt.Add(watchdogLease)):
		return false // the renewals may stop before this lease expires
	default:
		return e.session.Servers.ReplicaWait(c.lock.Key) > 0
	}
}

// trySkipReplicaWaitLocked lets a re-entry skip the wait for replicas, unless the caller has set a
// lease or a minimum hold. It returns the owner's current fencing token for the new hold. The newer
// token in the reply is unsafe, because a failover could undo its increment.
func (a *acquisition) trySkipReplicaWaitLocked(c *holdChangeRequest) (fencingToken int64) {
	if a.params.Lease > 0 || a.params.MinHold > 0 {
		return 0
	}
	if a.lock.Kind.IsFenced() {
		if fencingToken = a.ownerState.fencingTokenLocked(); fencingToken == 0 {
			return 0
		}
	}
	c.trySkipReplicaWaitLocked()
	return fencingToken
}

// planRenewalAfterRequestLocked plans the next renewal after an acquisition or a release. A request
// that has skipped the wait for replicas extends no validity, so it must not postpone the renewal.
// A loop of re-entries would otherwise let the holds expire.
func (e *Engine) planRenewalAfterRequestLocked(o *ownerState, sentAt clock.Instant, lease time.Duration) {
	switch {
	case !o.leaseLedger.IgnoresRequestLease():
		e.planRenewalLocked(o, sentAt, lease)
	case o.renewalProgress.state == renewalUnplanned: // the owner's other holds ended during the request
		lease = e.cfg.LockWatchdogTimeout
		e.planRenewalLocked(o, o.earliestValidityEndLocked().Add(-e.cfg.Trust(lease)), lease)
	}
}
