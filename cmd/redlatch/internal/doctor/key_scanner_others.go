package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
)

// othersRead limits how many hashes sampleOthers reads in one round. The limit is low because these
// reads delay the polling of the candidate keys, and the verdict depends only on the candidates.
const othersRead = 8

// otherLocks holds the state of the search for any locks that Java holds. If the wanted lock is not
// found, the report lists these locks as examples of Java's lock names. They do not affect the
// result.
type otherLocks struct {
	scanAt int // the index in the scanner's databases that SCAN has reached
	cursor uint64

	database int            // the database of the keys in unread
	unread   []string       // hashes of the last page
	noLock   map[place]bool // hashes with other data, and those that this user may not read
	held     []Sighting     // Java's locks with the names most similar to the wanted one
	clients  locks.Clients  // from the last CLIENT LIST
}

// sampleOthers reads the next few hashes of the current SCAN page, to find locks that Java holds.
// If the page has no unread hashes, sampleOthers first fetches the next page.
func (k *keyScanner) sampleOthers(ctx context.Context) error {
	o := &k.others
	if len(o.unread) == 0 {
		var page rueidis.ScanEntry
		o.database = k.databases[o.scanAt]
		if err := k.one(ctx, o.database, locks.ScanPage(&page, o.cursor, "TYPE", "hash")); err != nil {
			return locks.Explained(err)
		}
		if o.cursor = page.Cursor; o.cursor == 0 {
			o.scanAt = (o.scanAt + 1) % len(k.databases)
		}
		o.unread = slices.DeleteFunc(page.Elements, func(key string) bool { return o.noLock[place{key, o.database}] })
	}
	keys := o.unread[:min(len(o.unread), othersRead)]
	o.unread = o.unread[len(keys):]
	if len(keys) == 0 {
		return nil
	}
	results, err := k.someFields(ctx, o.database, keys)
	for i, result := range results {
		at := place{keys[i], o.database}
		if fields, err := result.AsStrSlice(); err == nil && locks.FieldsOfLock(fields) {
			k.noteOther(at, fields)
		} else {
			o.noLock[at] = true
		}
	}
	return err
}

// noteOther records a lock as an example for the report, if an owner of the lock seems to be a Java
// thread.
func (k *keyScanner) noteOther(at place, fields []string) {
	o := &k.others
	for _, field := range fields {
		owner, _ := locks.OwnerIn(field)
		if o.ofJava(owner, at.Database) && !slices.ContainsFunc(o.held, func(s Sighting) bool { return s.place == at }) {
			o.held = closest(k.wanted, append(o.held, Sighting{place: at, Owner: owner}), keyOf)
		}
	}
}

// ofJava reports whether owner seems to be a Java thread. A Go client can use the same thread ids
// as Java, so ofJava also checks the result of CLIENT LIST.
func (o *otherLocks) ofJava(owner string, db int) bool {
	_, named := o.clients.Named[locks.ClientID(owner)]
	return owner != "" && !locks.OfRedlatch(owner) && !named && !o.clients.Uses[db].DisguisedGo
}

// reportOthers adds the sampled locks to the comparison, unless the latest CLIENT LIST shows that
// their owner may be a Go client.
func (k *keyScanner) reportOthers() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.others.held {
		if k.others.ofJava(s.Owner, s.Database) && s.place != k.own() {
			k.heldByJava = closest(k.wanted, append(k.heldByJava, s), keyOf)
		}
	}
}

func keyOf(s Sighting) string { return s.Key }

// otherLocksOfJava returns a finding that lists the other locks which Java held.
func (c *comparison) otherLocksOfJava() Finding {
	places := make([]string, len(c.heldByJava))
	for i, s := range c.heldByJava {
		places[i] = s.text()
	}
	return Finding{Level: Fine, Text: "Java held other locks during the check, such as " + strings.Join(places, ", ") + "."}
}
