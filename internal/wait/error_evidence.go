package wait

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/reqerr"
)

// This file records what the attempts of a queue have shown: another owner, an outage, or nothing.
// Only the first waiter asks Redis, so the other waiters depend on this record for their errors.

// SlowReply is how long an attempt may go without a reply before the previous refusal stops
// counting as evidence of another owner. A shorter delay does not count as an outage, because even
// with a healthy server a wait limit can expire while a request is in flight.
const SlowReply = time.Second

// errNoReply is the outage that a call reports when Redis has not replied in time.
var errNoReply = reqerr.MarkFailedRequest(reqerr.ErrNoAnswer)

// evidence records what the waiters of a queue last learned about their lock. The zero value means
// that they know nothing yet. The client's mutex guards it.
type evidence struct {
	// latestErr is fault.ErrNotAcquired if another owner has the lock, the error of the latest request
	// if that request failed, or nil if nothing is known.
	latestErr error
	// takenAt is when another owner was last seen to have the lock.
	takenAt clock.Instant
	// retryUnanswered is true if a call's time has run out during a retry since takenAt. The lock may
	// have become free, so the other owner no longer counts for calls that began after takenAt.
	retryUnanswered bool
	// changed is closed by the next call of set. It is nil while no waiter waits for evidence.
	changed chan struct{}
}

// set replaces the evidence, and wakes the waiters that sleep in awaitEvidence.
func (e *evidence) set(last error) {
	e.latestErr = last
	if e.changed != nil {
		close(e.changed)
		e.changed = nil
	}
}

// setTaken records that another owner has the lock now.
func (e *evidence) setTaken(now clock.Instant) {
	e.takenAt = now
	e.retryUnanswered = false
	e.set(fault.ErrNotAcquired)
}

// lockIsTaken reports whether the evidence shows that another owner has the lock.
func (e *evidence) lockIsTaken() bool { return errors.Is(e.latestErr, fault.ErrNotAcquired) }

// concernsOneOwner reports whether err is an error reply that applies only to the calling owner: a
// grouped lock's rejection of a re-entry. Such an error is no outage, and says nothing about other
// waiters.
func concernsOneOwner(err error) bool { return reply.FromError(err).Kind == reply.GroupReentry }

// beginRetry runs before each attempt except the first. It records the attempt's start, and tells
// an enclosing multi-lock if the call has waited for another owner.
func (w *Waiter[C]) beginRetry() {
	w.session.Mu.Lock()
	w.attemptBegan = w.session.Now()
	w.retrying = true
	w.noteScoutAsksLocked()
	w.queue.noteValueAsked(w.attemptBegan)
	taken := w.queue.evidence.lockIsTaken()
	w.session.Mu.Unlock()
	if taken {
		ContentionOf(w.caller).NoteOtherOwner()
	}
}

// replyIsSlowLocked reports whether the waiter's current retry has had no reply for SlowReply.
func (w *Waiter[C]) replyIsSlowLocked() bool {
	return w.retrying && w.session.Now().Sub(w.attemptBegan) >= SlowReply
}

// lacksReplyLocked reports whether a reply is slow, for this waiter or for the scout that sends
// attempts on its behalf.
func (w *Waiter[C]) lacksReplyLocked() bool {
	return w.replyIsSlowLocked() || w.scoutIsUnansweredLocked() || w.queue.valueIsUnanswered(w.session.Now())
}

// sharesEvidenceLocked reports whether the waiter may blame the end of its current attempt on an
// owner that the queue has seen, although Redis has never refused the waiter itself. That owner
// must have been seen during this call, and the attempt must be a retry whose reply is not slow
// yet.
func (w *Waiter[C]) sharesEvidenceLocked() bool {
	if priority := w.Call.PriorityLocked(); priority == Reenters || priority == TryFirst {
		return false // The owner that the other waiters have met may be the owner of this call.
	}
	e := &w.queue.evidence
	return e.lockIsTaken() && e.takenAt >= w.began && w.retrying && !w.replyIsSlowLocked()
}

// recordEvidence updates the queue's evidence with the outcome of an attempt. cutShort is true if
// the call has waited for another owner, and its own time has run out during a retry. Such a retry
// is no outage, unless its reply was already slow.
func (w *Waiter[C]) recordEvidence(o Outcome) (cutShort bool) {
	timeIsOver := w.Requests.Err() != nil
	serverFailed := (reqerr.IsFailedRequest(o.Err) && !concernsOneOwner(o.Err)) || errors.Is(o.Err, reqerr.ErrGrantTooLate)
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	q := w.queue
	cutShort = timeIsOver && (w.refused || w.sharesEvidenceLocked())
	switch {
	case o.Result == Busy:
		w.recordRefusalLocked(o.Sent)
	case o.Result == Throttled:
		if q.first == w && !q.evidence.lockIsTaken() {
			q.evidence.set(w.session.NoCreditError(w.params.Key.Name))
		}
		return cutShort // The retry goes on: it is still waiting to be sent.
	case serverFailed && q.first == w:
		w.recordFailureLocked(o.Err, cutShort)
	}
	if serverFailed && !timeIsOver {
		w.queues.valueFailedLocked(q)
		w.notifyFollowersLocked()
		w.leaveHeldBackReadersLocked() // No reader must wait for w's back-off. w joins again at its next refusal.
	}
	w.retrying = false
	return cutShort
}

// recordFailureLocked records that the first waiter's attempt has failed with err.
func (w *Waiter[C]) recordFailureLocked(err error, cutShort bool) {
	q := w.queue
	if cutShort && !w.replyIsSlowLocked() {
		q.evidence.retryUnanswered = true
		return
	}
	q.evidence.set(err)
}

// recordRefusalLocked records that Redis has refused an attempt. sent is when the attempt was sent.
func (w *Waiter[C]) recordRefusalLocked(sent clock.Instant) {
	now := w.session.Now()
	w.roundTrip = now.Sub(sent)
	w.wokenForDeadlinePoll = false
	e := &w.queue.evidence
	if !w.behindOrphan() {
		e.setTaken(now)
	} else if !e.lockIsTaken() {
		// Redis has replied, so any outage is over. But the refusal does not prove that another owner
		// has the lock: a grant left by a failed call of this client may have caused it.
		e.set(nil)
	}
}

// readEvidence reports what the queue knows about its lock:
//
//   - If another owner is known to have the lock, both results are nil.
//   - If requests fail or their replies are missing, outage says why.
//   - If nothing is known, or the other owner no longer counts for this call, pending is a channel
//     that is closed when the evidence changes.
func (w *Waiter[C]) readEvidence() (pending <-chan struct{}, outage error) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	switch e := &w.queue.evidence; {
	case e.lockIsTaken() && w.queue.first.lacksReplyLocked():
		return nil, errNoReply
	case e.latestErr == nil, e.lockIsTaken() && e.retryUnanswered && e.takenAt < w.began:
		if e.changed == nil {
			e.changed = make(chan struct{})
		}
		return e.changed, nil
	case e.lockIsTaken():
		return nil, nil
	default:
		return nil, e.latestErr
	}
}
