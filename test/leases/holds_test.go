package leases_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
)

// This file has the calls that take, extend and release holds, and tells the model of each.

// provisionalLease is the least lease with which a waiting multi-lock first takes its members.
const provisionalLease = 3 * time.Second

// add records a new hold of o, or of a new owner if o is nil.
func (s *sequence) add(o *owner, c call, e entry, got *redlatch.Hold) *hold {
	if o == nil {
		o = &owner{process: e.process, due: make(map[bool]time.Time)}
		s.owners = append(s.owners, o)
	}
	s.taken++
	h := &hold{Hold: got, claim: claimOf(e.process, got, e.reads), number: s.taken, owner: o, watched: e.lease == 0}
	s.note("    hold %d", h.number)
	h.fixed, h.mayBeFixed = !h.watched, !h.watched
	if limit := cmp.Or(e.maxHold, s.maxHold); h.watched && limit > 0 {
		h.limit, h.ownLimit = c.lease(limit), e.maxHold > 0
	}
	if h.reads {
		h.own = c.lease(e.first())
		if !e.choosesLease() {
			h.own = o.withinLimit(c, h.own, promise{})
		}
		o.readsUntil = latest(o.readsUntil, h.own.most)
	} else {
		o.enter(c, s.reentry, e.terms)
		o.ends[h.number] = c.lease(max(e.first(), e.minHold))
		s.minHold = longer(s.minHold, o.minHold)
	}
	h.missing = s.missing(h.claim)
	o.holds = append(o.holds, h)
	o.leaseSet(c, h.reads)
	return h
}

// succeeded reports whether a call has succeeded. Without a fault it must, unless it has one of the
// given errors, or a lease that is too short. lease is that of the call.
func (s *sequence) succeeded(c call, situation string, lease time.Duration, allowed ...error) bool {
	if c.err == nil {
		s.reach(situation)
		return true
	}
	s.reach("failed " + situation)
	if !c.disturbed && lease >= tooShort && !slices.ContainsFunc(allowed, func(err error) bool { return errors.Is(c.err, err) }) {
		s.fail("%s has failed without a fault", situation)
	}
	return false
}

func (s *sequence) take() {
	e := s.draw(nil)
	l, options := s.locker(e)
	var got *redlatch.Hold
	c := s.call(s.Context(), fmt.Sprint("TryLock ", e), func(ctx context.Context) (err error) {
		got, err = l.TryLock(ctx, options...)
		return err
	})
	if s.succeeded(c, "TryLock", e.first(), redlatch.ErrNotAcquired) {
		s.add(nil, c, e, got)
	}
	s.settle()
}

// waiter is a call of Lock that goes on beside the later steps. It gets the lock by a hand-off, or
// after a release or an expiry.
type waiter struct {
	entry
	call
	got    *redlatch.Hold
	done   chan struct{} // closed when call and got are complete
	outage bool          // a server has gone down during the call
}

func (s *sequence) wait() {
	w := &waiter{entry: s.draw(nil), call: call{began: time.Now(), trust: s.leastTrust}, done: make(chan struct{})}
	l, options := s.locker(w.entry)
	if s.chance(2) {
		options = append(options, redlatch.WithWait(time.Hour))
	}
	s.note("Lock %v begins", w.entry)
	s.waiters = append(s.waiters, w)
	s.goroutine.Go(func() {
		defer close(w.done)
		w.got, w.err = l.Lock(s.Context(), options...)
		w.ended = time.Now()
	})
	s.sleep(lag)
}

func (s *sequence) collectWaiters() {
	s.waiters = slices.DeleteFunc(s.waiters, func(w *waiter) bool {
		select {
		case <-w.done:
			s.collect(w)
			return true
		default:
			return false
		}
	})
}

func (s *sequence) collect(w *waiter) {
	s.note("    Lock %v returns %v", w.entry, w.err)
	w.disturbed = s.hadFault || s.outages
	if !s.succeeded(w.call, "Lock", w.first()) {
		return
	}
	// The lease counts from the grant, however long the call has waited. But a multi-lock can take
	// a renewed member at any time.
	if !s.isMulti() || w.entry.lease > 0 {
		w.began = latest(w.began, w.ended.Add(-lag-s.tolerance()*3))
	}
	h := s.add(nil, w.call, w.entry, w.got)
	if w.terms == (terms{}) { // a hand-off without a request passes on two thirds of the lease
		h.owner.lease = either(h.owner.lease, promise{valid: w.began.Add(2 * watchdog / 3), least: w.began.Add(2 * watchdog / 3)})
		h.owner.checked = true
	}
	// A member that is down keeps its provisional lease, and a late attempt can set that of permits.
	if w.entry.lease > 0 && (s.outages || s.hadFault && s.hasPermits()) {
		h.owner.renewedUntil = never
	}
	s.spareIfShort(h)
	if w.outage {
		h.owner.spared = never
	}
}

// callUnder is call for a hold, and for a call that sets the given lease. If the owner's holds may
// have expired during the call, the call counts as disturbed, and owes those holds nothing.
func (s *sequence) callUnder(h *hold, lease time.Duration, what string, f func(context.Context) error) call {
	// Any call can end with a release, which starts a chosen lease anew.
	valid := time.Now().Add(s.leastTrust(min(lease, h.owner.shortestRestart())))
	for _, other := range h.owner.holds {
		valid = earliest(valid, other.ValidUntil())
	}
	c := s.call(h.Context(), what, f)
	if valid.Before(c.ended) {
		c.disturbed = true
		for _, other := range h.owner.holds {
			other.expired = other.Err() != nil
		}
	}
	return c
}

