package engine

import (
	"iter"

	"github.com/redlatch/redlatch/internal/session"
)

// holdingTable has all holdings of a client. Nearly every owner is made for one lock, so its thread
// id alone finds the holding. That takes less than half of the memory of a whole key.
type ownerTable struct {
	byThread map[int64]*ownerState
	overflow map[ownerKey]*ownerState // those whose thread was in byThread when they were added
}

func newOwnerTable() ownerTable {
	return ownerTable{make(map[int64]*ownerState), make(map[ownerKey]*ownerState)}
}

// get returns the holding of a thread for a lock, or nil.
func (t ownerTable) get(l *Lock, thread int64) *ownerState {
	key := ownerKey{l.Key, l.Kind.FormatID, thread}
	if o := t.byThread[thread]; o != nil && o.key() == key {
		return o
	}
	return t.overflow[key]
}

// add adds a holding that get has not found.
func (t ownerTable) add(o *ownerState) {
	if t.byThread[o.thread] == nil {
		t.byThread[o.thread] = o
	} else {
		t.overflow[o.key()] = o
	}
}

// remove removes a holding that is in the table.
func (t ownerTable) remove(o *ownerState) {
	if t.byThread[o.thread] == o {
		delete(t.byThread, o.thread)
	} else {
		delete(t.overflow, o.key())
	}
}

// all yields each holding. The table may change meanwhile, as a map may.
func (t ownerTable) all() iter.Seq[*ownerState] {
	return func(yield func(*ownerState) bool) {
		for _, o := range t.byThread {
			if !yield(o) {
				return
			}
		}
		for _, o := range t.overflow {
			if !yield(o) {
				return
			}
		}
	}
}

// eachHolding visits all holdings; see session.VisitHolds.
func (e *Engine) eachOwner(visitLocked func(*ownerState)) {
	session.VisitHolds(e.session, e.ownerStates.all(), visitLocked)
}
