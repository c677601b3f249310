// Package grouped locks many items in a set with one request, such as several seats on a flight.
// The set has a name, and each item is a value under that name.
//
//	seats := grouped.New(client, "lock:flight:42", "12A", "12B", "12C")
//	err := redlatch.Run(ctx, seats, func(ctx context.Context) error {
//		return book(ctx) // ctx is cancelled when the client learns that a seat's lock is lost
//	})
//
// Locks with the same name exclude each other only if they have a value in common, so bookings of
// other seats run in parallel. One script takes all values or none, so no caller waits while
// holding only some of them, the order of the values does not matter, and up to [MaxValues] values
// need only one key.
//
// # What is not guaranteed
//
//   - Waiters for different sets of values are not ordered. A waiter can wait a long time, or
//     starve, while others take its values one after the other; see below.
//   - An owner that holds a set cannot take a different set that overlaps with it. Take all the
//     values in one lock.
//   - A large or busy set is not cheap. All its values are on one server, which is blocked while a
//     script visits them. After each release, every process tries once for each busy value that it
//     waits for. If callers wait for many different items, use package multilock. If other clients
//     need fast responses, keep the set to about a thousand values.
//   - As with every lock, Redis can lose the key, and a paused process can outlast its hold.
//     Package redlatch lists all the conditions for the [guarantees].
//
// # Sharing the lock with Java
//
// This is the same lock as getMultiLock(name, values) in Redisson 3.38 and later. All processes
// must encode the values the same way; otherwise they silently acquire different locks. [New] is
// for Java clients with StringCodec, and [NewWithCodec] for others, such as those with Redisson's
// default; see package codec.
//
// # Data in Redis
//
// One hash has three fields for each value (§11 of the [protocol]): its holder, the hold count, and
// its expiry time. The scripts compare that time, value by value, with the server's clock. A Java
// client compares with its own clock. The watchdog tolerates a difference of less than two thirds
// of LockWatchdogTimeout. A fixed lease can expire early, by as much as the clocks differ.
//
// # Re-entry
//
// An owner can re-enter a lock with exactly the same values. If the values only overlap with a set
// that it holds, the call fails immediately with redlatch.ErrReentry instead of deadlocking;
// Redisson would allow it. To tell sets apart, the owner field ends with a marker derived from the
// values, which Java ignores.
//
// # Order of waiters
//
// Waiters for the same set of values are served as in package rlock: Go processes take turns in
// order of arrival, and a client serves its waiters in order, except under overload.
//
// Waiters for different sets are not ordered. If another client keeps an overlapping set of values
// busy, a wait can take over half a second even if all holds are short. If the waiter's round trip
// is over 30 ms, the waiter catches that client's pauses only by chance, which can take dozens of
// holds. If those holds last over 5 s, the wait can last for as long as that client stays busy.
//
// # Lease
//
// Only Extend shortens the expiry in Redis. ForceUnlock takes the values from whoever holds any. A
// holder that loses only some values loses the whole hold. Inspect and HoldCount count holds of all
// values: a holder with a count of 0 holds only some of them, or holds them within another set of
// values.
//
// A renewed hold stays renewed after a re-entry with a lease. But constant re-entries with short
// leases delay the renewal, so a stall can then lose the lock.
//
// # Names
//
// Do not share a name between grouped locks and other kinds. A grouped lock returns
// redlatch.ErrWrongType if its name is in use by a plain or read/write lock, regardless of
// config.Config.SkipKindCheck. The reverse is checked too. A plain lock in Java waits until the
// whole hash is gone.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
// [guarantees]: https://github.com/redlatch/redlatch/blob/main/docs/guarantees.md#exclusion
package grouped
