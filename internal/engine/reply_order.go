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
// then contradict each other. Requests are numbered, and so is each reply that grants an owner a
// lock anew or shows its loss; both take their numbers from Engine.requests. A grant is overtaken
// if a reply that contradicts it has a greater number than the grant's request.
//
//   - A grant that is not overtaken is the later fact. Conflicting holds are lost (displaceLocked).
//   - An overtaken grant may be the earlier or the later fact. It makes no hold, the resolver gives
//     it back, and the call tries again. The watchdog verifies the conflicting holds.
//
// Keeping both owners until Redis has been asked would leave two valid holds in one client.
// Every grant passes checkGrantLocked, which applies the rule.

// errOvertaken means that a grant is overtaken. No caller sees this error, because the call tries
// again.
var errOvertaken = errors.New("another reply contradicted the grant")

// numberReplyLocked records that a reply has just granted the owner a lock, or shown its loss.
func (e *Engine) numberReplyLocked(o *ownerState) { o.lastReply = e.requests.Add(1) }

// overtakenLocked reports whether the grant of hold, by the request with this number, is overtaken.
// It has the watchdog verify each rival that has overtaken the grant.
func (e *Engine) overtakenLocked(hold *Hold, request uint64) bool {
	o := hold.ownerState
	overtaken := o.lastReply > request
	if !e.hasRivalLocked(hold.lock, o) {
		return overtaken
	}
	for other := range e.ownerStates.all() { // rare, because Redis has lost a lock
		if other.lastReply > request && other.conflictsLocked(hold) {
			e.checkHoldsLocked(other)
			overtaken = true
		}
	}
	return overtaken
}

// displaceLocked marks the holds of other as lost if they conflict with a hold whose grant was not
// overtaken.
func (e *Engine) displaceLocked(other *ownerState, granted *Hold) {
	if other.conflictsLocked(granted) {
		e.loseLocked(other, errGrantedAgain)
	}
}

// conflictsLocked reports whether Redis can't have both hold and the live holds of the owner o.
func (o *ownerState) conflictsLocked(hold *Hold) bool {
	if len(o.holds) == 0 || o.thread == hold.ownerState.thread || !o.lock.Overlaps(hold.lock) {
		return false
	}
	return hold.mode() == lease.Exclusive || o.countLocked(lease.Exclusive) > 0
}
