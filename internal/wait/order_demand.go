package wait

import (
	"container/list"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
)

// This file finds the locks that get more calls than they can serve, and estimates how long their
// holds usually take. order_shed.go acts on that.

const (
	// manyFailedCalls is how many failed calls in a row show an overload. It is high enough to ignore
	// the few calls that fail behind a single long hold, after which the queue recovers by itself.
	manyFailedCalls = 8
	// maxOverloadScore is the overloadScore at which shedding begins.
	maxOverloadScore = 2 * manyFailedCalls
	// idleDemandTTL is how long a lock's demand is kept after its last waiter, and maxIdleDemands
	// bounds the number of such demands. One client among many often has no waiter, even at a hot
	// lock.
	idleDemandTTL  = 10 * time.Second
	maxIdleDemands = 1024
	// logPeriod is the period within which the log warns at most once about each overloaded lock.
	logPeriod = time.Hour
	// maxLogged bounds how many overloaded locks the log names within logPeriod.
	maxLogged = 100
)

// lockDemands tracks the load on each lock whose waiters can time out or be cancelled. The client's
// mutex guards it.
type lockDemands struct {
	session     *session.Session
	byLock      map[Key]*lockDemand     // for calls with a deadline or a wait limit
	hangUps     map[Key]*hangUpEvidence // for calls that can be cancelled
	idle        list.List               // the demands without waiters, the oldest first
	logged      map[string]bool         // the Redis keys that a warning has named since loggedSince
	loggedSince clock.Instant           // the start of the current logPeriod
	// putBackLocked is Queues.putBackAfterHangUpLocked. A Section can't call that method directly,
	// because Section has no type parameter.
	putBackLocked func(queue Key, leaver clock.Instant)
}

// lockDemand tracks the load on one lock.
type lockDemand struct {
	lock            Key
	waiters         int           // the number of calls of join without a leave
	idle            *list.Element // in demands.idle; nil while there are waiters
	idleSince       clock.Instant
	holdTime        time.Duration // the estimated length of a usual hold
	failedCallsEver uint64        // counts like failedCalls, but is never reset
	overloadEpisode
	turnover
	stall stall
}

// overloadEpisode describes a period in which calls fail at a lock. The zero value means that none
// do.
type overloadEpisode struct {
	// overloadScore measures the overload. It rises by two for each call that gets no hold or is cut
	// off, and falls by one for each hold that finishes. So it falls towards 0 while the lock serves
	// more than two thirds of its calls.
	overloadScore int
	failedCalls   int  // the number of waiters that were shed or gave up since the latest hold
	overloaded    bool // overloadScore has reached maxOverloadScore
	holdWasCutOff bool // the end of a context has cut off a hold, so waiters need time for their work
}

// join adds a waiter to a lock's demand, and returns that demand. budget is the time until the
// waiter's deadline, from which the first estimate of the hold time is derived. It is 0 if the
// caller only needs the demand's turnover or stall.
func (all *lockDemands) join(lock Key, budget time.Duration) *lockDemand {
	all.forgetIdle()
	d := all.byLock[lock]
	if d == nil {
		d = &lockDemand{lock: lock}
		all.byLock[lock] = d
	} else if d.idle != nil {
		all.idle.Remove(d.idle)
		d.idle = nil
	}
	if d.holdTime == 0 {
		// Don't start from the first hold's length: that hold may hang, or be cut off after a moment.
		d.holdTime = budget / 32
	}
	d.waiters++
	return d
}

// leave undoes join. A demand without waiters becomes idle, and is kept for a while.
func (all *lockDemands) leave(d *lockDemand) {
	d.waiters--
	if d.waiters == 0 {
		d.idle = all.idle.PushBack(d)
		d.idleSince = all.session.Now()
		all.forgetIdle()
	}
}

// forgetIdle deletes the idle demands that are too old, or exceed maxIdleDemands.
func (all *lockDemands) forgetIdle() {
	for all.idle.Len() > 0 {
		oldest := all.idle.Front().Value.(*lockDemand)
		if all.idle.Len() <= maxIdleDemands && all.session.Now().Sub(oldest.idleSince) < idleDemandTTL {
			return
		}
		all.idle.Remove(oldest.idle)
		delete(all.byLock, oldest.lock)
	}
}

// countFailedCall raises overloadScore for a call that did not get its work done.
func (e *overloadEpisode) countFailedCall() {
	e.overloadScore = min(e.overloadScore+2, maxOverloadScore)
	if e.overloadScore == maxOverloadScore {
		e.overloaded = true
	}
}

// countHold updates the estimated hold time with a hold's length. The length counts as at most
// twice the estimate, so that holds that hang cannot outweigh the usual holds.
func (d *lockDemand) countHold(length time.Duration, cutOff bool) {
	if cutOff { // The work needs more than length, so the hold can't show that less is enough.
		length = max(length, d.holdTime)
	}
	d.holdTime += (min(length, 2*d.holdTime) - d.holdTime) / 4
	d.countHoldEnd(cutOff)
}

// countHoldEnd records whether a hold was cut off, or has finished its work.
func (e *overloadEpisode) countHoldEnd(cutOff bool) {
	e.failedCalls = 0
	switch {
	case cutOff:
		e.holdWasCutOff = true
		e.countFailedCall()
	case e.overloadScore <= 1:
		*e = overloadEpisode{}
	default:
		e.overloadScore--
	}
}

// timeForWork returns the time that a waiter must keep for its work. That is the usual hold, and a
// margin. The margin shrinks while waiters keep leaving without a hold.
//
// The reduction helps a client whose estimate is too high. Its waiters leave a fair queue earlier
// than those of other clients, so it would never get a hold with which to correct the estimate.
func (d *lockDemand) timeForWork() time.Duration {
	if !d.holdWasCutOff {
		return 0
	}
	return 2*d.holdTime - d.holdTime*time.Duration(min(d.failedCalls, 32))/64
}

// countTimeoutLocked records a call that has timed out at a lock that changes owners, and logs the
// lock if it is hot.
func (all *lockDemands) countTimeoutLocked(d *lockDemand) {
	if hot := d.countTimeout(all.session.Now()); hot {
		all.logLocked(d.lock.Name, "calls to it are timing out")
	}
}

// logLocked logs a warning that the lock with this key is overloaded, within the bounds logPeriod
// and maxLogged. effect completes the message.
func (all *lockDemands) logLocked(key, effect string, attrs ...any) {
	if now := all.session.Now(); all.logged == nil || now.Sub(all.loggedSince) >= logPeriod {
		all.logged = make(map[string]bool)
		all.loggedSince = now
	}
	if all.logged[key] || len(all.logged) >= maxLogged {
		return
	}
	all.logged[key] = true
	all.session.Log.Warn("a lock is overloaded; "+effect, append([]any{"lock", key}, attrs...)...)
}
