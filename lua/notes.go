package lua

import (
	"crypto/sha1" //nolint:gosec // EVALSHA names a script by its SHA-1
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/rueidis"
)

// changesHolder is true of the scripts that begin or end a hold, or set its lease. The catalog has
// each of them once more, with the suffix "_noted": that one also keeps the note of the holder.
func changesHolder(name string) bool {
	name = strings.TrimSuffix(name, "_in_line")
	if kind, verb, _ := strings.Cut(name, "_"); slices.Contains([]string{"fair", "fenced", "read", "write"}, kind) {
		name = verb
	}
	return slices.Contains([]string{
		"acquire", "reenter", "set", "release", "release_wake", "hand_off", "keep", "transfer", "take_or_leave",
		"permits_acquire", "permits_release", "permits_move",
	}, name)
}

const notedSuffix = "_noted"

var (
	notesRenew = named("notes_renew")
	notedAs    = func() map[*Script]*Script {
		all := make(map[*Script]*Script)
		for _, s := range catalog {
			if changesHolder(s.Name) {
				all[s] = named(s.Name + notedSuffix)
			}
		}
		return all
	}()
)

// withNotedScripts adds the scripts that keep notes.
func withNotedScripts(scripts []*Script) []*Script {
	for _, s := range scripts {
		if changesHolder(s.Name) {
			scripts = append(scripts, notedScript(s))
		}
	}
	slices.SortFunc(scripts, func(a, b *Script) int { return strings.Compare(a.Name+".", b.Name+".") }) // as their files
	return scripts
}

// notedScript makes a script a function, which has its keys and arguments as ever. So the note is
// written in the same step as the hold, and a script without a note has nothing of this.
func notedScript(s *Script) *Script {
	file := "notes/lock.lua"
	if strings.HasPrefix(s.Name, "permits_") {
		file = "notes/permits.lua"
	}
	noted := &Script{
		Name:    s.Name + notedSuffix,
		Purpose: "Runs " + s.Name + ", and keeps the note of the holder.",
		Keys:    append(slices.Clone(s.Keys), Param{Name: "notes", Meaning: "hash of the notes of the holders"}),
		Args: append([]Param{
			{Name: "holder", Meaning: "whose note it is: a field, or the first id of some permits"},
			{Name: "text", Meaning: "the note; empty for none"},
			{Name: "gone", Meaning: "the holder before, whose note ends; can be empty"},
			{Name: "ticket", Meaning: "whose note the holder gets if there is no text; can be empty. The script gets the other arguments"},
		}, s.Args...),
		Replies: append(slices.Clone(s.Replies), Param{Name: "list", Meaning: "with a ticket: such a reply, and the note"}),
	}
	var numbers []string // some services take only literal ones
	for i, key := range noted.Keys {
		numbers = append(numbers, "KEYS["+key.Name+"]", fmt.Sprintf("KEYS[%d]", i+1))
	}
	noted.Source = `local holder, text, gone, ticket = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
for _ = 1, 4 do
    table.remove(ARGV, 1)
end
local function change()
` + indented(s.Source, "    ") + `end
local reply = change()
if type(reply) == 'table' and reply.err then
    return reply
end
` + strings.NewReplacer(numbers...).Replace(toSend(read(file))) + `keepNotes()
return ticket ~= '' and {reply or false, text} or reply
`
	sum := sha1.Sum([]byte(noted.Source)) //nolint:gosec // see the import
	noted.SHA1 = hex.EncodeToString(sum[:])
	return noted
}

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
