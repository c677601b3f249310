package semaphore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/schedule"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// forEver is a time that never comes.
const forEver = time.Duration(math.MaxInt64)

// hold is the inside of a redlatch.Hold of permits. Its ids are never used again after their
// release. So that can be repeated, and a late request can't touch another hold.
type hold struct {
	lifetime.End

	semaphore  *Expirable
	caller     context.Context // parent of the work's context
	owner      ownership.Owner
	ids        string
	renewFor   time.Duration // for how long the watchdog renews it; 0: it has a lease of its own
	unanswered bool          // a request that takes the ids can still run

	// Guarded by the session's mutex, once the hold is live. Times are those of the session.

	turn       turn
	shownIDs   string // what IDs returns, once it was asked; after a hand-off, ids that nobody has
	since      time.Duration
	lease      time.Duration // the last one that was set,
	leaseSet   time.Duration // and when that was asked for
	trustEnd   time.Duration
	askedUntil time.Duration // the latest end that an extension has asked for, granted or not
	renewal    renewal
	place      schedule.Place[*hold]
	changing   chan struct{}            // closed when a request that sets the lease can't run any more; nil: there is none
	changeTo   time.Duration            // the lease of that request
	noted      bool                     // Redis may have a note of it
	unlocked   bool                     // Unlock was called, or the hold was detached
	retry      *counter.BackgroundRetry // that of an Unlock without an answer, until a further one has seen its end
}

var (
	_ ref.Holder   = (*hold)(nil)
	_ ref.Detacher = (*hold)(nil)
	_ session.Held = (*hold)(nil)
)

var errGone = fmt.Errorf("%w: the semaphore does not have the permit any more (expired, deleted, or released by its id)", fault.ErrLost)

func (h *hold) session() *session.Session { return h.semaphore.counter().Session }
func (h *hold) key() string               { return h.semaphore.counter().Keys.Counter }
func (h *hold) permits() int              { return len(h.ids) / lua.PermitIDLength }

func (h *hold) Name() string                  { return h.semaphore.Name() }
func (h *hold) Owner() ownership.Owner        { return h.owner }
func (*hold) Token() int64                    { return 0 }
func (h *hold) Place() *schedule.Place[*hold] { return &h.place }

// CountWork is part of ref.WorkCounter.
func (h *hold) CountWork(delta int) { h.session().CountWork(delta) }

// A hold is an ownership.Lock, so that a drain knows its work. It names no owner for any lock.

func (*hold) Overlaps(ownership.Lock) bool { return false }
func (h *hold) Identity() any              { return h }

func (h *hold) HeldLocked(s *session.Session, _ ownership.Owner) bool {
	return h.session() == s && h.Why == nil
}

func (h *hold) event(k event.Kind, took time.Duration, err error) event.Event {
	return event.Event{Kind: k, Context: h.caller, Lock: h.Name(), LockKind: h.semaphore.counter().Kind, Owner: h.owner, Took: took, Err: err}
}

func (h *hold) Context() context.Context {
	return h.Work(h, func() context.Context { return ownership.WithHold(h.caller, h, h.owner) })
}

func (h *hold) Lost() <-chan struct{} {
	h.session().Mu.Lock()
	defer h.session().Mu.Unlock()
	return h.LostLocked()
}

func (h *hold) Err() error {
	h.session().Mu.Lock()
	defer h.session().Mu.Unlock()
	return h.errLocked(h.session().Now())
}

// errLocked looks at the clock, so that it is right also after the process was stopped.
func (h *hold) errLocked(now time.Duration) error {
	if h.Why == nil && now >= h.trustEnd {
		h.endLocked(lifetime.Expired(h.renewal.lastErr))
	}
	return h.Why
}

func (h *hold) ValidUntil() time.Time {
	s := h.session()
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if h.errLocked(s.Now()) != nil {
		return time.Time{}
	}
	return s.ClockTime(h.trustEnd)
}

// endLocked is the only place where a hold ends.
func (h *hold) endLocked(why error) {
	if h.Why != nil {
		return
	}
	s := h.session()
	if errors.Is(why, errGone) {
		why = s.ExplainGone(why)
	}
	h.Why = why
	h.semaphore.holds.removeLocked(h)
	s.Mu.AfterUnlock(h.Notify)
	if h.Loss() != nil {
		s.Outages.Ended(h.key(), why)
		loss := h.event(event.Lost, s.Now()-h.since, why)
		loss.Lease, loss.Renewed = h.lease, s.ClockTime(h.leaseSet)
		s.Mu.AfterUnlock(func() { s.Events.Report(loss) })
	}
}
