// Package grouped takes some values of one name as one lock: the counterpart of Redisson's
// getMultiLock(name, values), 3.38 and later. [New] is for Java clients with StringCodec, and
// [NewWithCodec] for others, such as those with Redisson's default.
//
// # Overview
//
// Locks of one name exclude each other where they have a value in common, and only there. All
// values are taken by one script, all of them or none. So no caller waits while it holds a part, no
// order needs to be kept, and up to [MaxValues] values need one key only.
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
// that it holds, the call fails at once with redlatch.ErrReentry instead of deadlocking; Redisson
// would allow it. Take all the values in one lock instead. To tell sets apart, the owner field ends
// with a mark of the values, which Java ignores.
//
// # Order
//
// Waiters for the same values get them in the order of their calls within a client, except that
// waiters with too little time left can be skipped, as at a plain lock. Between locks, and between
// clients, there is no order: a waiter can wait long while others take its values one after the
// other. Beside a client that keeps an overlapping set of values busy, a wait can take over half a
// second even if all holds are short. If the waiter's round trip is over 30 ms, the waiter meets
// that client's pauses only by chance, which can take dozens of holds. If those holds last over
// 5 s, the wait can last for as long as that client stays busy.
//
// # Lease
//
// A re-entry with a shorter lease leaves the expiry in Redis unchanged, as in Redisson, and
// ValidUntil too. ForceUnlock takes the values from whoever holds any. A holder that loses only a
// part finds out at the next renewal. Inspect and HoldCount count holds of all values: a holder
// with the count 0 has a part of them, or holds them within another set of values.
//
// # Names
//
// Use a name for grouped locks alone. A grouped lock on the name of a plain or read/write lock is
// redlatch.ErrWrongType, whatever config.Config.SkipKindCheck says. The reverse is checked too. A
// plain lock in Java waits until the whole hash is gone.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
package grouped
