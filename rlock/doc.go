// Package rlock provides the plain lock: one owner holds it at a time, across all processes that
// use the same Redis and the same name. Start with this kind of lock.
//
//	lock := rlock.New(client, "lock:order:1001") // the client is from redlatch.Open
//	err := redlatch.Run(ctx, lock, func(ctx context.Context) error {
//		return pack(ctx) // ctx is cancelled when the client learns that the lock is lost
//	}, redlatch.WithWait(5*time.Second))
//
// [redlatch.Run] waits for the lock, renews it while your function runs, and releases it
// afterwards. Run returns your function's error, or redlatch.ErrLost if the lock was lost in the
// meantime. If the lock is still busy after the wait limit, your function is not called and the
// error matches redlatch.ErrNotAcquired. Without a limit, Run waits for a busy lock until ctx is
// done.
//
// Each call is a separate owner, so the goroutines in one process exclude each other too. However,
// a call with your function's context re-enters the lock, which becomes free once every acquisition
// has been released. The name is a key in Redis, so give it a prefix such as "lock:" that your data
// does not use.
//
// # What is not guaranteed
//
//   - Redis can lose a lock in a restart, an eviction or a failover, and then lets a second owner
//     in. Package redlatch lists all conditions of the [guarantees].
//   - Code that is paused, or that ignores its context, can keep running after the lock has passed
//     to the next owner. If a late write would do harm, use package fencedlock.
//   - The lock of a crashed process remains until its lease expires, which takes up to 30 s by
//     default.
//   - Calls do not acquire the lock in strict order, and there is no upper bound on the wait. For
//     first come, first served, use package fairlock.
//
// # Order of waiters
//
// Waiting Go processes take turns in order of arrival. A process has one place in the wait list for
// all its calls. During its turn, the process passes the lock among its own waiters, within the
// bounds of config.Config.HandOffLimit and HandOffWindow, and then goes to the end of the list. A
// call can therefore acquire the lock before an earlier call from another process. Java services,
// re-entries and single attempts, such as TryLock without a wait, skip the wait list. A process
// that is slow to take its turn can be overtaken. A dead waiter in the list costs the others about
// 30 ms, and a waiter that gives up costs them nothing.
//
// One client serves its waiters in the order of their calls, except under overload. The client then
// skips waiters that have too little time left (config.Config.LoadShedding), and moves waiters that
// will probably give up soon to the back. The page on [busy locks] gives the exact rules.
//
// # Sharing the lock with Java
//
// This is the same lock as the RLock returned by Redisson's getLock. [Spin] and [NonReentrant] turn
// it into Redisson's spin lock or its non-reentrant lock. All three exclude each other if they have
// the same name.
//
// # Data in Redis
//
// The lock is a hash with one field, the owner, whose value is the hold count. Its TTL is the
// lease. §1 and §3 of the [protocol] describe the keys, the channel and the messages.
//
// Use each name for one kind of lock. Fenced and fair locks use the same hash, so they and the
// plain lock exclude each other. If a read/write lock or a grouped lock is using the name, calls
// fail immediately with redlatch.ErrWrongType, unless config.Config.SkipKindCheck is set. Redisson
// does not check the kind: a Java reader can enter while a plain lock is held. The plain lock's
// holder then gets redlatch.ErrLost at its next renewal or confirmation.
//
// # Failure handling
//
// See package redlatch. If the key is not a hash, calls fail immediately with
// redlatch.ErrWrongType, but see config.Config.WaitForStringLocks. A name whose keys would belong
// to different cluster slots works only on a single server; config.SlotSafe finds such names.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
// [guarantees]: https://github.com/redlatch/redlatch/blob/main/docs/guarantees.md#exclusion
// [busy locks]: https://github.com/redlatch/redlatch/blob/main/docs/busy-locks.md
package rlock
