package maplock

import (
	"fmt"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/codec"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/valuehash"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// Key is one key of a map, or one value of a set. It is immutable, safe for concurrent use, and
// does not need to be closed.
type Key struct {
	client     *redlatch.Client
	collection string // as the caller gave it
	stem       string // of the names of its locks; "" if there are none
	invalid    error
}

// Of returns the Key for a map key or set value, given the collection's name and its codec in Java.
// The key is a string, an int64 for a Long, or an int32 for an Integer. Of makes no request.
//
// If the name is invalid, c is not a valid codec, or a string is not valid UTF-8, each call on the
// key's locks returns redlatch.ErrBadName with the reason.
func Of[V codec.Value](client *redlatch.Client, collection string, c codec.Codec, key V) Key {
	k := Key{client: client, collection: collection}
	e := ref.InternalOf(client)
	if e == nil {
		return k // a lock without a client says so itself
	}
	mapped, err := e.Session().Config.MapName(collection)
	if err != nil {
		k.invalid = err
		return k
	}
	encoded, err := codec.Encode(c, key)
	if err != nil {
		k.invalid = fmt.Errorf("%w: encode the key: %w", redlatch.ErrBadName, err)
		return k
	}
	k.stem = config.Suffixed(mapped, valuehash.Of(encoded))
	return k
}

// Lock returns the key's plain lock, like Redisson's getLock(key). It does not acquire the lock.
func (k Key) Lock(opts ...rlock.Option) *rlock.Lock {
	l := rlock.New(k.client, k.name("lock"), opts...)
	ref.EngineLockOf(l).Invalidate(k.invalid)
	return l
}

// FairLock returns the key's fair lock, like Redisson's getFairLock(key).
func (k Key) FairLock(opts ...fairlock.Option) *fairlock.Lock {
	l := fairlock.New(k.client, k.name("fairlock"), opts...)
	ref.EngineLockOf(l).Invalidate(k.invalid)
	return l
}

// ReadWriteLock returns the key's read/write lock, like Redisson's getReadWriteLock(key). It takes
// the options of [rwlock.New].
func (k Key) ReadWriteLock(opts ...func(*rwlock.Lock)) *rwlock.Lock {
	l := rwlock.New(k.client, k.name("rw_lock"), opts...)
	ref.EngineLockOf(l.Read()).Invalidate(k.invalid)
	ref.EngineLockOf(l.Write()).Invalidate(k.invalid)
	return l
}

// Semaphore returns the key's semaphore, like Redisson's getSemaphore(key).
func (k Key) Semaphore() *semaphore.Semaphore {
	s := semaphore.New(k.client, k.name("semaphore"))
	ref.InternalOf(s).Invalidate(k.invalid)
	return s
}

// ExpirableSemaphore returns the key's semaphore with expiring permits, like Redisson's
// getPermitExpirableSemaphore(key).
func (k Key) ExpirableSemaphore(opts ...semaphore.Option) *semaphore.Expirable {
	s := semaphore.NewExpirable(k.client, k.name("permitexpirablesemaphore"), opts...)
	ref.InternalOf(s).Invalidate(k.invalid)
	return s
}

// CountDownLatch returns the key's latch, like Redisson's getCountDownLatch(key). As in Redisson,
// the latch does not work on a cluster: see [countdown.New].
func (k Key) CountDownLatch() *countdown.Latch {
	l := countdown.New(k.client, k.name("countdownlatch"))
	ref.InternalOf(l).Invalidate(k.invalid)
	return l
}

// name is that of the key's object of one kind. For an invalid key it only appears in errors.
func (k Key) name(kind string) string {
	if k.stem == "" {
		return k.collection
	}
	return k.stem + ":" + kind
}
