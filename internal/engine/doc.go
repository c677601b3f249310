// Package engine does the work of a client, for all kinds of locks. It has one way to acquire, one
// wait queue per lock, one watchdog, and one way to settle requests in doubt. A [kinds.Kind] says
// what is different between the kinds. Package request sends the scripts.
//
// # Where to start
//
//   - Lock: [Engine.Acquire] → waitAndTry → attempt → ask → sendAcquire, which sends the kind's
//     Acquire; grant makes the hold
//   - a renewal: watch → renewAll → renewBatches, which sends the kind's Renew; renewed applies the
//     answer
//   - Unlock: [Hold.Unlock] → releaseOrHandOff → sendRelease, which sends the kind's Release with
//     the hold count that is left
//
// Only scripts delete a lock's key, and Redis itself when the lease is over. The release script
// deletes it when the count is 0: see lua/release.lua for the plain lock.
//
// # State
//
// One mutex guards everything. A holding is all that the client knows about one owner and one lock:
// the owner's holds, the request slot, and a record of what the server has and until when that can
// be trusted (package belief). A wait queue has the waiters of one lock in order. The schedule has
// the holdings by the time of their next event. The mutex is held for a short time, never
// during a request, nor while a callback runs. Whoever looks at many holdings gives it to others in
// between.
//
// # Acquiring
//
// Only the first waiter of a wait queue asks the server. It tries, subscribes to the channel, tries
// again when the server has confirmed the subscription, and sleeps until a message, the TTL, or the
// fallback poll. Then it tries again. When a waiter leaves, the next one becomes the first and
// tries at once. So no wake-up is lost when the waiter that got it leaves. Where all waiters must
// ask, as for read locks and fair locks, each owner has a wait queue of its own.
//
// # Request slots
//
// Requests that set an owner's count run one after the other: each needs the request slot of its
// holding. So the count after each of them is known, and the scripts set it instead of adding to
// it: a request that runs twice counts once.
//
// Renewals do not need the slot. The record has an epoch, which grows with each change. If it has
// grown since a renewal was sent, the answer to the renewal is ignored, and a new one is sent soon.
//
// # In doubt
//
// Every request that sets a count names a latch, a key of its own. If that key exists, the request
// has no effect. When the answer to a request is lost, its owner is in doubt. The resolver settles
// that in the background: one script writes the latch, which blocks the request from then on, and
// reads the owner's count. Then the resolver releases what the server has beyond the holds of this
// client. It does the same for releases that failed, and for grants that nobody wants any more.
// Until then, the owner's next acquisition waits. Answers to its renewals are ignored as long as a
// lost request can still run.
//
// # The end of a call
//
// A call ends at most a moment after its caller's context. The rest happens in the background.
//
// # Hand-off
//
// A release can give the lock directly to the first waiter of the wait queue. The waiter's hold
// becomes live before its owner's request slot is free. So the owner's next request counts it.
//
// A plain lock can pass on without a request. Both owners must be fresh: their calls have made
// them. Both holds must have the watchdog's lease, and enough of it must be left. Redis still has
// the first owner. In this client, the number of passes tells the two owners apart.
//
// A fair lock goes to the next waiter in the queue in Redis. As long as that one is of this client,
// the others here do not listen: see fairHeld.
//
// # Time
//
// Trust counts from before a request was sent. A hold looks at the clock before it says that it is
// live, and so does the watchdog before it does anything else. So a process that was stopped
// notices at once which of its holds have ended.
package engine
