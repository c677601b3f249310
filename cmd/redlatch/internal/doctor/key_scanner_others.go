package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
)

// othersRead limits how many other hashes a round reads. These reads delay the polling of the
// candidates, which alone decide the verdict.
const othersRead = 8

// otherLocks is a scanner's search for the locks that Java holds under any name. If the wanted lock
// is not seen, their names show how Java builds its own. They prove nothing.
type otherLocks struct {
	scanAt int // the index in the scanner's databases that SCAN has reached
	cursor uint64

	database int            // the database of the keys in unread
	unread   []string       // hashes of the last page
	noLock   map[place]bool // hashes with other data, and those that this user may not read
	held     []Sighting     // Java's locks with the names most similar to the wanted one
	clients  locks.Clients  // from the last CLIENT LIST
}

// sampleOthers reads some hashes of the current page, and gets the next page if none is left.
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
	if o.unread = o.unread[len(keys):]; len(keys) == 0 {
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

// noteOther keeps a lock if one of its owners looks like Java's.
func (k *keyScanner) noteOther(at place, fields []string) {
	o := &k.others
	for _, field := range fields {
		owner, _ := locks.OwnerIn(field)
		if o.ofJava(owner, at.Database) && !slices.ContainsFunc(o.held, func(s Sighting) bool { return s.place == at }) {
			o.held = closest(k.wanted, append(o.held, Sighting{place: at, Owner: owner}), keyOf)
		}
	}
}

// ofJava says whether an owner looks like Java's. A Go client can choose such a thread id too, and
// only the list of clients shows that.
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
	return Finding{Level: Fine, Text: "Java held other locks meanwhile, such as " + strings.Join(places, ", ") + "."}
}
