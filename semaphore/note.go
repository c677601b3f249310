package semaphore

import (
	"slices"

	"github.com/redlatch/redlatch/lua"
)

// firstID names the holder of some permits in their note.
func firstID(ids string) string { return ids[:lua.PermitIDLength] }

// withNote makes an acquisition store a note, if there is one.
func withNote(call lua.Call[lua.Grant], ids, text string) lua.Call[lua.Grant] {
	if text == "" {
		return call
	}
	return lua.Noted(call, lua.Note{Holder: firstID(ids), Text: text})
}

// followedByNote makes the note of some permits end if a call frees them.
func followedByNote(call lua.Call[lua.Grant], ids string, noted bool) lua.Call[lua.Grant] {
	if !noted {
		return call
	}
	return lua.Noted(call, lua.Note{Holder: firstID(ids)})
}

// setLease is move for permits that keep their ids.
func (s *Expirable) setLease(m lua.Move, noted bool) func(lua.Receipt) lua.Call[lua.Grant] {
	if !noted {
		return s.move(m)
	}
	note := lua.Note{Holder: firstID(m.To), Ticket: firstID(m.To)} // they take over their own note
	return func(r lua.Receipt) lua.Call[lua.Grant] { return lua.Noted(s.move(m)(r), note) }
}

// noteRenewals renew the notes of the batches that have any. On apart see lua.RenewNotes.
func (w *watchdog) noteRenewals(batches []*batch, apart bool) (calls []lua.Call[[]bool]) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	for _, b := range batches {
		if slices.ContainsFunc(b.holds, func(h *hold) bool { return h.noted }) {
			calls = append(calls, lua.RenewNotes(b.keys.Counter, b.lease, apart))
		}
	}
	return calls
}
