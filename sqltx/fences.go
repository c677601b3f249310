package sqltx

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"sync"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/fencedlock/gate/sqlgate"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/multilock"
)

// Key is the type of the part of a lock's name that follows the prefix. An integer is decimal
// there, as in Java, even if its type has a String method. Pass a UUID as the string that Java
// makes of it.
type Key interface {
	~string | ~int | ~int16 | ~int32 | ~int64 | ~uint | ~uint16 | ~uint32 | ~uint64
}

// Fences ties the fenced locks whose names begin with a prefix to the one place where the database
// checks their tokens. It is safe for concurrent use, and needs no closing.
type Fences[K Key] struct {
	client *redlatch.Client
	prefix string
	gate   *sqlgate.Gate
	byName bool
}

// InRows keeps the fence of the lock prefix+key in the row of t that has this key. The row needs a
// column "fence BIGINT NOT NULL DEFAULT 0". If the row is missing, [DB.Run] returns
// sqlgate.ErrNoRow. So insert a new row without its lock, and let the unique key refuse a second
// insert. Spell each key in one way: "Ann" and "ann" are two locks, even if they find one row.
//
// InRows sends nothing. It returns an error if client is nil, if t is invalid, or if the client has
// the fences of this prefix in another place. It can be called again with the same place.
func InRows[K Key](client *redlatch.Client, prefix string, t sqlgate.Table) (*Fences[K], error) {
	return newFences[K](client, prefix, t, false)
}

// InTable keeps the fences in t, a table of fences, which gets a row for each lock's name. Package
// sqlgate defines that table. Use InTable if the work inserts or deletes the locked rows, or if
// they have composite keys. Many prefixes can share t. The errors are those of [InRows].
func InTable[K Key](client *redlatch.Client, prefix string, t sqlgate.Table) (*Fences[K], error) {
	return newFences[K](client, prefix, t, true)
}

// fencePlace describes the table that stores the fences of one prefix.
type fencePlace struct {
	table  sqlgate.Table // with its defaults
	byName bool          // the table is a table of fences
}

func (p fencePlace) String() string {
	constructor := "InRows"
	if p.byName {
		constructor = "InTable"
	}
	return fmt.Sprintf("%s of %v's %s(%s, %s)", constructor, p.table.Dialect, p.table.Name, p.table.Key, p.table.Fence)
}

// placesByClient stores for each client a map from prefixes to the places of their fences.
var placesByClient sideTable[redlatch.Client, *sync.Map]

func newFences[K Key](client *redlatch.Client, prefix string, t sqlgate.Table, byName bool) (*Fences[K], error) {
	if ref.Get(client) == nil {
		return nil, errors.New("sqltx: the client is nil or empty; get it from redlatch.Open")
	}
	gate, err := sqlgate.New(t)
	if err != nil {
		return nil, err
	}
	t.Key, t.Fence = cmp.Or(t.Key, "id"), cmp.Or(t.Fence, "fence")
	wanted := fencePlace{t, byName}
	if known, _ := placesByClient.attach(client, new(sync.Map)).LoadOrStore(prefix, wanted); known != wanted {
		return nil, fmt.Errorf("sqltx: the locks %q already have their fences %v, so those %v would not stop their late holders; "+
			"use the first place for all work under these locks", prefix, known, wanted)
	}
	return &Fences[K]{client, prefix, gate, byName}, nil
}

// Locker returns the fenced lock of one key, or a multi-lock of several. The order of the keys and
// their repeats do not matter. Without a key, each call on the lock returns an error.
//
// The result can be wrapped, or be a member of another multi-lock, but not of a RedLock. Only
// [DB.Run] checks the fences. Locker sends nothing.
func (f *Fences[K]) Locker(keys ...K) redlatch.Locker {
	if len(keys) == 1 {
		return f.lock(keys[0])
	}
	members := make([]redlatch.Locker, len(keys))
	for i, key := range keys {
		members[i] = f.lock(key)
	}
	return multilock.New(members...)
}

func (f *Fences[K]) lock(key K) redlatch.Locker {
	name := f.prefix + formatKey(key)
	lock, its := fencedlock.New(f.client, name), fence{f.gate, key, f.byName}
	if f.byName {
		its.key = name
	}
	fencesByLock.attach(&ref.LockOf(lock).Resource, its)
	return lock
}

// formatKey returns a key as Java writes it into a name.
func formatKey[K Key](key K) string {
	switch value := reflect.ValueOf(key); {
	case value.CanInt():
		return strconv.FormatInt(value.Int(), 10)
	case value.CanUint():
		return strconv.FormatUint(value.Uint(), 10)
	default:
		return value.String()
	}
}

// fence is the row in which the database checks the tokens of one lock.
type fence struct {
	gate              *sqlgate.Gate
	key               any
	insertsMissingRow bool // a missing row is inserted
}

func (f fence) admit(ctx context.Context, tx sqlgate.Driver, token int64) error {
	if f.insertsMissingRow {
		return f.gate.AdmitOrInsertWith(ctx, tx, f.key, token)
	}
	return f.gate.UpdateWith(ctx, tx, f.key, token, nil)
}
