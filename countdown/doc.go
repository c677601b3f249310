// Package countdown implements Redisson's RCountDownLatch: a counter that some processes decrement
// while others wait for it to reach 0. Go and Java can share a latch.
//
//	loaded := countdown.New(client, "lock:loaded")
//	loaded.TrySetCount(ctx, 3)
//	loaded.CountDown(ctx) // in each of three workers
//	loaded.Wait(ctx)      // wherever their results are needed
//
// A latch that was never set is open, so set it before anybody waits. It has no lease: if a worker
// crashes before its CountDown, the latch stays closed, so give Wait a deadline. A waiter can miss
// the opening of a latch that is immediately set again, as in Java. Use a new name for each round.
//
// Every call to CountDown counts, so a message that is delivered to a worker twice opens the latch
// early. Call CountDown inside redlatch.Run, because a draining client may be closed once Run has
// returned.
//
// Java's delete does not wake waiters, so Java can reset a latch with delete and trySetCount. After
// a delete alone, a waiter proceeds at its next poll, within config.Config.FallbackPoll.
// [Latch.Delete] wakes all waiters.
//
// Each CountDown is applied exactly once, even if its reply is lost or no replica acknowledges it.
// If the ACL rejects a change, nothing is modified. If there are replicas, a call returns once they
// have received the change, just as when acquiring a lock.
//
// All errors have the type *redlatch.Error. In addition to the errors listed for each method, they
// can match ctx.Err(), redlatch.ErrUnavailable, ErrNotReplicated, ErrClosed, ErrWrongType or
// ErrBadName. A call returns at most 0.1 s after its ctx is done.
package countdown
