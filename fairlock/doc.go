// Package fairlock is the fair lock: the counterpart of Redisson's. Owners get it in the order in
// which they came, across all processes and both languages.
//
// # What is guaranteed
//
// At most one owner holds the lock. That owner may enter it several times. All waiters are in one
// queue in Redis, and its head gets the lock. A waiter gives up when its wait limit expires, its
// context is done, or its client closes. It leaves the queue before its call returns, or, if the
// server can't be reached, as soon as it can.
//
// # What is not
//
// A waiter that crashes stays in the queue until its deadline: W after it could have got the lock,
// where W is its wait limit, or else config.Config.FairLockWaitTimeout. In Redisson, the waiters
// behind it wait that long, and the delays of several dead waiters add up. Redlatch removes them
// sooner: once the lock has been free for one fallback poll and the head of the queue is not
// subscribed, it drops all waiters of the head's client. A live Java waiter that loses its
// subscription for that long is dropped too.
//
// Mixing wait limits on one lock makes other waiters' deadlines earlier, in Redisson too (§14 of
// the [protocol]). A live waiter that is dropped for this reason rejoins at the end of the queue,
// within one fallback poll.
//
// The answer to an acquisition can be lost with the connection. Then the lock is given back, and
// its waiter joins the end of the queue.
//
// Each acquisition moves the deadlines of all waiters. Where 32 or more waiters of Redlatch are
// next, one move serves several acquisitions, so their average cost does not grow with the queue.
// If all of those crash and only Java is left, their delays add up to at most a fifteenth more,
// given equal wait limits. Java's acquisitions, and waiters that give up, walk the whole queue.
//
// A TryLock without a wait does not join the queue, and is refused while another owner is queued. A
// TryLock that removes a dead waiter takes 0.3 s longer.
//
// # Data in Redis
//
// The raw name is a hash as in package rlock. redisson_lock_queue:{name} is the list of waiting
// owners. redisson_lock_timeout:{name} is the sorted set of their deadlines, in milliseconds of the
// server's clock. Each waiter listens on a channel of its own,
// redisson_lock__channel:{name}:<owner>, on which a release publishes "0" for the head of the queue
// (§5 of the [protocol]). While another owner of the same client holds the lock, a waiter does not
// listen for the first 20 ms: it expects a hand-off. While a free lock waits for its head,
// redisson_unlock_latch:{name}:head says since when, and the same name with :deferred has the moves
// that are put off. Only Redlatch reads these two, and they have a TTL.
//
// # Lease
//
// As in package rlock.
//
// # Failure handling
//
// As described in package redlatch, and for a lock of another kind in package rlock. A waiter
// behind a head that may be dead asks again when the head is to be dropped, and while the lock is
// free after a second at the latest. The queue and the deadlines have no TTL. They stay after a
// crash of all processes, and the first caller that comes later removes them once they expire.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
package fairlock
