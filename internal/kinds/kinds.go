// Package kinds has what is different between the kinds of locks: their traits, their place in
// Redis, and their scripts. The engine does the same for all of them.
package kinds

import (
	"strconv"
	"time"
	"unique"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/lua"
)

// Kind says how one kind of lock works: its traits, its place in Redis, and its scripts. It has no
// state, so locks can share it. New makes one.
type Kind struct {
	// Name is used in states and in messages to people, such as "plain".
	Name string
	// Variant separates locks of one kind and key that do not exclude each other, such as groups of
	// different values. Each variant has its own waiters, holds and renewals. Most kinds have none.
	Variant string
	// Values are those of a group, in order. A hold's context names its owner for groups with a value
	// in common, and for no others.
	Values []string
	// Identity is equal for kinds that share waiters. New makes it of the name and the variant.
	Identity string
	// EachOwnerAsks: all waiters of a process ask the server at the same time, because many can enter,
	// or because Redis keeps their order. Otherwise only the first waiter asks.
	QueuePerOwner bool
	// Format is how the lock looks in Redis. An owner's holds of kinds with one format are one
	// holding: they are counted in the same key. Empty means that of the plain lock. New adds the
	// variant.
	Format string
	// FormatID stands for Format. New makes it.
	FormatID unique.Handle[string]
	// Mode is how an owner holds the lock. Shared holds have a lease each, and the lock lives as
	// long as the longest. Exclusive holds have one lease, which the last entry has set.
	Mode lease.Mode
	// MayMapTwice: Config.MapReadWriteTwice applies to the name.
	MayMapTwice bool
	// HasReaders: it is a side of a read/write lock, where a listener tells readers that a writer
	// waits.
	HasReaders bool
	// AddsLease: an entry adds its lease to what is left of the owner's others, in both modes.
	// Otherwise it replaces the one before.
	AddsLease bool
	// KeepsLease: neither an entry nor the release of one makes the lease shorter.
	KeepsLease bool

	// Passes: a client can pass the lock from one of its owners to another without a request.
	Passes bool

	// Each kind has all of these. Those that several kinds share are in plain.go.

	// Field is an owner's field in the lock's hash.
	Field func(owner string) string
	// Channel is where the waiter with that field listens.
	Channel func(key, field string) string
	// Acquire takes the lock for a field without holds.
	Acquire func(t Target) lua.Call[lua.Grant]
	// Reenter sets the lease and the hold count of a field that holds the lock. entry is true for
	// an acquisition and false for an extension.
	Reenter func(t Target, count int, entry bool) lua.Call[lua.Grant]
	// Release sets the hold count of a field to what is left. With 0 it frees the lock.
	Release func(t Target, count int) lua.Call[lua.Release]
	// ForceRelease frees the lock, no matter who holds it.
	ForceRelease func(t Target) lua.Call[lua.Release]
	// Renew renews the leases of many owners of one client, in one script. strict is as in Target.
	// It must not keep the list.
	Renew func(list []Renewal, lease time.Duration, strict bool) lua.Call[[]bool]
	// Inspect reads the lock.
	Inspect func(key string) lua.Call[lua.State]
	// OtherKind says what a hash is if it can't be a lock of this kind. Empty: it can.
	OtherKind func(s lua.State) string
	// Locked says whether anybody holds the lock.
	Locked func(s lua.State) bool
	// Count is the hold count of a field.
	Count func(s lua.State, field string) int

	// These are nil where the kind has no such thing.

	// RenewApart are the requests that renew one owner's lease together, with one key each. While a
	// slot moves, the keys of a lock can be on two nodes, and neither runs a script with both.
	RenewApart func(r Renewal, lease time.Duration) []lua.Call[[]bool]
	// HandOff gives the lock to another field of this client, with a new lease. t.Lease and t.Wait
	// are those of the new owner. If the reply is not Acquired, nothing has changed.
	HandOff func(t Target, to string) lua.Call[lua.Grant]
	// Keep releases the lock and keeps it for t.Lease, under a field that nobody uses. Without it
	// the kind refuses Terms.MinHold.
	Keep func(t Target, to string) lua.Call[lua.Release]
	// Transfer gives the lock from t.Field to another field, for t.Lease. One of the two is a
	// ticket's; resumes says that it is the first. Without it the kind has no tickets.
	Transfer func(t Target, to string, resumes bool) lua.Call[lua.Grant]
	// Alert makes all waiters ask again. A kind with Transfer has it.
	Alert func(t Target) lua.Call[lua.Release]
	// Leave takes waiters that give up out of the queue in Redis.
	Leave func(t Target, leaving []lua.Waiter) lua.Call[lua.Leaving]
	// Look wakes the head of that queue, which is t.Field, and says whether it is dead. t.Wait is how
	// long a free lock waits for a head that does not listen.
	Look func(t Target) lua.Call[time.Duration]
	// Tidy makes the script that must follow a release when others still hold the lock. due is
	// false if none is needed.
	Tidy func(t Target, r lua.Release) (call lua.Call[lua.Release], due bool)
	// Marker is the key of one of a reader's holds, from 1. The engine needs it where more readers
	// are left than Tidy can see.
	Marker func(key, field string, number int) string
	// Forget deletes what is left in Redis while nobody holds the lock; see package fencedlock.
	Forget func(key string, last int64) lua.Call[lua.Forgetting]
}

