package engine

import (
	"errors"

	"github.com/redlatch/redlatch/internal/lease"
)

// Requests take several connections, and their callers run in any order. So the order of replies
// says nothing about the order in Redis, and neither does the order of sending. There is one rule:
//
//	A request has run after another request only if it was sent after the other's reply.
//
// The order matters only if Redis has lost a lock, for example by a forced release. Two replies can
// then contradict each other. Requests are numbered, and so is each reply that gives an owner a
// first hold or shows a loss; both take their numbers from Engine.requestCounter. A grant is
// overtaken if a reply that contradicts it has a greater number than the grant's request.
//
//   - A grant that is not overtaken is the later fact. Conflicting holds are lost
//     (markConflictingHoldsLostLocked).
//   - An overtaken grant may be the earlier or the later fact. It creates no hold, the resolver
//     releases the lock, and the call tries again. The watchdog verifies the conflicting holds.
//
// Keeping both owners until Redis has been asked would leave two valid holds in one client. Every
// grant passes validateGrantLocked, which applies the rule.

// errGrantOvertaken means that another reply contradicts a grant, and may be newer than the grant.
// No caller sees this error, because the call tries again.
var errGrantOvertaken = errors.New("another reply contradicted the grant")

// assignReplyNumberLocked records the arrival order of a reply that has just granted the owner a
// lock, or has shown that the lock is lost.
func (e *Engine) assignReplyNumberLocked(o *ownerState) { o.lastReplyNumber = e.requestCounter.Add(1) }

// grantOvertakenByOtherReplyLocked reports whether the grant of hold may be out of date. That is so
// if a contradicting reply has arrived since the acquire request with the given number began. If
// that reply gave the lock to another owner, the watchdog verifies that owner's holds.
func (e *Engine) grantOvertakenByOtherReplyLocked(hold *Hold, requestNumber uint64) bool {
	o := hold.ownerState
	overtaken := o.lastReplyNumber > requestNumber
	if !e.heldByOtherLocalOwnerLocked(hold.lock, o) {
		return overtaken
	}
	for other := range e.ownerStates.all() { // rare, because Redis has lost a lock
		if other.lastReplyNumber > requestNumber && other.conflictsWithHoldLocked(hold) {
			e.planLossCheckSoonLocked(other)
			overtaken = true
		}
	}
	return overtaken
}

// markConflictingHoldsLostLocked marks another owner's holds as lost if they conflict with a new
// hold. The caller must know that Redis has granted the new hold after the other owner's holds.
func (e *Engine) markConflictingHoldsLostLocked(other *ownerState, granted *Hold) {
	if other.conflictsWithHoldLocked(granted) {
		e.markAllHoldsLostLocked(other, errGrantedToOtherOwner)
	}
}

// conflictsWithHoldLocked reports whether hold and the owner's live holds exclude each other.
func (o *ownerState) conflictsWithHoldLocked(hold *Hold) bool {
	if len(o.holds) == 0 || o.threadID == hold.ownerState.threadID || !o.lock.Overlaps(hold.lock) {
		return false
	}
	return hold.mode() == lease.Exclusive || o.holdCountLocked(lease.Exclusive) > 0
}
