package engine

import (
	"iter"

	"github.com/redlatch/redlatch/internal/session"
)

// holdingTable has all holdings of a client. Nearly every owner is made for one lock, so its thread
// id alone finds the holding. That takes less than half of the memory of a whole key.
type holdingTable struct {
	byThread map[int64]*holding
	overflow map[holdingKey]*holding // those whose thread was in byThread when they were added
}

func newHoldingTable() holdingTable {
	return holdingTable{make(map[int64]*holding), make(map[holdingKey]*holding)}
}

// get returns the holding of a thread for a lock, or nil.
func (t holdingTable) get(l *Lock, thread int64) *holding {
	key := holdingKey{l.Key, l.Kind.FormatID, thread}
	if h := t.byThread[thread]; h != nil && h.key() == key {
		return h
	}
	return t.overflow[key]
}

// add adds a holding that get has not found.
func (t holdingTable) add(h *holding) {
	if t.byThread[h.thread] == nil {
		t.byThread[h.thread] = h
	} else {
		t.overflow[h.key()] = h
	}
}

// remove removes a holding that is in the table.
func (t holdingTable) remove(h *holding) {
	if t.byThread[h.thread] == h {
		delete(t.byThread, h.thread)
	} else {
		delete(t.overflow, h.key())
	}
}

// all yields each holding. The table may change meanwhile, as a map may.
func (t holdingTable) all() iter.Seq[*holding] {
	return func(yield func(*holding) bool) {
		for _, h := range t.byThread {
			if !yield(h) {
				return
			}
		}
		for _, h := range t.overflow {
			if !yield(h) {
				return
			}
		}
	}
}

// eachHolding visits all holdings; see session.VisitHolds.
func (e *Engine) eachHolding(visitLocked func(*holding)) {
	session.VisitHolds(e.session, e.holdings.all(), visitLocked)
}
