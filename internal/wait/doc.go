// Package wait lets calls wait for something in Redis: ask, listen, sleep, ask again, in order. It
// knows no holds and no scripts. A [Call] makes the attempts, and each has an [Outcome].
//
// The package has no mutex of its own. It works under that of the session, as its caller does, so
// that one step can change both a waiter and what it waits for.
//
// # Asking
//
// Calls with the same [Key] stand in one queue, and only the first one asks the server. It tries,
// subscribes to the channel, tries again when the server has confirmed the subscription, and sleeps
// until a message, the TTL, or the fallback poll. Then it tries again. When a waiter leaves, the
// next one becomes the first and tries at once. So no wake-up is lost when the waiter that got it
// leaves. Where all waiters must ask, each owner has a key of its own.
//
// A waiter whose subscription is not confirmed polls. At the wait limit, verdict.go decides whether
// the call has met another owner or an outage.
//
// # Offers
//
// Another call of the same client can give the first waiter what it waits for. That may take a
// request, during which the waiter's context can end.
//
//	          OfferLocked            EndOfferLocked(true)
//	Waiting ──────────────► Offered ──────────────────────► Served
//	 │ ▲ ▲                   │   │                           │ │
//	 │ │ └───────────────────┘   │ Leave, after its moment   │ │ CollectLocked
//	 │ │ EndOfferLocked(false)   │                           │ │
//	 │ └─────────────────────────┼───────────────────────────┘ │ while it is in the queue
//	 │ Leave                     ▼                             │
//	 └───────────────────────► Gone ◄──────────────────────────┘ after it has left
//
// A waiter whose context ends leaves the queue at once, so it gets no new offer. If an offer is
// under way, [Waiter.Leave] waits for it, until session.Overrun after the context has ended. Then
// one of two things is true:
//
//   - The waiter is Served. Its call collects what it got, and returns it or gives it back.
//   - The waiter is Gone. If the offer still succeeds, who made it sees that, and gives it back.
//
// So exactly one of the two calls is responsible for it.
//
// # The line
//
// A lock goes to whoever asks first after its release, which starves the slow and the distant. So
// the first waiter of a queue also stands in a line in Redis, and asks when that calls it. Package
// line has the rules. line.go connects them: it gives each attempt its terms, passes the messages
// on, and leaves the line when the queue ends. A fair lock has its own order in Redis, and a latch
// needs none. Their waiters ask after each message.
package wait
