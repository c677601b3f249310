package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/belief"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// Hold is one acquisition. It is safe for concurrent use.
type Hold struct {
	lifetime.End

	holding *holding
	lock    *Lock
	token   int64
	note    *string // nil: none; a pointer takes half of the memory
	since   time.Duration
	caller  context.Context // parent of the work's context

	passes     uint32        // of the holding when it got the hold, see passLocked
	watched    bool          // the watchdog renews it
	renewUntil time.Duration // when the watchdog stops renewing it; 0: never
	next       int64         // the thread that was next when it got a fair lock, or elsewhere; 0: nobody waited

	// Guarded by engine.mu.

	leaseSet time.Duration // when its lease was set last
	leaseEnd time.Duration // when its own lease ends, for the lease of shared holds; the record says what to trust
	unlock   unlockProgress
	reported bool // it is older than the config's LongHold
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
func (h *holding) newHold(caller context.Context, l *Lock, terms *acquire.Terms, sent time.Duration, answer lua.Grant) *Hold {
	hold := &Hold{
		holding: h, passes: h.passes, lock: l, token: answer.Token, since: sent, next: l.Engine.threadOf(answer.Next),
		caller: caller, leaseSet: sent, leaseEnd: sent + l.Engine.leaseOf(terms), watched: terms.Lease == 0,
	}
	if terms.MaxHold > 0 {
		hold.renewUntil = sent + terms.MaxHold
	}
	if terms.Note != "" {
		hold.note = new(terms.Note)
	}
	return hold
}

// addHoldLocked makes a hold live, if it can be trusted now. The record must have its grant
// already.
func (e *Engine) addHoldLocked(hold *Hold, terms *acquire.Terms, now time.Duration) error {
	h := hold.holding
	switch {
	case e.session.StateLocked() == session.Closed:
		return fault.ErrClosed
	case now >= h.record.Until(hold.mode()):
		return fault.ErrLate
	}
	h.holds = append(h.holds, hold)
	if terms.MinHold > 0 { // counted from the answer, so not from before the server's grant
		h.keepUntil = max(h.keepUntil, now+terms.MinHold)
	}
	if hold.mode() == belief.Exclusive {
		h.lease = hold.leaseEnd - hold.leaseSet
	}
	if hold.note != nil {
		h.addNoteLocked()
	}
	e.held++
	hold.lock.order().heldLocked(h)
	e.planLocked(h, hold.leaseSet, hold.leaseEnd-hold.leaseSet)
	if hold.leaseSet < e.moved { // the answer can be that of the former master
		e.checkSoonLocked(h)
	}
	e.addHolderLocked(hold)
	return nil
}

func (h *Hold) mode() belief.Mode { return h.lock.Kind.Mode }

func (h *Hold) event(k event.Kind, took time.Duration, err error) event.Event {
	return event.Event{Kind: k, Context: h.caller, Lock: h.lock.Name, LockKind: h.lock.Kind.Name, Owner: h.Owner(), Took: took, Err: err}
}

// Context is the context of the work done under the lock. Calls with it can enter the lock again.
func (h *Hold) Context() context.Context {
	return h.Work(h, func() context.Context { return ownership.WithHold(h.caller, h.lock, h.Owner()) })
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

// Err is nil while the hold can be trusted.
func (h *Hold) Err() error {
	e := h.lock.Engine
	e.mu.Lock()
	e.loseExpiredLocked(h.holding, e.now())
	err := h.Why
	e.mu.Unlock()
	return err
}

// ValidUntil is when the trust ends unless it is renewed; zero when it has ended.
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
		answer, err = e.session.Commit(limit, e.session.Timeouts.Grant, noted(&c, h.lock.Kind.Reenter(c.target(), c.count, false)))
	})
	answer, err = h.lock.busyIfString(answer, err, true)
	c.concludeLocked(err, err == nil && answer.Acquired)
	switch {
	case err != nil:
	case answer.Acquired:
		h.leaseSet, h.leaseEnd = c.sent, c.sent+lease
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
