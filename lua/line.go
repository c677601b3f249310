package lua

import (
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
)

var (
	lineLeave = named("line_leave")
	lineRead  = named("line_read")
	inLine    = callsInLine(map[string]func(rueidis.RedisMessage) (Grant, error){
		"acquire": readGrant, "fenced_acquire": readFencedGrant, "grouped_acquire": readGrant,
		"read_acquire": readGrant, "write_acquire": readWriteGrant,
		"semaphore_acquire": readCount, "permits_acquire": readCount,
	})
)

// callsInLine maps each named script to a call of its variant for the wait list. The decoders are
// made once, so that an attempt allocates no closure.
func callsInLine(decoders map[string]func(rueidis.RedisMessage) (Grant, error)) map[*Script]Call[Grant] {
	calls := make(map[*Script]Call[Grant])
	for name, decode := range decoders {
		calls[named(name)] = Call[Grant]{Script: named(name + "_in_line"), decode: func(m rueidis.RedisMessage) (Grant, error) {
			return readInLine(m, decode)
		}}
	}
	return calls
}

// LineKey is the key of the line of a lock or a semaphore, and also the name of its channel.
// variant is empty, except for the groups of a grouped lock, which have a line each.
func LineKey(key, variant string) string {
	return string(appendLineKey(make([]byte, 0, 128), key, variant))
}

func appendLineKey(b []byte, key, variant string) []byte {
	b = append(config.AppendPrefixed(b, config.UnlockLatchPrefix, key), ":line"...)
	return append(append(b, variant...), tagMark(key)...)
}

// tagMark keeps apart the keys beside the different locks a and {a}, which have the same prefix.
func tagMark(key string) string {
	if strings.Contains(key, "{") {
		return ":tagged"
	}
	return ""
}

// LineWant is what a waiter asks for: a number of permits, WantAll or WantToRead.
type LineWant int64

// A lock counts as WantAll units, so that the line can treat it as it does a semaphore.
const (
	WantAll    LineWant = 1 << 50
	WantToRead LineWant = 1 << 32
)

// LineTerms say who makes an attempt. Times are rounded up to milliseconds.
type LineTerms struct {
	Key     string // of the lock or the counter
	Variant string // see LineKey
	Channel string // where releases are published
	Publish string // as in Remaining; if it is empty, nobody is called or counted
	Client  string // its id; without spaces, as Kind is
	Kind    string // a client has one entry for each kind, and each number of permits
	Want    LineWant
	Number  int64         // of the place that it has had since its last grant; 0: none
	Age     time.Duration // for how long the call has waited
	Trip    time.Duration // how long it needs to answer a call
	Turn    time.Duration // how long its last turn was; the others get as long each
	Life    time.Duration // it asks again within that time
	Ago     time.Duration // with Released: since when

	Guest     bool // not queued: the waiter leaves others their places, but takes none
	Last      bool // the waiter has no time for another attempt, so it passes those outside the line
	Released  bool // the waiter has heard a release since its last attempt
	AfterTurn bool // the waiter's own turn has just ended
	Counts    bool // somebody has heard the release that ended that turn
	Blind     bool // a pause is due, for waiters that can't be counted
	Bare      bool // the semaphore has no total, so there may never be enough permits for the others
	Looks     bool // the waiter reads, and beside other readers checks for a writer outside the line
}

// ID names the entry of a waiter in the messages of the line.
func (t *LineTerms) ID() string { return string(t.appendID(nil)) }

func (t *LineTerms) appendID(b []byte) []byte {
	b = append(append(append(b, t.Client...), ':'), t.Kind...)
	if t.Want < WantToRead {
		b = strconv.AppendInt(append(b, ':'), int64(t.Want), 10)
	}
	return b
}

// appendText appends the script's argument. Its first digit says whether a free lock without a line
// needs a closer look.
func (t *LineTerms) appendText(b []byte) []byte {
	b = append(b, flag(t.Counts || t.Blind)...)
	for i, set := range [...]bool{t.Guest, t.Last, t.Released, t.AfterTurn, t.Counts, t.Blind, t.Bare, t.Looks} {
		if set {
			b = append(b, "glrtcbsw"[i])
		}
	}
	b = append(t.appendID(append(b, ' ')), ' ')
	switch t.Want {
	case WantAll:
		b = append(b, 'w')
	case WantToRead:
		b = append(b, 'r')
	default:
		b = strconv.AppendInt(b, int64(t.Want), 10)
	}
	b = strconv.AppendInt(append(b, ' '), max(t.Number, 0), 10)
	for _, d := range [...]time.Duration{t.Age, t.Trip, t.Turn, t.Life, t.Ago} {
		b = strconv.AppendInt(append(b, ' '), max(d+time.Millisecond-1, 0).Milliseconds(), 10)
	}
	return append(append(b, ' '), t.Publish...)
}

// LineRole says when a waiter asks after a release.
type LineRole uint8

// The roles. The zero value is that of a waiter without a line.
const (
	AsksFirst  LineRole = iota // at once
	AsksSecond                 // if it hears nothing of the first one
	AsksLater                  // if it hears nothing of either
)

// LinePlace is where a waiter stands after an attempt that has brought nothing.
type LinePlace struct {
	Number int64 // for its next LineTerms; 0 if it has not entered the line
	Role   LineRole
	// HeldBack is 0 if what it wants is taken. Otherwise that is free but somebody else is first,
	// and the waiter should ask again after so long. The rest of the Grant is empty then.
	HeldBack time.Duration
}