// New makes the names of a kind. It fills in no script: each kind lists its own.
func New(k Kind) *Kind {
	k.Identity = k.Name + k.Variant
	k.Format += k.Variant
	k.FormatID = unique.Make(k.Format)
	return &k
}

// Queues says whether the waiters stand in a queue in Redis: those of fair locks.
func (k *Kind) Queues() bool { return k.Leave != nil }

// IsPlain says whether this is the plain lock, of which one script can take or release several.
func (k *Kind) IsPlain() bool { return k.Name == "plain" }

// Channel is the one channel for all waiters of a lock (wire-protocol.md §1).
func Channel(key string) string { return config.Prefixed(config.ChannelPrefix, key) }

// Count is the number in a field; 0 when the field is absent or no number.
func Count(s lua.State, field string) int {
	n, _ := strconv.Atoi(s.Fields[field])
	return n
}

// Renewal is an owner whose holds are to be renewed.
type Renewal struct {
	Key       string
	Owner     ownership.Owner
	Exclusive bool // it has exclusive holds
	Shared    bool // it has shared holds
}

// Target is what the scripts of a kind are given.
type Target struct {
	Key       string // the lock's hash
	Tombstone string // names this one request
	Channel   string // the one for all waiters; see the function of that name
	Owner     string
	Field     string // of the owner, in the mode of the kind
	Lease     time.Duration
	Publish   string        // PUBLISH, SPUBLISH, or both with a space between; empty: no message
	Wait      time.Duration // for how long a waiter counts as alive in a queue in Redis
	Enqueue   bool          // join that queue
	Nested    bool          // the owner has holds, in whichever mode; an acquisition fails if they are gone
	Latest    int64         // a forced release frees nobody after this time of the server, in milliseconds
	Strict    bool          // if the key is a lock of another kind, acquisitions fail, and owners hold nothing
	Literal   bool          // see topology.Topology.Literal
	Buffer    *lua.Buffer   // can be nil
	Tokens    lua.Tokens    // how a fenced lock draws its tokens

	OneLease bool // the owner has neither entered again nor extended its hold
}

// Remaining is what a release of the target sets: the hold count and the lease that are left.
func (t Target) Remaining(count int) lua.Remaining {
	return lua.Remaining{
		Owner: t.Field, Count: count, Lease: t.Lease, Publish: t.Publish, Strict: t.Strict, Literal: t.Literal,
	}
}
