package engine

import (
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
)

// AppendHolds is part of session.Part.
func (e *Engine) AppendHolds(list []session.Live) []session.Live {
	e.eachOwner(func(o *ownerState) {
		for _, hold := range o.holds {
			list = append(list, hold.Live(hold, hold.token, o.record.ValidUntil(hold.mode())))
		}
	})
	return list
}

// HeldLocked is session.Held.
func (l *Lock) HeldLocked(s *session.Session, id ownership.Owner) bool {
	if l.Engine == nil || l.Engine.session != s {
		return false
	}
	o := l.Engine.ownerStates.get(l, id.Thread)
	return o != nil && o.passes == id.Passes && len(o.holds) > 0
}
