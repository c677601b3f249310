package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/lua"
)

// A note is kept in Redis as a hold count is: each request of its owner sets it, in the same
// script, to what the holds of this client say. An owner without notes has the plain scripts.

// ErrNoNotes is a note for a lock that has no place for it.
var ErrNoNotes = fmt.Errorf("%w: WithNote: grouped locks have no notes", errors.ErrUnsupported)

// noteLocked is that of the owner's newest hold of a mode that has one.
func (o *ownerState) noteLocked(m lease.Mode) string {
	for _, hold := range slices.Backward(o.holds) {
		if hold.note != nil && hold.mode() == m {
			return *hold.note
		}
	}
	return ""
}

// mayHaveNoteLocked says whether Redis may have a note of the owner. One that its caller names can
// still have that of an earlier hold, which was lost.
func (o *ownerState) mayHaveNoteLocked() bool { return o.noted || !o.fresh && o.lock.Engine.usesNotes }

// addNoteLocked is called before a note of the owner is sent or believed.
func (o *ownerState) addNoteLocked() { o.noted, o.lock.Engine.usesNotes = true, true }

// setNoteLocked makes the request set the note of a new hold, if that has one.
func (c *change) setNoteLocked(note string) {
	if note != "" {
		c.note, c.noted = note, true
		c.ownerState.addNoteLocked()
	}
}

// noted makes a request keep the note of its owner.
func noted[T any](c *change, call lua.Call[T]) lua.Call[T] {
	if !c.noted {
		return call
	}
	return lua.Noted(call, lua.Note{Holder: c.lock.Field(c.ownerState.owner()), Text: c.note})
}

// notedHandOff makes a request keep the notes of two owners.
func notedHandOff(from, to *change, call lua.Call[lua.Grant]) lua.Call[lua.Grant] {
	if !from.noted && !to.noted {
		return call
	}
	return lua.Noted(call, lua.Note{Holder: to.lock.Field(to.ownerState.owner()), Text: to.note, Gone: from.lock.Field(from.ownerState.owner())})
}

// noteRenewals renew the notes of those who have one. On apart see lua.RenewNotes.
func (e *Engine) noteRenewals(batches [][]renewing, apart bool) (calls []lua.Call[[]bool]) {
	for _, batch := range batches {
		for _, r := range batch {
			if r.noted {
				calls = append(calls, lua.RenewNotes(r.ownerState.lock.Key, e.cfg.LockWatchdogTimeout, apart))
			}
		}
	}
	return calls
}
