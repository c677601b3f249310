// Package rlock is the plain lock: the counterpart of Redisson's RLock. Options make it the
// counterpart of Redisson's spin lock or of its non-reentrant lock. All of them exclude each other
// on one name.
//
// # What is guaranteed
//
// At most one owner holds the lock. That owner may enter it several times, and leaves it with as
// many releases. The waiters of one client get the lock in the order of their calls. But when many
// calls time out, the client skips waiters that have too little time left
// (config.Config.LoadShedding). And if waiters keep giving up during their requests, those that are
// about to give up go to the back. The lock may pass directly from a holder to a waiter, within the
// bounds of config.Config.HandOffLimit and HandOffWindow. After that, the client goes to the end of
// a line in Redis, behind the other waiting processes. Their order is not guaranteed: Java and
// single attempts ignore the line.
//
// # Data in Redis
//
// The raw name is a hash with one field, the owner, whose value is the hold count. Its TTL is the
// lease. Messages go to redisson_lock__channel:{name}: "0" when the lock becomes free (§1 and §3 of
// the [protocol]).
//
// Redisson's fenced and fair locks use the same hash: give each name to one kind. These kinds keep
// each other out. A read/write lock or a grouped multi-lock under the name is redlatch.ErrWrongType
// at once, unless config.Config.SkipKindCheck is set. Redisson does not check the kind: a Java
// reader can enter beside the holder of a plain lock. That holder gets redlatch.ErrLost at its next
// renewal.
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
package rlock
