// Package maplock provides the locks that Redisson uses in Java for one key of a map, or for one
// value of a set. If no Java service shares the lock, use package rlock with any name.
//
//	// In Java: redisson.getMap("carts").getLock(1001L)
//	cart := maplock.Of(client, "carts", codec.Kryo5, int64(1001))
//	err := redlatch.Run(ctx, cart.Lock(), func(ctx context.Context) error {
//		return checkOut(ctx) // ctx is cancelled when the client learns that the lock is lost
//	})
//
// Redisson derives the lock's name from the collection's name and from the key as Java's codec
// encodes it. Package codec explains which codec and which Go type to pass. [Key.Lock],
// [Key.FairLock] and [Key.ReadWriteLock] return ordinary locks with that name, which have the
// guarantees and limits described in the rlock, fairlock and rwlock packages.
//
// # What is not guaranteed
//
//   - Go and Java exclude each other only if the collection's name, the codec and the key's type
//     are the same. If any of them differs, each side silently acquires a different lock.
//   - A lock does not touch the collection, and Java's put and remove do not check the lock.
//   - The plain, fair and read/write locks of one key have different names and do not exclude each
//     other.
//
// # Corresponding Java locks
//
// The locks correspond to getLock(key), getFairLock(key) and getReadWriteLock(key). RMap,
// RMapCache, RMultimap, RSet and RSetCache derive the names in the same way. @Cacheable(sync =
// true) on Redisson's cache manager takes the plain lock of its key, with the cache's name as the
// map.
//
// # Data in Redis
//
// The name is {collection}:hash:kind, without the added braces if the collection's name has a "{".
// The hash is computed from the encoded key, and the kind is lock, fairlock or rw_lock. As in
// Redisson, a name mapper is applied to the collection's name, and once more to the result: with
// the prefix "app:", a lock for the map m is app:{app:m}:hash:lock.
package maplock
