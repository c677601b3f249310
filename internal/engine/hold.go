package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lease"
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

	ownerState *ownerState
	lock       *Lock
	token      int64
	note       *string       // nil: none; a pointer takes half of the memory
	section    *wait.Section // nil for most holds

	renewUntil clock.Instant // when the watchdog stops renewing the hold; 0: never
	next       int64         // the next thread in the fair queue at the grant, or elsewhere; 0: nobody waited
	passes     uint32        // holding.passes when the hold began, see passLocked
	watched    bool          // the watchdog renews the hold

	unlock unlockProgress // guarded by engine.mu
}

// leaseOf is the lease that a call asks for.
func (e *Engine) leaseOf(params *acquire.Params) time.Duration {
	lease := e.cfg.LockWatchdogTimeout
	if params.MaxHold > 0 {
		lease = min(lease, params.MaxHold)
	}
	return cmp.Or(params.Lease, lease)
}

// newHold makes the hold of a grant. It is not live yet.
func (o *ownerState) newHold(caller context.Context, l *Lock, params *acquire.Params, sent clock.Instant, result lua.Grant) *Hold {
	hold := &Hold{
		ownerState: o, passes: o.passes, lock: l, token: result.Token, next: l.Engine.threadOf(result.Next),
		HoldReport: session.HoldReport{Caller: caller, Since: sent, LeaseSet: sent, Lease: l.Engine.leaseOf(params)},
		watched:    params.Lease == 0,
	}
	if params.MaxHold > 0 {
		hold.renewUntil = sent.Add(params.MaxHold)
	}
	if params.Note != "" {
		hold.note = new(params.Note)
	}
	return hold
}

// addHoldLocked makes a hold live, unless its validity is already over or the client is closed. The
// record must have the grant already.
func (e *Engine) addHoldLocked(hold *Hold, params *acquire.Params, now clock.Instant) error {
	o := hold.ownerState
	switch {
	case e.session.StateLocked() == session.Closed:
		return fault.ErrClosed
	case now >= o.record.ValidUntil(hold.mode()):
		return fault.ErrLate
	}
	o.holds = append(o.holds, hold)
	if params.MinHold > 0 { // counted from the reply, so not from before the server's grant
		o.keepUntil = max(o.keepUntil, now.Add(params.MinHold))
	}
	if hold.mode() == lease.Exclusive {
		o.lease = hold.Lease
	}
	if hold.note != nil {
		o.addNoteLocked()
	}
	e.held++
	hold.lock.order().heldLocked(o)
	e.planLocked(o, hold.LeaseSet, hold.Lease)
	if e.watchdog.MovedSinceLocked(hold.LeaseSet) { // the grant may come from the former master
		e.checkSoonLocked(o)
	}
	e.addHolderLocked(hold)
	return nil
}

func (h *Hold) mode() lease.Mode { return h.lock.Kind.Mode }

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
	return ownership.Owner{Client: h.lock.Engine.session.ID, Thread: h.ownerState.thread, Passes: h.passes}
}

// Token is the fencing token, or 0.
func (h *Hold) Token() int64 { return h.token }

// Err is nil while the hold is valid.
func (h *Hold) Err() error {
	e := h.lock.Engine
	e.mu.Lock()
	e.loseExpiredLocked(h.ownerState, e.now())
	err := h.Why
	e.mu.Unlock()
	return err
}

// ValidUntil is when the hold's validity ends without a renewal; zero after the hold has ended.
func (h *Hold) ValidUntil() time.Time {
	e := h.lock.Engine
	e.mu.Lock()
	defer e.mu.Unlock()
	e.loseExpiredLocked(h.ownerState, e.now())
	if h.Why != nil {
		return time.Time{}
	}
	return e.session.WallTime(h.ownerState.record.ValidUntil(h.mode()))
}

// Extend gives the lock a new lease, counted from now.
func (h *Hold) Extend(ctx context.Context, lease time.Duration) error {
	if err := acquire.CheckLease(lease); err != nil {
		return err
	}
	return h.lock.Engine.session.Retry(ctx, fault.Retryable, func(ctx context.Context) error {
		if err := h.extendOnce(ctx, lease); err != nil {
			return err
		}
		return h.Err()
	})
}

// extendOnce sends one request that sets the lease, and applies the reply.
func (h *Hold) extendOnce(ctx context.Context, ttl time.Duration) error {
	e, owner := h.lock.Engine, h.ownerState
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := owner.takeRequestLockRelocking(ctx); err != nil {
		return err
	}
	defer owner.releaseRequestLockLocked()
	c, err := h.beginExtensionLocked(ttl)
	if err != nil {
		return err
	}
	var result lua.Grant
	e.mu.Without(func() {
		result, err = e.session.Commit(ctx, e.session.Timeouts.Grant, session.Update, noted(&c, h.lock.Kind.Reenter(c.target(), c.count, false)))
	})
	result, err = h.lock.busyIfString(result, err, true)
	c.concludeLocked(err, err == nil && result.Acquired)
	switch {
	case err != nil:
	case result.Acquired:
		h.LeaseSet, h.Lease = c.sent, ttl
		if h.mode() == lease.Exclusive {
			owner.lease = ttl
		}
		e.planLocked(owner, c.sent, ttl)
	default:
		e.loseLocked(owner, errHolderGone)
	}
	return err
}

// beginExtensionLocked begins the request, unless the hold has ended.
func (h *Hold) beginExtensionLocked(ttl time.Duration) (change, error) {
	e, owner, mode := h.lock.Engine, h.ownerState, h.mode()
	now := e.now()
	e.loseExpiredLocked(owner, now)
	if h.Why != nil {
		return change{}, h.Why
	}
	if mode == lease.Shared {
		ttl = max(ttl, owner.leaseLeftLocked(mode, now, h))
	}
	return e.beginChangeLocked(now, owner, h.lock, owner.countLocked(mode), ttl), nil
}

// endLocked ends a live hold; false when it was lost.
func (h *Hold) endLocked() (wasLive bool) {
	if h.Why != nil {
		return false
	}
	h.Why = fault.ErrReleased
	h.lock.Engine.held--
	rest := slices.DeleteFunc(h.ownerState.holds, func(other *Hold) bool { return other == h })
	h.lock.Engine.setHoldsLocked(h.ownerState, rest)
	h.lock.Engine.removeHolderLocked(h)
	return true
}

// DropMinHold lets the release of this hold free the lock at once, whatever Terms.MinHold was. It
// is for work that has not begun. It does nothing while the owner has further holds of the lock,
// because the minimum can be theirs.
func (h *Hold) DropMinHold() {
	mu := h.lock.Engine.mu
	mu.Lock()
	defer mu.Unlock()
	if h.Why == nil && len(h.ownerState.holds) == 1 {
		h.ownerState.keepUntil = 0
	}
}
