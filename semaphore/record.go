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

// VisitLasting implements upkeep.HasLasting: it calls visitLocked for each live hold of permits
// that began at or before the instant began.
func (w *watchdog) VisitLasting(began clock.Instant, visitLocked func(h upkeep.Lasting, since, leaseEnd clock.Instant)) {
	upkeep.VisitHolds(w.session, maps.Keys(w.holds), func(h *hold) {
		if h.Since <= began {
			visitLocked(h, h.Since, max(h.LeaseEnd(), h.validUntil))
		}
	})
}

// Holder implements upkeep.Lasting: it returns the id of the hold's first permit.
func (h *hold) Holder() string { return luacall.PermitDigits(firstID(h.ids)) }

// LeftLocked implements upkeep.Lasting: it reports whether Close has left the permits to expire.
func (h *hold) LeftLocked() bool { return errors.Is(h.Why, fault.ErrClosed) && !h.releasedAfterClose }
