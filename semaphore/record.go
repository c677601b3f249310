package semaphore

import (
	"errors"
	"maps"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/upkeep"
)

var _ upkeep.HasLasting = (*watchdog)(nil)

// VisitLasting is upkeep.HasLasting.
func (w *watchdog) VisitLasting(began clock.Instant, visitLocked func(h upkeep.Lasting, since, leaseEnd clock.Instant)) {
	upkeep.VisitHolds(w.session, maps.Keys(w.holds), func(h *hold) {
		if h.Since <= began {
			visitLocked(h, h.Since, max(h.LeaseEnd(), h.validUntil))
		}
	})
}

// Holder is part of upkeep.Lasting.
func (h *hold) Holder() string { return luacall.PermitDigits(firstID(h.ids)) }

// LeftLocked is part of upkeep.Lasting.
func (h *hold) LeftLocked() bool { return errors.Is(h.Why, fault.ErrClosed) && !h.stopped }
