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
	// manyLost is how many lost calls in a row show an overload. It is high enough to ignore the few
	// calls that fail behind a single long hold, after which the queue recovers by itself.
	manyLost = 8
	// maxExcess is the value of episode.excess at which shedding begins.
	maxExcess = 2 * manyLost
	// idleLasts is how long a lock's demand is remembered after its last waiter, and maxIdle for how
	// many locks. A client of a large fleet often has no waiter, however long the queue is.
	idleLasts = 10 * time.Second
	maxIdle   = 1024
	// logPeriod is the period within which the log warns at most once about each overloaded lock.
	logPeriod = time.Hour
	// maxLogged bounds how many overloaded locks the log names within logPeriod.
	maxLogged = 100
)

// demands tracks the load on each lock for which calls wait that can give up. The client's mutex
// guards it.
type demands struct {
	session     *session.Session
	byLock      map[Key]*demand // for calls with a deadline or a wait limit
	crowds      map[Key]*crowd  // for calls that can be cancelled
	idle        list.List       // the demands without waiters, the oldest first
	logged      map[string]bool // the Redis keys that a warning has named since loggedSince
	loggedSince clock.Instant   // the start of the current logPeriod
	// putBackLocked is Queues.putBackAfterHangUpLocked, for a Section, which knows no type of Call.
	putBackLocked func(queue Key, leaver clock.Instant)
}

// demand tracks the load on one lock.
type demand struct {
	lock      Key
	waiters   int           // the number of calls of join without a leave
	idle      *list.Element // in demands.idle; nil while there are waiters
	idleSince clock.Instant
	holdTime  time.Duration // the estimate of the usual hold
	lostEver  uint64        // counts like episode.lost, but is never reset
	episode
	turnover
	stall stall
}

// episode describes a period in which calls fail at a lock. The zero value means that none do.
type episode struct {
	// excess measures the overload. It rises by two for each call that gets no hold or is cut off,
	// and falls by one for each hold that finishes. So it falls towards 0 while the lock serves
	// more than two thirds of its calls.
	excess int
	lost   int  // the number of waiters that were shed or gave up since the latest hold
	sheds  bool // excess has reached maxExcess
	cutOff bool // the end of a context has cut off a hold, so waiters need time for their work
}

// join counts a further waiter of a lock. budget is the time that the waiter has, or 0 if the
// waiter only watches the lock.
func (all *demands) join(lock Key, budget time.Duration) *demand {
	all.forgetIdle()
	d := all.byLock[lock]
	if d == nil {
		d = &demand{lock: lock}
		all.byLock[lock] = d
	} else if d.idle != nil {
		all.idle.Remove(d.idle)
		d.idle = nil
	}
	if d.holdTime == 0 {
		// The first hold is no first estimate: it may hang, or be cut off after a moment.
		d.holdTime = budget / 32
	}
	d.waiters++
	return d
}

func (all *demands) leave(d *demand) {
	d.waiters--
	if d.waiters == 0 {
		d.idle = all.idle.PushBack(d)
		d.idleSince = all.session.Now()
		all.forgetIdle()
	}
}

func (all *demands) forgetIdle() {
	for all.idle.Len() > 0 {
		oldest := all.idle.Front().Value.(*demand)
		if all.idle.Len() <= maxIdle && all.session.Now().Sub(oldest.idleSince) < idleLasts {
			return
		}
		all.idle.Remove(oldest.idle)
		delete(all.byLock, oldest.lock)
	}
}

// countLostCall raises excess for a call that did not get its work done.
func (e *episode) countLostCall() {
	e.excess = min(e.excess+2, maxExcess)
	if e.excess == maxExcess {
		e.sheds = true
	}
}

// countHold takes the length of a hold as one sample of at most twice the estimate, so that holds
// that hang cannot outweigh the usual ones.
func (d *demand) countHold(length time.Duration, cutOff bool) {
	if cutOff { // The work needs more than length, so the hold can't show that less is enough.
		length = max(length, d.holdTime)
	}
	d.holdTime += (min(length, 2*d.holdTime) - d.holdTime) / 4
	d.countEnd(cutOff)
}

// countEnd records whether a hold was cut off, or has finished its work.
func (e *episode) countEnd(cutOff bool) {
	e.lost = 0
	switch {
	case cutOff:
		e.cutOff = true
		e.countLostCall()
	case e.excess <= 1:
		*e = episode{}
	default:
		e.excess--
	}
}

// timeForWork returns the time that a waiter must keep for its work. That is the usual hold, and a
// margin. The margin shrinks while waiters keep leaving without a hold.
//
// The reduction helps a client whose estimate is too high. Its waiters leave a fair queue earlier
// than those of other clients, so it would never get a hold with which to correct the estimate.
func (d *demand) timeForWork() time.Duration {
	if !d.cutOff {
		return 0
	}
	return 2*d.holdTime - d.holdTime*time.Duration(min(d.lost, 32))/64
}

// countLossLocked records a call that has run out of time at a lock that changes hands.
func (all *demands) countLossLocked(d *demand) {
	if hot := d.countLoss(all.session.Now()); hot {
		all.logLocked(d.lock.Name, "calls to it are timing out")
	}
}

// logLocked names a hot lock, within the bounds logPeriod and maxLogged.
func (all *demands) logLocked(key, effect string, attrs ...any) {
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
