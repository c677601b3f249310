// Package waitlist has a client's rules for the line of waiters in Redis. It has no I/O and no mutex,
// and all times are handed in. It is told what has happened, and says when a waiter must ask.
//
// The line itself is kept by lua/fragments/line_*.lua, and docs/contributing/internals.md has its
// rules. It only delays attempts, and never decides who holds anything. So a wrong answer here
// costs time or order, and nothing else.
//
// # A waiter
//
// A [Place] is in one of four states. From each of them, an attempt leads back to asking.
//
//	        ┌── it is taken ──────────────► waiting ──┐
//	        │                                ▲   │    │
//	asking ─┤           messages of the line │   │    ├── rule 1 ──► called
//	        │                                │   ▼    │
//	        └── somebody else is first ───► heldBack ─┘
//
// Its rules are:
//
//  1. A waiter that is called asks at once. So does the first one after a release, and one that
//     finds that the line has lost its entry.
//  2. The rest ask if a release is followed by silence: the second after half a grace period, and
//     the later ones after a whole one. Each message of the line ends the silence.
//  3. A waiter that is held back asks when the server has told it to.
//  4. A message of the line brings the TTL of the new holder. A waiter that may not subscribe to
//     these messages asks after each release, and every [Stall].
//
// # A client
//
// [Turns] remembers how the last turn under a lock has ended, since a caller in a loop does not
// wait between its sections:
//
//  5. An attempt right after a turn goes to the end of the line. If somebody has heard the release,
//     the server counts who that is. A waiter for another [Side] of the lock keeps its place.
//  6. After a second of such attempts, it leaves a pause to waiters that can't be counted.
//  7. A lock counts as shared for two seconds after a refusal. If its waiters poll, each release
//     then goes through Redis, as in Java.
//  8. Its first reader, and then one in each grace period, looks for a writer outside the line.
package waitlist
