// Package rwlock is the read/write lock: the counterpart of Redisson's RReadWriteLock. Many owners
// read at a time, or one writes.
//
// # What is guaranteed
//
// While an owner holds the write side, no other owner holds either side. An owner can enter each
// side several times. A writer may take the read side too, and keep it when it releases the write
// side: then readers can enter and writers can't (a downgrade). The release cancels the writer's
// context, so the example gives the reader a context of its own.
//
// # What is not
//
// A reader can't become a writer. Asking for the write side while holding only the read side is
// redlatch.ErrReentry at once, since the owner would wait for itself. In one client, waiting
// writers get the lock in the order of their calls, except that waiters with too little time left
// can be skipped, as at a plain lock. Between clients, the order is not guaranteed.
//
// # Readers and writers take turns
//
// A new reader lets an earlier writer in, whether that is in Go or Java, as with sync.RWMutex. So
// that a read nested in another owner's read can't deadlock, those who wait pass the writer after
// 2 s, then after 4 s more, and so on. A re-entry and a single attempt never yield. Writers leave
// waiting readers their turn. Java readers never yield, and can starve writers.
//
// # Data in Redis
//
// The raw name is a hash. Its field mode is "read" or "write". Each reader has a field "<owner>",
// the writer "<owner>:write", with the hold count. Each reader has a marker, the key
// {name}:<owner>:rwlock_timeout:1, whose TTL is the longest lease of its read holds. (Redisson has
// one for each hold, and reads Redlatch's as its own.) Messages go to redisson_rwlock:{name}: "0"
// when the last reader leaves, "1" when a writer does (§6 of the [protocol]). When a writer leaves
// but keeps read holds, Redisson publishes nothing. Redlatch publishes "1", so that other readers
// enter without waiting for the TTL. Readers count the waiting writers by a "2", which Redisson
// ignores.
//
// # Lease
//
// The hash lives as long as the longest read hold. The release of a read hold shortens it to the
// longest that is left, in Redisson too. Redlatch leaves the hash alone while the same owner holds
// the write side. Entering the write side again adds the new lease to the time that is left. Each
// reader's watchdog renews its own holds only, so that the holds of a crashed reader expire. The
// lock expires with the last live hold. With more than eight holds, a reader that leaves or a
// writer that is refused removes the dead readers: it lists all, and each script looks at eight.
// That is done at most once in as many milliseconds as there are readers (20 to 5000).
//
// Shortening takes a second request, which a reader saves if another one's lease expires later than
// its own, and has at most twice as much left. If that request fails, or a reader enters just
// before it, crashed readers can keep the lock until the released lease would have expired.
//
// A Java reader's watchdog sets the TTL of the hash to its own lockWatchdogTimeout, even if other
// readers have longer leases. So beside Java readers, keep read leases within that timeout.
// Otherwise a writer could get in while a read hold still seems valid.
//
// # Failure handling
//
// As described in package redlatch. A plain, fair or fenced lock, or a grouped multi-lock, under
// the name is redlatch.ErrWrongType at once, unless config.Config.SkipKindCheck is set: then a
// reader or writer enters beside its holder, as in Redisson.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
package rwlock