// InLine makes an acquisition respect the line of waiters, and enter it if it brings nothing. The
// line only delays attempts, and never decides who holds anything. A call for which there is no
// line, such as that of a fair lock, is returned as it is. So is any call with the zero terms.
func InLine(b *Buffer, call Call[Grant], t *LineTerms) Call[Grant] {
	lined, waits := inLine[call.Script]
	if !waits || t.Want == 0 {
		return call
	}
	key := appendLineKey(make([]byte, 0, 256), t.Key, t.Variant)
	text, keys := string(t.appendText(key)), len(call.Keys)+2 // one string for both costs one allocation
	words := append(b.reserve(keys+1+len(call.Args)), call.Keys...)
	words = append(append(words, text[:len(key)], t.Channel, text[len(key):]), call.Args...)
	lined.Keys, lined.Args = words[:keys:keys], words[keys:]
	return lined
}

func readInLine(m rueidis.RedisMessage, decode func(rueidis.RedisMessage) (Grant, error)) (g Grant, err error) {
	var parts []rueidis.RedisMessage
	if m.IsArray() {
		parts, _ = m.ToArray()
	}
	if len(parts) < 4 || !parts[0].IsString() {
		return decode(m)
	}
	if len(parts) > 4 {
		if g, err = decode(parts[4]); err != nil {
			return Grant{}, err
		}
	}
	number, _ := parts[1].AsInt64()
	role, _ := parts[2].ToString()
	wait, err := parts[3].ToInt64()
	g.Place = LinePlace{Number: number, Role: roleOf(role), HeldBack: lineMillis(wait)}
	return g, err
}

func roleOf(mark string) LineRole {
	switch mark {
	case "+":
		return AsksFirst
	case "?":
		return AsksSecond
	default:
		return AsksLater
	}
}

// LineLeave takes the entry of a waiter out of the line. It needs only the terms up to Want, and
// Number saves the search.
func LineLeave(t *LineTerms) Call[int] {
	args := []string{t.ID(), t.Publish, strconv.FormatInt(max(t.Number, 0), 10)}
	return Call[int]{lineLeave, []string{LineKey(t.Key, t.Variant)}, args, readInt}
}

// LineNews is what a message on the channel of a line says to one waiter.
type LineNews struct {
	Called bool // it must ask now
	Role   LineRole
	First  int64 // the number of the first entry; 0 if it is not known
	// State says that the message has the rest: it follows somebody else's attempt.
	State bool
	Spare LineWant      // what is free beyond what those get who were called
	TTL   time.Duration // when that may change without a message; -1 ms: never
}

// ReadLineNews reads a message for the waiter with that id. ok is false if it says nothing.
func ReadLineNews(message, id string) (news LineNews, ok bool) {
	words := strings.Fields(message)
	if len(words) < 4 {
		return news, false
	}
	spare, errSpare := strconv.ParseInt(words[1], 10, 64)
	ttl, errTTL := strconv.ParseInt(words[2], 10, 64)
	first, errFirst := strconv.ParseInt(words[3], 10, 64)
	if errSpare != nil || errTTL != nil || errFirst != nil {
		return news, false
	}
	news = LineNews{
		Role: AsksLater, First: first,
		State: words[0] != "-" && words[0] != id, Spare: LineWant(spare), TTL: lineMillis(max(ttl, -1)),
	}
	for _, word := range words[4:] {
		if word[1:] == id {
			news.Called = news.Called || word[0] == '!'
			news.Role = min(news.Role, roleOf(word[:1]))
		}
	}
	return news, true
}

// LineEntry is a process that waits, or all those that do not enter the line.
type LineEntry struct {
	Client string        // its id; empty for the others: Java's processes, and older releases of Redlatch
	Kind   string        // of the lock or semaphore; empty for the others
	Want   LineWant      // 0 for the others
	Others int           // how many those are; 0 if they could not be counted
	Waited time.Duration // since it entered, by the server's clock
}

// LineRead reads a line, the first entry first. A key that is no line has no entries.
func LineRead(key string) Call[[]LineEntry] {
	return Call[[]LineEntry]{lineRead, []string{key}, nil, func(m rueidis.RedisMessage) ([]LineEntry, error) {
		texts, err := m.AsStrSlice()
		if err != nil || len(texts) < 2 || !strings.HasPrefix(texts[1], "notes ") {
			return nil, err
		}
		now, err := strconv.ParseInt(texts[0], 10, 64)
		var entries []LineEntry
		for _, text := range texts[2:] {
			if words := strings.Fields(text); len(words) >= 3 {
				entries = append(entries, lineEntry(words, now))
			}
		}
		return entries, err
	}}
}

func lineEntry(words []string, now int64) LineEntry {
	number, _ := strconv.ParseInt(words[0], 10, 64)
	want, _ := strconv.ParseInt(words[2], 10, 32)
	e := LineEntry{Waited: lineMillis(max(now-number/1000, 0))}
	if words[1] == "others" {
		e.Others = int(want)
		return e
	}
	e.Client, e.Kind, _ = strings.Cut(words[1], ":")
	e.Kind, _, _ = strings.Cut(e.Kind, ":")
	switch e.Want = LineWant(want); words[2] {
	case "w":
		e.Want = WantAll
	case "r":
		e.Want = WantToRead
	}
	return e
}

// lineMillis does not overflow, whatever a message says.
func lineMillis(n int64) time.Duration { return time.Duration(min(n, 1<<43)) * time.Millisecond }
