package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/belief"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// Hold is one acquisition. It is safe for concurrent use.
type Hold struct {
	lifetime.End
	session.HoldReport // has this hold's own lease; the validity is in the holding's record

	holding *holding
	lock    *Lock
	token   int64
	note    *string       // nil: none; a pointer takes half of the memory
	section *wait.Section // nil for most holds

	renewUntil clock.Instant // when the watchdog stops renewing the hold; 0: never
	next       int64         // the next thread in the fair queue at the grant, or elsewhere; 0: nobody waited
	passes     uint32        // holding.passes when the hold began, see passLocked
	watched    bool          // the watchdog renews the hold

	unlock unlockProgress // guarded by engine.mu
}

// leaseOf is the lease that a call asks for.
func (e *Engine) leaseOf(terms *acquire.Terms) time.Duration {
	lease := e.cfg.LockWatchdogTimeout
	if terms.MaxHold > 0 {
		lease = min(lease, terms.MaxHold)
	}
	return cmp.Or(terms.Lease, lease)
}

// newHold makes the hold of a grant. It is not live yet.
func (h *holding) newHold(caller context.Context, l *Lock, terms *acquire.Terms, sent clock.Instant, answer lua.Grant) *Hold {
	hold := &Hold{
		holding: h, passes: h.passes, lock: l, token: answer.Token, next: l.Engine.threadOf(answer.Next),
		HoldReport: session.HoldReport{Caller: caller, Since: sent, LeaseSet: sent, Lease: l.Engine.leaseOf(terms)},
		watched:    terms.Lease == 0,
	}
	if terms.MaxHold > 0 {
		hold.renewUntil = sent.Add(terms.MaxHold)
	}
	if terms.Note != "" {
		hold.note = new(terms.Note)
	}
	return hold
}

// addHoldLocked makes a hold live, unless its validity is already over or the client is closed. The
// record must have the grant already.
func (e *Engine) addHoldLocked(hold *Hold, terms *acquire.Terms, now clock.Instant) error {
	h := hold.holding
	switch {
	case e.session.StateLocked() == session.Closed:
		return fault.ErrClosed
	case now >= h.record.Until(hold.mode()):
		return fault.ErrLate
	}
	h.holds = append(h.holds, hold)
	if terms.MinHold > 0 { // counted from the reply, so not from before the server's grant
		h.keepUntil = max(h.keepUntil, now.Add(terms.MinHold))
	}
	if hold.mode() == belief.Exclusive {
		h.lease = hold.Lease
	}
	if hold.note != nil {
		h.addNoteLocked()
	}
	e.held++
	hold.lock.order().heldLocked(h)
	e.planLocked(h, hold.LeaseSet, hold.Lease)
	if e.watchdog.MovedSinceLocked(hold.LeaseSet) { // the grant may come from the former master
		e.checkSoonLocked(h)
	}
	e.addHolderLocked(hold)
	return nil
}

func (h *Hold) mode() belief.Mode { return h.lock.Kind.Mode }

// Resource is part of session.Hold.
func (h *Hold) Resource() (r *session.Resource, kind string) {
	return &h.lock.Resource, h.lock.Kind.Name
}

// Context is the context of the work done under the lock. Calls with it can enter the lock again.
func (h *Hold) Context() context.Context {
	return h.Work(h, func() context.Context { return ownership.WithHold(h.Caller, h.lock, h.Owner()) })
}

// Lost is closed when the hold was lost before its release.
func (h *Hold) Lost() <-chan struct{} {
	h.lock.Engine.mu.Lock()
	defer h.lock.Engine.mu.Unlock()
	return h.LostLocked()
}

// Name is the name of the lock.
func (h *Hold) Name() string { return h.lock.Name }

// Owner is the owner of the hold.
func (h *Hold) Owner() ownership.Owner {
	return ownership.Owner{Client: h.lock.Engine.session.ID, Thread: h.holding.thread, Passes: h.passes}
}

// Token is the fencing token, or 0.
func (h *Hold) Token() int64 { return h.token }

// Err is nil while the hold is valid.
func (h *Hold) Err() error {
	e := h.lock.Engine
	e.mu.Lock()
	e.loseExpiredLocked(h.holding, e.now())
	err := h.Why
	e.mu.Unlock()
	return err
}

// ValidUntil is when the hold's validity ends without a renewal; zero after the hold has ended.
func (h *Hold) ValidUntil() time.Time {
	e := h.lock.Engine
	e.mu.Lock()
	defer e.mu.Unlock()
	e.loseExpiredLocked(h.holding, e.now())
	if h.Why != nil {
		return time.Time{}
	}
	return e.session.ClockTime(h.holding.record.Until(h.mode()))
}

// Extend gives the lock a new lease, counted from now.
func (h *Hold) Extend(ctx context.Context, lease time.Duration) error {
	if err := acquire.CheckLease(lease); err != nil {
		return err
	}
	return h.lock.Engine.session.Retry(ctx, fault.Retryable, func(limit context.Context) error {
		if err := h.extendOnce(limit, lease); err != nil {
			return err
		}
		return h.Err()
	})
}

// extendOnce sends one request that sets the lease, and applies the reply.
func (h *Hold) extendOnce(limit context.Context, lease time.Duration) error {
	e, owner := h.lock.Engine, h.holding
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := owner.acquireSlotRelocking(limit); err != nil {
		return err
	}
	defer owner.releaseSlotLocked()
	c, err := h.beginExtensionLocked(lease)
	if err != nil {
		return err
	}
	var answer lua.Grant
	e.mu.Without(func() {
		answer, err = e.session.Commit(limit, e.session.Timeouts.Grant, session.Update, noted(&c, h.lock.Kind.Reenter(c.target(), c.count, false)))
	})
	answer, err = h.lock.busyIfString(answer, err, true)
	c.concludeLocked(err, err == nil && answer.Acquired)
	switch {
	case err != nil:
	case answer.Acquired:
		h.LeaseSet, h.Lease = c.sent, lease
		if h.mode() == belief.Exclusive {
			owner.lease = lease
		}
		e.planLocked(owner, c.sent, lease)
	default:
		e.loseLocked(owner, errHolderGone)
	}
	return err
}

// beginExtensionLocked begins the request, unless the hold has ended.
func (h *Hold) beginExtensionLocked(lease time.Duration) (change, error) {
	e, owner, mode := h.lock.Engine, h.holding, h.mode()
	now := e.now()
	e.loseExpiredLocked(owner, now)
	if h.Why != nil {
		return change{}, h.Why
	}
	if mode == belief.Shared {
		lease = max(lease, owner.leaseLeftLocked(mode, now, h))
	}
	return e.beginChangeLocked(now, owner, h.lock, owner.countLocked(mode), lease), nil
}

// endLocked ends a live hold; false when it was lost.
func (h *Hold) endLocked() (wasLive bool) {
	if h.Why != nil {
		return false
	}
	h.Why = fault.ErrReleased
	h.lock.Engine.held--
	rest := slices.DeleteFunc(h.holding.holds, func(other *Hold) bool { return other == h })
	h.lock.Engine.setHoldsLocked(h.holding, rest)
	h.lock.Engine.removeHolderLocked(h)
	return true
}
