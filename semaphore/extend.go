package semaphore

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/lua"
)

func (h *hold) Extend(ctx context.Context, lease time.Duration) error {
	return h.extend(ctx, lease, false)
}

// extend sets the lease, which can make it shorter. Until the request is answered or blocked, the
// hold is trusted only for the shorter of the two leases, also after a renewal: the request could
// still run after that. With detach the hold ends before another request can begin.
func (h *hold) extend(ctx context.Context, lease time.Duration, detach bool) error {
	if err := h.semaphore.checkLease(lease); err != nil {
		return err
	}
	sent, err := h.beginChange(ctx, lease)
	if err != nil {
		return err
	}
	change := counter.Change{Call: h.semaphore.setLease(lua.Move{From: h.ids, To: h.ids, Lease: lease}, h.noted), Settled: h.endChange}
	answer, err := h.semaphore.counter().Apply(ctx, change, func() error {
		h.session().Mu.Lock()
		defer h.session().Mu.Unlock()
		switch err := h.errLocked(h.session().Now()); {
		case err != nil:
			return err
		case detach:
			h.endLocked(fault.ErrReleased)
			h.unlocked = true
		default:
			h.semaphore.holds.leaseSetLocked(h, sent, lease, max(h.validUntil, sent.Add(h.semaphore.trust(lease))))
		}
		return nil
	})
	if err != nil || answer.Acquired {
		return err
	}
	h.session().Mu.Lock()
	defer h.session().Mu.Unlock()
	h.endLocked(errGone)
	return h.Why
}

var errChanging = errors.New("an earlier request for the same hold is still waiting for the server's answer")

// beginChange waits until no other request can set the lease, and returns the time after that.
func (h *hold) beginChange(ctx context.Context, lease time.Duration) (now clock.Instant, err error) {
	s := h.session()
	if ctx.Err() != nil {
		return 0, cmp.Or(h.Err(), h.session().ContextErr(ctx))
	}
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for h.changing != nil && h.Why == nil && err == nil {
		earlier := h.changing
		s.Mu.Without(func() {
			select {
			case <-earlier:
			case <-ctx.Done():
				err = h.session().ContextErr(ctx)
			case <-time.After(s.Timeouts.Grant):
				err = fault.Describe(fault.OfRequest(errChanging))
			}
		})
	}
	now = s.Now()
	if err = cmp.Or(h.errLocked(now), err); err != nil {
		return 0, err
	}
	h.changing, h.askedUntil = make(chan struct{}), max(h.askedUntil, now.Add(lease))
	h.changeTo, h.renewal.most = lease, min(h.renewal.most, lease)
	if end := now.Add(h.semaphore.trust(lease)); end < h.validUntil {
		h.validUntil = end
		h.semaphore.holds.renewByLocked(h, now.Add(lifetime.RenewAfter(&s.Config, lease, end.Sub(now))))
	}
	return now, nil
}

func (h *hold) endChange() {
	h.session().Mu.Lock()
	defer h.session().Mu.Unlock()
	close(h.changing)
	h.changing = nil
}
