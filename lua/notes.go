package lua

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/rueidis"
)

var (
	notesRenew = named("notes_renew")
	// notedAs maps a script to its variant that also updates the holder's note.
	notedAs = func() map[*Script]*Script {
		all := make(map[*Script]*Script)
		for _, s := range catalog {
			if wrapped, isNoted := strings.CutSuffix(s.Name, "_noted"); isNoted {
				all[named(wrapped)] = &s.Script
			}
		}
		return all
	}()
)

// NotesKey is the hash with the notes of the holders of a lock or a semaphore.
func NotesKey(key string) string { return note(key, "notes"+tagMark(key)) }

// Note is the text that a holder has after a call. A holder is a field of a lock, or the first id
// of the permits of one hold.
type Note struct {
	Holder string
	Text   string // empty: it has none
	Gone   string // the holder from which the call takes the lock; its note ends
	// Ticket is the holder whose note this one gets if it has no Text. Grant.Note tells which it has
	// then. The ticket keeps its note, unseen, in case it gets the lock back.
	Ticket string
}

// Noted makes a call keep a note, in the same step. The note is there if the holder holds after the
// call, and otherwise it is gone. A call that changes no holder is returned as it is, and so is one
// of a grouped lock.
func Noted[T any](call Call[T], n Note) Call[T] {
	script, decode := notedAs[call.Script], call.decode
	if script == nil {
		return call
	}
	keys := append(slices.Clip(call.Keys), NotesKey(call.Keys[0]))
	args := append([]string{n.Holder, n.Text, n.Gone, n.Ticket}, call.Args...)
	if n.Ticket == "" {
		return Call[T]{script, keys, args, decode}
	}
	return Call[T]{script, keys, args, func(m rueidis.RedisMessage) (value T, err error) {
		pair, err := m.ToArray()
		if err != nil || len(pair) != 2 {
			return value, fmt.Errorf("%s: the server replied %s instead of a reply and a note", script.Name, m.String())
		}
		value, err = decode(pair[0])
		if grant, is := any(&value).(*Grant); is && err == nil {
			grant.Note = new(string)
			*grant.Note, err = pair[1].ToString()
		}
		return value, err
	}}
}

// RenewNotes gives the notes of a lock or a semaphore a lease at least. With apart, the call has no
// other key, so that it can follow them while their slot moves.
func RenewNotes(key string, lease time.Duration, apart bool) Call[[]bool] {
	notes := NotesKey(key)
	if apart {
		key = notes
	}
	return Call[[]bool]{notesRenew, []string{key, notes}, []string{millis(lease)}, readRenewed(1)}
}

// InspectNotes makes a call of [Inspect] read State.Notes, too. Any other is returned as it is.
func InspectNotes(call Call[State]) Call[State] {
	if call.Script == inspect {
		call.Keys = []string{call.Keys[0], call.Keys[1], NotesKey(call.Keys[0])}
	}
	return call
}

// InspectFields narrows a call of Inspect to the TTL and some fields of the hash, so that its cost
// does not grow with the lock's readers or waiters. It returns any other call unchanged.
func InspectFields(call Call[State], fields ...string) Call[State] {
	if call.Script == inspect {
		call.Keys, call.Args = []string{call.Keys[0], call.Keys[0], call.Keys[0]}, fields
	}
	return call
}
