package leases_test

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
)

// This file is the model: what guarantees.md, tickets.md, and the comments of the options promise
// about a lease. It sends nothing, and does not look at the servers.

var never = time.Date(3000, 1, 1, 0, 0, 0, 0, time.UTC)

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }
func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }

// promise bounds a lease. The zero promise says that there is no lease.
type promise struct {
	valid time.Time // ValidUntil is no earlier
	least time.Time // the lease ends no earlier on the server
	most  time.Time // and no later, unless the watchdog renews it
}

// longer is the promise for whichever of two leases ends later.
func longer(a, b promise) promise {
	return promise{latest(a.valid, b.valid), latest(a.least, b.least), latest(a.most, b.most)}
}

// either is the promise for one of two leases, if nobody knows which.
func either(a, b promise) promise {
	return promise{earliest(a.valid, b.valid), earliest(a.least, b.least), latest(a.most, b.most)}
}

// call is one call of the library. Its request was sent and has run between began and ended.
type call struct {
	began, ended time.Time
	delay        time.Duration                           // no request has reached its server sooner
	trust        func(lease time.Duration) time.Duration // the lease less its margin
	err          error
	// disturbed is true if the call may have failed, or may have repeated or undone a request.
	disturbed bool
}

// lease is the promise for a lease that the call has set.
func (c call) lease(d time.Duration) promise {
	return promise{c.began.Add(c.trust(d)), c.began.Add(d), c.ended.Add(d)}
}

// rest is the promise for the rest of an earlier lease, which the call has set again.
func (c call) rest(p promise) promise {
	if p.least.After(c.began) {
		p.valid = c.lease(p.least.Sub(c.began)).valid
	}
	return p
}

// terms are the options of an acquisition.
type terms struct {
	lease, maxHold, minHold time.Duration
}

// first is the lease before any renewal.
func (t terms) first() time.Duration {
	return cmp.Or(t.lease, min(cmp.Or(t.maxHold, watchdog), watchdog))
}

func (t terms) choosesLease() bool { return t.lease > 0 || t.maxHold > 0 }

// hold is a hold with what was promised for it.
type hold struct {
	*redlatch.Hold
	claim
	number  int
	owner   *owner
	outer   *hold // the hold whose context has taken this one, or nil
	watched bool
	missing int     // how many members it lacked at first
	limit   promise // when its MaxHold stops the watchdog; zero without a MaxHold
	own     promise // the lease of a read hold; exclusive holds share that of their owner
	ended   bool    // the model knows that the hold is lost
	// ownLimit is true if the limit comes from WithMaxHold, and not from the client.
	ownLimit bool
	// fixed is true if WithLease or Extend has given the hold a lease that re-entries must keep.
	// mayBeFixed is also true after a failed Extend.
	fixed, mayBeFixed bool
	expired           bool // it was lost during a call, which then owes it nothing
}

// owner has the holds of one owner that are not unlocked yet, oldest first.
type owner struct {
	exclusive
	process process
	holds   []*hold

	renewedUntil time.Time // no renewal so far has set a later end
	readsUntil   time.Time // no read hold so far has raised the lock's TTL to a later end
	// due is when the first renewal after the last call is due at the latest, by hold.reads.
	due map[bool]time.Time
	// spared is until when the owner's holds may be lost although the watchdog runs.
	spared time.Time
	// checked is true if the client may read the lease from the server. It does so after a hand-off,
	// and after the loss of the other side of a read/write lock.
	checked  bool
	extended bool // Extend was called
}

// exclusive is what an owner's exclusive holds share.
type exclusive struct {
	lease   promise
	minHold promise
	// ends has each hold's own lease, which the calls inside that hold can only prolong.
	ends map[int]promise
	// restarts has the lease that a release starts anew. After a disturbed call it has each
	// possibility.
	restarts []time.Duration
}

// promised returns the lease of the owner's read holds, or of its exclusive holds.
func (o *owner) promised(reads bool) (p promise) {
	if !reads {
		p = longer(o.lease, o.minHold)
	}
	for _, h := range o.holds {
		if reads && h.reads {
			p = longer(p, h.own)
		}
	}
	p.most = latest(p.most, o.renewedUntil)
	return p
}

