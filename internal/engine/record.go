package engine

import (
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/upkeep"
)

var _ upkeep.HasLasting = (*Engine)(nil)

// VisitLasting implements upkeep.HasLasting.
func (e *Engine) VisitLasting(began clock.Instant, visitLocked func(h upkeep.Lasting, since, leaseEnd clock.Instant)) {
	e.eachOwner(func(o *ownerState) {
		for _, hold := range o.holds {
			if hold.Since <= began {
				// The validity ends later than the hold's own lease after a re-entry with a longer one.
				visitLocked(hold, hold.Since, max(hold.LeaseEnd(), o.record.ValidUntil(hold.mode())))
			}
		}
	})
}

// Holder implements upkeep.Lasting: it returns the owner as Redis knows it.
func (h *Hold) Holder() string { return h.ownerState.owner().String() }

// LeftLocked implements upkeep.Lasting.
func (h *Hold) LeftLocked() bool { return h.ownerState.mayStillWorkLocked(h.mode()) }
