// Package waitlist holds the client's rules for the wait list in Redis, which orders the clients
// that wait for a lock or for permits. The caller reports attempts, replies and messages, each with
// its time, and the package computes when a waiter must try next. It does no I/O and has no mutex.
//
// The scripts in lua/waitlist keep the list itself, and docs/contributing/turns.md explains
// their rules. The list only delays attempts, and never decides who holds a lock. So a mistake in
// this package costs time or order, but never mutual exclusion.
//
// # A waiter
//
// A [Place] is in one of four states. In heldBack, the lock is free, but the list keeps it for
// another client. From each state, an attempt leads back to attempting.
//
//	            ┌── the lock is taken ────────► waiting ──┐
//	            │                                ▲   │    │
//	attempting ─┤      messages of the wait list │   │    ├── rule 1 ──► notified
//	            │                                │   ▼    │
//	            └── another client is first ──► heldBack ─┘
//
// These rules decide when the waiter tries:
//
//  1. A waiter tries immediately when the list notifies it, when it is first in the list and
//     receives a release, and when it finds that the list has lost its entry.
//  2. After a release, the other waiters expect a message that reports another client's attempt.
//     If none comes, they try themselves: the second waiter after half of [Grace], and later
//     waiters after all of it.
//  3. A waiter in the state heldBack tries at the time that the script's reply gave.
//  4. A message of the list carries the new holder's TTL, and the waiter tries when that TTL
//     expires. If Redis refuses the subscription to these messages, the waiter tries after each
//     release, and every [Stall].
//
// A process keeps its place after a failed request, and a waiting writer keeps its place through a
// stall of 0.5 s. The list keeps a spin lock free for the next poll of its first waiter, which
// wastes at most a fifth of the lock's time.
//
// # A client
//
// A turn lasts from a grant by Redis, through any hand-offs within the client, to the release in
// Redis. A caller that locks in a loop has no waiter between its holds, and so no Place. [Turns]
// therefore remembers how the client's latest turn at each lock ended:
//
//  5. An attempt right after a turn goes to the end of the list. If another client received the
//     release message, the script counts the subscribers, to find waiters that do not use the
//     list. A waiter for another [Side], such as a writer after a reader's turn, keeps its place.
//  6. After a second of such attempts, the client leaves the lock free for 15 ms, for waiters
//     that the script cannot count, such as pollers. A distant waiter misses that pause.
//  7. A lock counts as shared with other processes for two seconds after a refusal. If its waiters
//     poll, each release then goes through Redis instead of a hand-off, as in Java. So does each
//     release of a write lock, for a second after a refusal has reported unlisted clients.
//  8. The client's first reader, and then one reader in each [Grace], checks for a waiting writer
//     that does not use the list, such as a Java process.
//
// # Overlapping groups
//
// Each group of a grouped lock has its own list. So a busy client knows the waiter for an
// overlapping group only as a subscriber, and pauses for [Grace] at most. An attempt that a distant
// waiter sends after the release message arrives when that pause is over. While others wait for any
// value of the name, a client that keeps taking the same values pauses about twice a second.
//
//  9. A distant waiter that is first in its list, and whose values keep going to other owners, also
//     tries between releases, until an attempt arrives within a pause. It stops when the values no
//     longer change hands.
//  10. Of a client's waiters that one value blocks, only one tries after a release. Package wait
//     gives each of them its [Duty].
package waitlist