func (o *owner) has(reads bool) bool {
	return slices.ContainsFunc(o.holds, func(h *hold) bool { return h.reads == reads })
}

// enter applies an exclusive acquisition. The new hold is not among o.holds yet.
func (o *owner) enter(c call, rule reentry, t terms) {
	own := c.lease(t.first())
	next := own
	switch before := o.promised(false); {
	case !o.has(false):
		o.exclusive = exclusive{ends: make(map[int]promise)}
	case rule == adds: // to the time that is left, which for the client is the validity
		next = c.lease(max(before.valid.Sub(c.began), 0) + t.first())
		next.most = latest(before.most, o.promised(true).most, c.ended).Add(t.first())
	case rule == keepsLongest:
		next = longer(own, before)
	}
	if t.minHold > 0 {
		minHold := c.lease(t.minHold)
		minHold.least = minHold.least.Add(c.delay) // it counts from the server's grant
		o.minHold = longer(o.minHold, minHold)
	}
	if !t.choosesLease() {
		next, own = o.withinLimit(c, next, o.lease), o.withinLimit(c, own, promise{})
	}
	o.lease = longer(next, o.kept(c, o.holds))
	o.prolong(longer(own, c.lease(t.minHold)))
	o.restarts = []time.Duration{t.first()}
}

// withinLimit weakens the promise p for a call that chooses no lease. After a MaxHold, such a call
// keeps only the validity of the lease before it.
func (o *owner) withinLimit(c call, p, before promise) promise {
	if !slices.ContainsFunc(o.holds, func(h *hold) bool { return h.mayBeAtLimit(c) }) {
		return p
	}
	return either(p, promise{valid: before.valid.Add(-rounding), least: before.valid})
}

func (h *hold) mayBeAtLimit(c call) bool {
	return h.limit != (promise{}) && h.limit.least.Before(c.ended)
}

// kept is the lease that a call must leave to the exclusive holds among the given ones.
func (o *owner) kept(c call, holds []*hold) (p promise) {
	for _, h := range holds {
		if h.reads {
			continue
		}
		if h.fixed && !h.expired && !h.ended {
			p = longer(p, c.rest(promise{least: o.ends[h.number].least}))
		}
		if h.mayBeFixed {
			p.most = latest(p.most, o.ends[h.number].most)
		}
		if h.watched {
			p.most = latest(p.most, c.ended.Add(watchdog))
		}
		if h.watchedUntil().Equal(never) && !h.mayBeFixed && !h.expired && !h.ended {
			p = longer(p, c.lease(watchdog))
		}
	}
	return p
}

// prolong lets the own lease of each exclusive hold last at least as long as p.
func (o *owner) prolong(p promise) {
	for _, h := range o.holds {
		o.ends[h.number] = longer(o.ends[h.number], p)
	}
}

// extend applies an Extend of an exclusive hold, which replaces the leases inside that hold.
func (o *owner) extend(c call, h *hold, lease time.Duration) {
	around := h.earlier()
	o.lease = longer(c.lease(lease), o.kept(c, around))
	for _, inside := range o.holds[len(around):] {
		delete(o.ends, inside.number)
	}
	o.prolong(c.lease(lease))
	o.restarts = []time.Duration{lease}
}

// release applies a release that leaves exclusive holds. The released hold has left o.holds.
func (o *owner) release(c call, rule reentry) {
	restarted := c.lease(o.restarts[0])
	for _, restart := range o.restarts {
		restarted = either(restarted, c.lease(restart))
	}
	next := longer(o.withinLimit(c, restarted, o.lease), o.kept(c, o.holds))
	if rule == keepsLongest {
		next = longer(next, o.lease)
	}
	o.lease = next
	o.prolong(o.withinLimit(c, restarted, promise{}))
}

// expire applies the loss of a hold. If that hold was nested, the client releases it, and starts
// no lease anew.
func (o *owner) expire(c call, h *hold, rule reentry) {
	h.ended = true
	if !h.reads {
		o.maybe(func() {
			o.restarts = []time.Duration{rounding}
			o.release(c, rule)
		})
	}
}

