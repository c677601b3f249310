// Package engine has the locks of a client, of all kinds: their holds, one watchdog, and one way to
// settle requests in doubt. A [kinds.Kind] has what is different between the kinds, and order.go
// what the fair lock does differently. Package session has the servers and the life of the client.
// Package wait decides when a call makes an attempt.
//
// # Where to start
//
//   - Lock: [Engine.Acquire] → run → wait.Waiter.Wait → Attempt → tryAcquire → requestRelocking →
//     sendRelocking, which sends the kind's Acquire; grantLocked makes the hold
//   - a renewal: session.Watchdog.Run → handleDue → renewAll → renewBatches, which sends the kind's
//     Renew; renewed applies the reply
//   - Unlock: [Hold.Unlock] → run → releaseOrHandOff → requestRelocking → sendRelocking, which
//     sends the kind's Release with the hold count that is left
//   - Resume: [Engine.Resume] → run → takeRelocking → transferRelocking, which sends the kind's
//     Transfer; it has no waiter
//
// A script goes through package session, which gives it a time limit, to package topology, which
// finds its master. A conn.Server has three connections. A grant that replicas must acknowledge
// takes the WAIT ("exclusive") connection. Any other request takes the synchronous ("lone")
// connection if no request is in flight, and otherwise the shared connection.
//
// Only scripts delete a lock's key, and Redis itself when the lease is over. The release script
// deletes it when the count is 0: see lua/release.lua for the plain lock.
//
// # State
//
// The session's mutex guards everything. A holding is all that the client knows about one owner and
// one lock: the owner's holds, the request slot, and a record of what the server has and until when
// that can be trusted (package belief). The watchdog has the holdings by the time of their next
// event. The mutex is held for a short time, never during a request, nor while a callback runs.
// Whoever looks at many holdings gives it to others in between. Holds are lost in loseSomeLocked
// only, and their holders are notified when the mutex is released.
//
// A function with the suffix Locked needs the mutex, and keeps it to its end. One with the suffix
// Relocking needs it too, but releases it in between: after its call, anything may have changed.
//
// A call of Unlock (unlock.go) begins in one of three states, by what it finds:
//
//	a live hold             releasing ─┬─► passedOn    a waiter has the lock, without a request
//	                            │      └─► confirmed   the server has released the last hold
//	                            └ stays so if holds are left, or another request has done the work
//	a lost hold             cleaningUp                 it releases what the server may still have
//	an unconfirmed release  repeating                  it only waits for the resolver
//
// The renewal of a holding (renewal.go), which is a routine one or a check:
//
//	            plan             send              plan
//	unplanned ───────► planned ───────► inFlight ───────► replanned
//	  ▲  ▲     skip     │   ▲              │                  │
//	  │  └──────────────┘   └──────────────┼───── answer ─────┘
//	  └──────────── answer ────────────────┘
//
// # Request slots
//
// Requests that set an owner's count run one after the other: each needs the request slot of its
// holding. So the count after each of them is known, and the scripts set it instead of adding to
// it: a request that runs twice counts once. A call has the request slot from acquireSlotRelocking
// to its deferred releaseSlotLocked.
//
// Renewals need no request slot. The record has an epoch, which grows with each change. If the
// epoch has grown since a renewal was sent, the reply is ignored, and the renewal is repeated soon.
//
// # In doubt
//
// When the reply to a request is lost, the request may have run, or may still run. Its owner is
// then in doubt. The client never guesses, and never adopts a grant that it has not seen:
//
//  1. change.concludeLocked gives the owner to the resolver, and the attempt fails.
//  2. resolver.block writes the request key, a tombstone that is unique to the request, and reads
//     the owner's hold count in the same script. A request that finds its tombstone does nothing.
//  3. resolver.releaseExcess lowers that hold count to the owner's live holds in this client. So a
//     lock that the request has taken is free again.
//  4. The owner's next attempt has waited in acquireSlotRelocking, and now sends a new request.
//
// The resolver works in the background, also after the call has returned. It repeats failed
// releases too, and releases grants that arrive after their caller has given up. Replies to the
// owner's renewals are ignored for as long as a lost request can still run.
//
// # The end of a call
//
// A call ends within twice session.Overrun after its caller's context, or up to a second later if
// it must leave a fair queue. The resolver does the rest.
//
// # Hand-off
//
// A release can give the lock directly to the first waiter of the wait queue: an offer, in the
// words of package wait. The waiter's hold becomes live before its owner's request slot is free. So
// the owner's next request counts it.
//
// A plain lock can pass on without a request. Both owners must be fresh: their calls have made
// them. Both holds must have the watchdog's lease, and enough of it must be left. Redis still has
// the first owner. In this client, the number of passes tells the two owners apart.
//
// A fair lock goes to the next waiter in the queue in Redis. As long as that one is of this client,
// the others here do not listen: see fairHeld.
//
// # Tickets
//
// Detach gives the lock to an owner that only its ticket names, and Resume takes it over from that
// one: see ticket.go and resume.go. A lost answer is no reason to release here, so these two repeat
// their request while they have the slot. Only a call that fails leaves the rest to the resolver.
//
// # Time
//
// Trust counts from before a request was sent. A hold looks at the clock before it says that it is
// live, and so does the watchdog before it does anything else. So a process that was stopped
// notices at once which of its holds have ended.
package engine
