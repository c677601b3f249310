// Package locks reads from Redis which locks there are, who holds them and who waits, for people
// and for programs. It sends no command that takes long, except CLIENT LIST in Inspect.
//
// The packages free and doctor send their own commands through [Servers], and recognise keys with
// the functions here.
package locks

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/counter"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/lua"
)

// Kind says how a lock looks in Redis. A fair or fenced lock that has left nothing beside its hash
// looks plain.
type Kind string

// The kinds.
const (
	Plain   Kind = "plain"
	Fair    Kind = "fair"
	Fenced  Kind = "fenced"
	Read    Kind = "read"
	Write   Kind = "write"
	Grouped Kind = "grouped"
	Free    Kind = "free"    // there is no key
	NoLock  Kind = "no lock" // the key has something else

	Permits   Kind = "permits"   // a semaphore of which permits that expire are out
	Semaphore Kind = "semaphore" // one of either kind, for which somebody waits
	Latch     Kind = "latch"     // a countdown latch for which somebody waits
)

// Millis is a duration that JSON shows in milliseconds.
type Millis time.Duration

// MarshalJSON returns the number of milliseconds.
func (m Millis) MarshalJSON() ([]byte, error) {
	return strconv.AppendInt(nil, time.Duration(m).Milliseconds(), 10), nil
}

// NoTTL is the TTL of a key that never expires.
const NoTTL = Millis(-time.Millisecond)

// Lock is one lock at one moment.
type Lock struct {
	Name    string   `json:"name"`
	Bytes   []byte   `json:"nameBase64,omitempty"` // the name, if it is no UTF-8
	Kind    Kind     `json:"kind"`
	Owners  int      `json:"owners"`         // how many hold it
	Holders []Holder `json:"holders"`        // the owners, but not many more than 100
	TTL     Millis   `json:"ttlMs"`          // 0 if nobody holds it, -1 if it never ends
	Queued  int      `json:"queued"`         // waiters in the queue of a fair lock
	Waiting int      `json:"listening"`      // other clients that wait, or have waited a moment ago
	Line    []Place  `json:"line,omitempty"` // of those, who comes next; at most 100
	Token   int64    `json:"token,omitempty"`
	Counter *Counter `json:"counter,omitempty"` // of a semaphore or a latch, which have no owners
	Server  string   `json:"server"`

	held    bool     // the key exists
	permits []Permit // some of those that are held
}

// Holder is an owner of a lock.
type Holder struct {
	Owner  string  `json:"owner"` // <client id>:<thread id>
	Count  int     `json:"count"`
	Writer bool    `json:"writer,omitempty"`
	Ticket bool    `json:"ticket,omitempty"` // no process has the lock, but a ticket
	Note   string  `json:"note,omitempty"`
	Client *Client `json:"client,omitempty"` // nil: not known
	// Gone says that the server has no connection that is known to be its client's. Only Inspect
	// sets it.
	Gone bool `json:"notConnected,omitempty"`
}

// ClientID is the part of an owner that names its client.
func ClientID(owner string) string {
	id, _, _ := strings.Cut(owner, ":")
	return id
}

// OfRedlatch says whether a client of Redlatch has made an owner. Its thread ids are reserved.
func OfRedlatch(owner string) bool {
	return isTicket(owner) || ownership.CheckThread(threadOf(owner)) != nil
}

func isTicket(owner string) bool { return ownership.IsTicket(threadOf(owner)) }

// threadOf is 0 if an owner has no thread id.
func threadOf(owner string) int64 {
	_, thread, _ := strings.Cut(owner, ":")
	id, _ := strconv.ParseInt(thread, 10, 64)
	return id
}

// anOwner matches <client id>:<thread id>.
const anOwner = `[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}:-?[0-9]+`

var (
	ownerField   = regexp.MustCompile(`^(` + anOwner + `)(:write)?$`)
	groupField   = regexp.MustCompile(`:(expire_time|lock_count)$`)
	groupOwner   = regexp.MustCompile(`^` + anOwner)
	ownerIn      = regexp.MustCompile(anOwner)
	waiterSuffix = regexp.MustCompile(`:` + anOwner + `$`) // of a channel
)

// FieldsOfLock says whether a lock can have all these fields.
func FieldsOfLock(fields []string) bool {
	return !slices.ContainsFunc(fields, func(field string) bool {
		return field != "mode" && !ownerField.MatchString(field) && !groupField.MatchString(field) && len(field) != groupValue
	})
}

// OwnerIn returns the owner that a field of a lock names, if any, and whether the lock is grouped.
func OwnerIn(field string) (owner string, grouped bool) {
	return ownerIn.FindString(field), groupField.MatchString(field)
}

// groupValue is the length of a value's field in a grouped lock: 16 bytes in base64.
const groupValue = 22

