package engine

import (
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
)

// AppendHolds is part of session.Part.
func (e *Engine) AppendHolds(list []session.Live) []session.Live {
	e.eachHolding(func(h *holding) {
		for _, hold := range h.holds {
			list = append(list, hold.Live(hold, hold.token, h.record.Until(hold.mode())))
		}
	})
	return list
}

// HeldLocked is session.Held.
func (l *Lock) HeldLocked(s *session.Session, o ownership.Owner) bool {
	if l.Engine == nil || l.Engine.session != s {
		return false
	}
	h := l.Engine.holdings.get(l, o.Thread)
	return h != nil && h.passes == o.Passes && len(h.holds) > 0
}
