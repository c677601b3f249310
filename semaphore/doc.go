// Package semaphore admits up to N holders at a time. It implements both of Redisson's semaphores,
// and Go and Java can share either one.
//
// Use [NewExpirable] unless Java already uses the other kind. Its permits are holds, just like a
// lock's: they are renewed while your function runs, and are returned automatically after a crash.
//
//	exports := semaphore.NewExpirable(client, "lock:exports", semaphore.Total(5))
//	err := redlatch.Run(ctx, exports, export)
//
// [New] returns a plain counter. Its permits have no owner, so those taken by a process that
// crashes are lost for good. Use it for permits that one process consumes and another produces,
// such as items in stock.
//
// The two must not share a name. Nothing in Redis distinguishes them from each other, or from any
// other integer under that name.
//
// # Waiting
//
// Waiters from all Go processes are served in the order of their calls, so a waiter that needs
// several permits holds back those behind it. Because those may hold the permits that it is waiting
// for, they overtake it after 2 s or more, and then at doubling intervals. On a [Semaphore], such a
// waiter never holds anybody back for more than 2 s, and never causes a call to fail. Java's
// waiters get their own turns. Java and single attempts ignore the order. Only a process's oldest
// call has a place in the wait list, so later calls from other processes can overtake the rest of a
// distant process's backlog. As with a plain lock, waiters with too little time left can be
// skipped.
//
// # Errors
//
// All errors have the type *redlatch.Error. In addition to the errors listed for each method, they
// can match ctx.Err(), redlatch.ErrUnavailable, ErrNotReplicated, ErrClosed, ErrWrongType or
// ErrBadName. A call returns at most 0.1 s after its ctx is done.
//
// Each call is applied at most once, even if its reply is lost or no replica acknowledges it. If
// the ACL rejects a change, nothing is modified. After an error:
//
//   - A call to acquire permits has acquired none. The client returns any that the server granted.
//     For a [Semaphore], it must reach the server within 5 minutes to do so, and logs a message if
//     it cannot.
//   - A call to add or release permits has had no effect, unless the error is redlatch.ErrPending.
//     In that case the client completes it in the background, so it must not be repeated. These
//     calls take effect even if ctx is already done.
//   - A call that sets or deletes something may have taken effect, and can be retried.
package semaphore
