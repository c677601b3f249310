// Package rlock is the plain lock: one owner at a time does the work, in all processes that use the
// same Redis and the same name. Start with this kind of lock.
//
//	lock := rlock.New(client, "lock:order:1001") // the client is from redlatch.Open
//	err := redlatch.Run(ctx, lock, func(ctx context.Context) error {
//		return pack(ctx) // ctx is cancelled when the client learns that the lock is lost
//	}, redlatch.WithWait(5*time.Second))
//
// [redlatch.Run] waits for the lock, renews it during the work, and releases it afterwards. Run
// returns the error of the work, or redlatch.ErrLost if the lock was lost meanwhile. If the lock is
// still busy after the wait limit, the work does not run, and the error matches
// redlatch.ErrNotAcquired. Without a limit, Run waits for a busy lock until ctx ends.
//
// Each call is an owner of its own, so the goroutines of one process exclude each other too. But a
// call with the work's context re-enters the lock, which is free after as many releases. The name
// is a key in Redis, so give it a prefix such as "lock:" that your data does not have.
//
// # What is not guaranteed
//
//   - Redis can lose a lock in a restart, an eviction or a failover, and then lets a second owner
//     in. Package redlatch lists all conditions of the [guarantees].
//   - Work that is paused, or that ignores its context, can go on after the lock has passed to the
//     next owner. If a late write would do harm, use package fencedlock.
//   - The lock of a crashed process stays until its lease ends, which takes up to 30 s by default.
//   - Calls do not get the lock in strict order, and no wait has an upper bound. For first come,
//     first served, use package fairlock.
//
// # Order of waiters
//
// Waiting Go processes take turns in order of arrival. A process has one place in the wait list for
// all its calls. During its turn, the process passes the lock among its own waiters, within the
// bounds of config.Config.HandOffLimit and HandOffWindow, and then goes to the end of the list. So
// a call can acquire the lock before an earlier call from another process. Java services,
// re-entries and single attempts, such as TryLock without a wait, skip the wait list. A process
// that is slow to take its turn can be overtaken. A dead waiter in the list costs the others about
// 30 ms, and a waiter that gives up costs them nothing.
//
// One client serves its waiters in the order of their calls, except in an overload. The client then
// skips waiters that have too little time left (config.Config.LoadShedding), and moves waiters that
// will probably give up soon to the back. The page on [busy locks] has the exact rules.
//
// # Sharing the lock with Java
//
// The lock is the RLock of Redisson's getLock. [Spin] and [NonReentrant] make it Redisson's spin
// lock or its non-reentrant lock. All three exclude each other on one name.
//
// # Data in Redis
//
// The lock is a hash with one field, the owner, whose value is the hold count. Its TTL is the
// lease. §1 and §3 of the [protocol] have the keys, the channel and the messages.
//
// Use each name for one kind of lock. Fenced and fair locks use the same hash, so they and the
// plain lock keep each other out. A read/write lock or a grouped lock under the name is
// redlatch.ErrWrongType at once, unless config.Config.SkipKindCheck is set. Redisson does not check
// the kind: a Java reader can enter beside the holder of a plain lock. That holder gets
// redlatch.ErrLost at its next renewal or confirmation.
//
// # Lease
//
// A re-entry with WithLease or WithMaxHold resets the lease, even to a shorter one, and the owner's
// other holds then expire earlier too; ValidUntil says when. A release that leaves other holds
// starts that lease anew. Redisson does the same only if all calls use one RLock object. A re-entry
// without these options, and its release, neither shorten an earlier lease from WithLease or Extend
// nor start it anew. After such a re-entry, even a failed one, no release starts that lease anew.
// The watchdog renews in time for the shortest lease.
//
// # Failure handling
//
// As described in package redlatch. A key that is not a hash is redlatch.ErrWrongType at once, but
// see config.Config.WaitForStringLocks. A name whose keys would lie in different slots of a cluster
// works on a single server only; config.SlotSafe finds such names.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
// [guarantees]: https://github.com/redlatch/redlatch/blob/main/docs/guarantees.md#exclusion
// [busy locks]: https://github.com/redlatch/redlatch/blob/main/docs/busy-locks.md
package rlock
