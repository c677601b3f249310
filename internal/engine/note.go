package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/lua"
)

// A note is a text that a caller attaches to a hold with WithNote. Redis stores it like the hold
// count: every request of the owner overwrites the note, in the same script, with the value that
// follows from the owner's live holds. An owner without notes uses the plain scripts.

// ErrNoNotes is returned when a caller passes WithNote to a grouped lock, which cannot store notes.
var ErrNoNotes = fmt.Errorf("%w: WithNote: grouped locks have no notes", errors.ErrUnsupported)

// noteLocked returns the newest note among the owner's holds in mode m, or "" if they have no note.
func (o *ownerState) noteLocked(m lease.Mode) string {
	for _, hold := range slices.Backward(o.holds) {
		if hold.note != nil && hold.mode() == m {
			return *hold.note
		}
	}
	return ""
}

// mayHaveNoteLocked reports whether Redis may store a note for this owner. Once the client has used
// notes, that includes every owner that the caller supplied: an earlier hold of that owner may have
// been lost and left its note behind.
func (o *ownerState) mayHaveNoteLocked() bool {
	return o.noted || (!o.fresh && o.lock.Engine.usesNotes)
}

// addNoteLocked records that the owner uses notes, so that its later requests keep the note in
// Redis up to date. Call it before sending a note, or before adding a hold that has a note.
func (o *ownerState) addNoteLocked() {
	o.noted = true
	o.lock.Engine.usesNotes = true
}

// setNoteLocked makes the request store the note of a new hold. An empty note changes nothing.
func (c *change) setNoteLocked(note string) {
	if note == "" {
		return
	}
	c.note = note
	c.noted = true
	c.ownerState.addNoteLocked()
}

// noted wraps call so that the same script also updates the owner's note. If the owner uses no
// notes, it returns call unchanged.
func noted[T any](c *change, call lua.Call[T]) lua.Call[T] {
	if !c.noted {
		return call
	}
	return lua.Noted(call, lua.Note{Holder: c.lock.Field(c.ownerState.owner()), Text: c.note})
}

// notedHandOff wraps a hand-off call so that the same script deletes the old owner's note and
// stores the new owner's note. If neither owner uses notes, it returns call unchanged.
func notedHandOff(from, to *change, call lua.Call[lua.Grant]) lua.Call[lua.Grant] {
	if !from.noted && !to.noted {
		return call
	}
	return lua.Noted(call, lua.Note{
		Holder: to.lock.Field(to.ownerState.owner()),
		Text:   to.note,
		Gone:   from.lock.Field(from.ownerState.owner()),
	})
}

// noteRenewals returns the calls that extend the TTL of the notes of the owners in batches. If
// apart is true, each call names only the notes' key, so that it works while the hash slot moves.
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
