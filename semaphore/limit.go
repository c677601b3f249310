package semaphore

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// Limit implements lifetime.Limited. Extend puts the cancellation off until the end of its lease,
// but adds no renewals.
func (h *hold) Limit() (length, left time.Duration) {
	if h.renewFor == 0 || h.renewFor == clock.Forever {
		return 0, 0
	}
	s := h.session()
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return h.renewFor, max(h.Since.Add(h.renewFor), h.extendedUntil).Sub(s.Now())
}