// reenter returns the inner hold, or nil.
func (s *sequence) reenter(outer *hold, e entry) (inner *hold) {
	o := outer.owner
	l, options := s.locker(e)
	isProvisional := false
	if !s.hasFaults && s.chance(2) { // a multi-lock that fails would leave its provisional lease
		options = append(options, redlatch.WithWait(tooShort))
		isProvisional = s.isMulti() && e.lease > 0
	}
	var got *redlatch.Hold
	c := s.callUnder(outer, e.first(), fmt.Sprintf("TryLock %v under hold %d", e, outer.number), func(ctx context.Context) (err error) {
		got, err = l.TryLock(ctx, options...)
		return err
	})
	if isProvisional { // that lease prolongs the holds around the call like any other
		o.maybe(func() { o.prolong(c.lease(provisionalLease)) })
	}
	switch { // a release may have undone a grant
	case c.disturbed && e.reads:
		o.readsUntil = latest(o.readsUntil, c.lease(e.first()).most)
		o.leaseSet(c, true)
	case c.disturbed:
		o.maybe(func() { o.enter(c, s.reentry, e.terms) })
		o.maybe(func() { o.release(c, s.reentry) })
		o.leaseSet(c, false)
	}
	if s.succeeded(c, "re-entry", e.first()) {
		if got.Owner().ThreadID() != outer.Owner().ThreadID() { // the outer hold has expired
			o = nil
		}
		inner = s.add(o, c, e, got)
		inner.outer = outer
		if e.reads && inner.owner.has(false) {
			s.reach("read under a write lock")
		}
	}
	s.settle()
	return inner
}

// nest enters and leaves a lock again and again, as a helper in a loop does. That helper may call
// another, which enters the lock in the same way.
func (s *sequence) nest(outer *hold, rounds int, pause time.Duration) {
	e, depth := s.draw(outer), 1
	if rounds == 1 && s.chance(2) {
		depth = 2
	}
	for range rounds {
		s.descend(outer, e, depth)
		if pause > 0 {
			s.sleep(pause)
		}
	}
}

func (s *sequence) descend(outer *hold, e entry, depth int) {
	if depth == 0 || outer.Err() != nil || (!e.reads && !outer.owner.has(false)) {
		return
	}
	if inner := s.reenter(outer, e); inner != nil {
		s.descend(inner, e, depth-1)
		if inner.Err() == nil { // the judge has unlocked a lost hold
			s.unlock(inner)
		}
	}
}

func (s *sequence) extend(h *hold) {
	lease := s.lease()
	c := s.callUnder(h, lease, fmt.Sprintf("Extend hold %d by %v", h.number, lease), func(ctx context.Context) error {
		return h.Extend(ctx, lease)
	})
	extended := s.succeeded(c, "Extend", lease)
	s.applyExtend(h, c, lease, extended)
	if extended && s.down >= 0 {
		s.reach("Extend in an outage")
	}
	s.settle()
}

// applyExtend leaves the old or the new lease if the call has failed.
func (s *sequence) applyExtend(h *hold, c call, lease time.Duration, extended bool) {
	o := h.owner
	switch {
	case h.reads && extended:
		h.own = c.lease(lease)
	case h.reads:
		h.own = either(h.own, c.lease(lease))
	case extended:
		o.extend(c, h, lease)
	default:
		o.maybe(func() { o.extend(c, h, lease) })
	}
	if h.reads {
		o.readsUntil = latest(o.readsUntil, h.own.most)
	} else if c.disturbed { // the clean-up after a cancelled request is a release
		o.maybe(func() { o.release(c, s.reentry) })
	}
	h.fixed = h.fixed || extended
	h.mayBeFixed = true
	o.extended = true
	o.leaseSet(c, h.reads)
}

func (s *sequence) unlock(h *hold) {
	o, lost := h.owner, h.Err() != nil
	c := s.callUnder(h, watchdog, fmt.Sprint("Unlock hold ", h.number), h.Unlock)
	s.succeeded(c, "Unlock", watchdog)
	wasLimited := h.mayBeAtLimit(c)
	s.remove(h)
	switch {
	case h.reads || !o.has(false):
	case c.disturbed || lost:
		o.maybe(func() { o.release(c, s.reentry) })
	default:
		o.release(c, s.reentry)
		s.reach("inner Unlock")
	}
	o.leaseSet(c, h.reads)
	if wasLimited { // the renewals of the other side resume
		o.due[!h.reads] = latest(o.due[!h.reads], c.ended.Add(watchdog/3))
	}
	if len(o.holds) == 0 && left(o.minHold.least) > 0 {
		s.reach("Unlock within a minimum hold")
	}
	s.settle()
}

func (s *sequence) remove(h *hold) {
	h.owner.holds = slices.DeleteFunc(h.owner.holds, func(other *hold) bool { return other == h })
	s.owners = slices.DeleteFunc(s.owners, func(o *owner) bool { return len(o.holds) == 0 })
}
