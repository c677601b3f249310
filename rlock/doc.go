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
// done. An outage that outlasts the client's retries ends the wait with redlatch.ErrUnavailable.
//
// The name is a key in Redis, so give it a prefix such as "lock:" that your data does not use.
//
// # What is guaranteed
//
// While a hold is valid, no other owner holds the lock, in Go or Java. The [guarantees] state the
// conditions, and what every kind of lock does about leases, outages and failovers.
//
// Each call is a separate owner, so the goroutines in one process exclude each other too. However,
// a call with your function's context re-enters the lock, one goroutine at a time. The lock becomes
// free once every acquisition has been released.
//
// # What is not guaranteed
//
//   - Redis can lose a lock in a restart, an eviction or a failover, and then lets a second owner
//     in. The manual lists every known cause of [two owners].
//   - Code that is paused, or that ignores its context, can keep running after the lock has passed
//     to the next owner. If a late write would do harm, use package fencedlock.
//   - The lock of a crashed process remains until its lease expires, which takes up to 30 s by
//     default.
//   - Calls do not acquire the lock in strict order, and there is no upper bound on the wait. For
//     first come, first served, use package fairlock.
//
// # Order of waiters
//
// Go processes take turns in order of arrival. During its turn, a process passes the lock among its
// own waiters, within the bounds of config.Config.HandOffLimit and HandOffWindow. A call can
// therefore acquire the lock before an earlier call from another process. Java services, re-entries
// and single attempts, such as TryLock without a wait, do not wait for a turn.
//
// One client serves its waiters in the order of their calls, except under overload. The page on
// [busy locks] gives the exact rules.
//
// # Sharing the lock with Java
//
// This is the same lock as the RLock returned by Redisson's getLock. [Spin] and [NonReentrant] turn
// it into Redisson's spin lock or its non-reentrant lock. All three exclude each other if they have
// the same name.
//
// In Java, the owner is a thread, and its code is not told when the lock is lost. The manual lists
// the other [differences].
//
// Use each name for one kind of lock. Go returns redlatch.ErrWrongType if it finds a read/write
// lock or a grouped lock, but Redisson does not check the kind. A Java reader can therefore enter
// while a plain lock is held, and the plain lock's holder gets redlatch.ErrLost at its next renewal
// or confirmation.
//
// # Data in Redis
//
// The lock is a hash with one field, the owner, whose value is the hold count. Its TTL is the
// lease, and releases are published on redisson_lock__channel:{name}. Other data, such as the order
// of the waiting processes, is in keys that begin with "redisson_unlock_latch:" and expire
// automatically. §1 and §3 of the [protocol] have the details.
//
// [guarantees]: https://github.com/redlatch/redlatch/blob/main/docs/guarantees.md
// [two owners]: https://github.com/redlatch/redlatch/blob/main/docs/two-owners.md
// [busy locks]: https://github.com/redlatch/redlatch/blob/main/docs/busy-locks.md
// [differences]: https://github.com/redlatch/redlatch/blob/main/docs/migration-java.md
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
package rlock