// recognise finds out from the fields of a hash what it is, and who holds it.
func recognise(fields map[string]string) (Kind, []Holder) {
	none := []Holder{}
	if owners := groupOwners(fields); len(owners) > 0 {
		return Grouped, owners
	}
	kind, mode := Plain, fields["mode"]
	switch mode {
	case "":
	case "read", "write":
		kind = Kind(mode)
	default:
		return NoLock, none
	}
	var holders []Holder
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		if field == "mode" {
			continue
		}
		parts := ownerField.FindStringSubmatch(field)
		count, err := strconv.Atoi(fields[field])
		if parts == nil || err != nil || mode == "" && (parts[2] != "" || len(fields) > 1) {
			return NoLock, none
		}
		holders = append(holders, Holder{Owner: parts[1], Count: count, Writer: parts[2] != "", Ticket: isTicket(parts[1])})
	}
	if len(holders) == 0 {
		return NoLock, none
	}
	return kind, holders
}

// groupOwners returns who holds values of a grouped lock, and how many.
func groupOwners(fields map[string]string) []Holder {
	values := make(map[string]int)
	for field, owner := range fields {
		if _, times := fields[field+":"+owner+":expire_time"]; times {
			values[groupOwner.FindString(owner)]++
		}
	}
	delete(values, "")
	var holders []Holder
	for _, owner := range slices.Sorted(maps.Keys(values)) {
		holders = append(holders, Holder{Owner: owner, Count: values[owner]})
	}
	return holders
}

// newLock describes a lock without its state.
func newLock(name, server string) Lock {
	l := Lock{Name: name, Server: server, Holders: []Holder{}}
	if !utf8.ValidString(name) {
		l.Bytes = []byte(name)
	}
	return l
}

// Companions are the keys and channels that belong to a lock (wire-protocol.md §1).
type Companions struct {
	lua.FairKeys
	Token, RWChannel string
}

// CompanionsOf returns the companions of the lock with this name.
func CompanionsOf(name string) Companions {
	fair := lua.FairKeys{Lock: name, Queue: queueOf(name), Timeouts: timeoutsOf(name), Channel: channelOf(name)}
	return Companions{FairKeys: fair, Token: tokenOf(name), RWChannel: rwChannelOf(name)}
}

func queueOf(name string) string     { return config.Prefixed(config.QueuePrefix, name) }
func timeoutsOf(name string) string  { return config.Prefixed(config.TimeoutPrefix, name) }
func tokenOf(name string) string     { return config.Prefixed(config.TokenPrefix, name) }
func channelOf(name string) string   { return config.Prefixed(config.ChannelPrefix, name) }
func rwChannelOf(name string) string { return config.Prefixed(config.RWChannelPrefix, name) }

// lockOf returns the name of the lock that a companion belongs to.
func lockOf(prefix, companion string) string {
	return withoutBraces(strings.TrimPrefix(companion, prefix+":"))
}

// readMarker matches the key of a read hold.
var readMarker = regexp.MustCompile(`^(.+):` + anOwner + `:` + config.ReadTimeoutSuffix + `:[0-9]+$`)

// noteEnd matches what follows the lock's name in a latch or a note: a number or a word, and
// before that a client id in the receipt of a semaphore, or "line" for a grouped lock.
var noteEnd = regexp.MustCompile(`:(` + anOwner + `|(line:)?[^:]*)$`)

// PartOf returns the name of the lock that a key is a part of, if it is one.
func PartOf(key string) (lock string, is bool) {
	for _, prefix := range []string{config.QueuePrefix, config.TimeoutPrefix, config.TokenPrefix} {
		if strings.HasPrefix(key, prefix+":") {
			return lockOf(prefix, key), true
		}
	}
	if latch, is := strings.CutPrefix(key, config.UnlockLatchPrefix+":"); is {
		return withoutBraces(noteEnd.ReplaceAllString(latch, "")), true
	}
	if marker := readMarker.FindStringSubmatch(key); marker != nil {
		return withoutBraces(marker[1]), true
	}
	return "", false
}

// semaphoreOf returns the name of the semaphore whose permits a key can have.
func semaphoreOf(key string) (semaphore string, is bool) {
	semaphore = withoutBraces(strings.TrimSuffix(key, ":"+counter.PermitsSuffix))
	return semaphore, counter.PermitsKey(semaphore) == key
}

// IsCompanion says whether a key has the name of a part of a lock or a semaphore.
func IsCompanion(key string) bool {
	_, ofLock := PartOf(key)
	_, ofSemaphore := semaphoreOf(key)
	return ofLock || ofSemaphore
}

func withoutBraces(name string) string {
	if inner, ok := strings.CutPrefix(name, "{"); ok && strings.HasSuffix(inner, "}") && !strings.Contains(inner, "{") {
		return strings.TrimSuffix(inner, "}")
	}
	return name
}

func lockOfQueue(queue string) string { return lockOf(config.QueuePrefix, queue) }