// ownEnd returns when a hold inside an exclusive hold ends by itself: with its own fixed lease or
// WithMaxHold, or with those of a later hold on its side, unless that hold is a sibling's read.
func (h *hold) ownEnd() (p promise) {
	isWriter := func(other *hold) bool { return !other.reads && !other.ended }
	forever := promise{never, never, never}
	if !slices.ContainsFunc(h.earlier(), isWriter) {
		return forever
	}
	for _, later := range h.owner.holds[len(h.earlier()):] {
		switch {
		case later.reads != h.reads, later.reads && !later.isWithin(h):
		case later.ownLimit:
			end := later.limit.least.Add(watchdog)
			p = longer(p, promise{end, end, never})
		case later.watched:
			return forever
		case later.reads:
			p = longer(p, promise{least: later.own.least, most: never})
		default:
			p = longer(p, h.owner.ends[later.number])
		}
	}
	return p
}

// isWithin reports whether h is the other hold, or was taken inside it.
func (h *hold) isWithin(other *hold) bool { return h != nil && (h == other || h.outer.isWithin(other)) }

// shortestRestart returns the shortest lease that a release can set.
func (o *owner) shortestRestart() time.Duration {
	return slices.Min(append([]time.Duration{watchdog}, o.restarts...))
}

// maybe applies a change that may or may not have happened.
func (o *owner) maybe(change func()) {
	before := o.exclusive
	o.ends = maps.Clone(o.ends)
	change()
	for number, end := range before.ends {
		o.ends[number] = either(end, o.ends[number])
	}
	restarts := slices.Concat(before.restarts, o.restarts)
	slices.Sort(restarts)
	o.lease = either(before.lease, o.lease)
	o.minHold = either(before.minHold, o.minHold)
	o.restarts = slices.Compact(restarts)
}

// leaseSet records that a call has set the lease of the read holds, or of the exclusive holds. The
// watchdog renews a lease after a third of its timeout, and a longer lease near its end.
func (o *owner) leaseSet(c call, reads bool) {
	for _, h := range o.holds {
		// Such a call renews the read holds, also if the MaxHold of an earlier hold has passed.
		if reads && h.reads && h.watched && h.limit == (promise{}) {
			h.own.most = latest(h.own.most, c.ended.Add(watchdog))
			o.readsUntil = latest(o.readsUntil, h.own.most)
		}
	}
	o.due[reads] = latest(c.ended.Add(watchdog/3), o.promised(reads).most.Add(-2*watchdog/3))
}

// watchedUntil returns until when the watchdog certainly renews a hold. The MaxHold of an earlier
// hold also applies to a hold without a WithMaxHold of its own.
func (h *hold) watchedUntil() time.Time {
	if !h.watched {
		return time.Time{}
	}
	if h.ownLimit {
		return h.limit.least
	}
	until := never
	for _, outer := range h.owner.holds[:len(h.earlier())+1] {
		if outer.limit != (promise{}) {
			until = earliest(until, outer.limit.least)
		}
	}
	return until
}

// renewableUntil returns the latest end that a renewal for this hold can have set by now.
func (h *hold) renewableUntil(now time.Time) time.Time {
	if !h.watched {
		return time.Time{}
	}
	if h.limit != (promise{}) {
		return earliest(now, h.limit.most).Add(watchdog)
	}
	end := now.Add(watchdog)
	for _, outer := range h.earlier() {
		// Renewals go on as long as they do not prolong that hold.
		if outer.limit != (promise{}) && outer.Err() == nil {
			end = earliest(end, latest(outer.limit.most.Add(watchdog), h.owner.promised(outer.reads).most))
		}
	}
	return end
}

func (h *hold) earlier() []*hold { return h.owner.holds[:slices.Index(h.owner.holds, h)] }

// ticket is a ticket with what was promised for it.
type ticket struct {
	claim
	text     string
	lease    promise
	detached promise // the lease of Detach, which a failed Resume can set again
}
