// Package gate rejects writes from stale lock holders at the point where the data is stored.
//
// # Overview
//
// A lock in Redis provides mutual exclusion, but it cannot stop a holder that was paused by a
// garbage collector, a suspended machine or a slow network. While the holder is paused, its lease
// expires and another holder acquires the lock and writes. Then the first one continues and writes
// too. A fenced lock gives each acquisition a token that is greater than all before it (see package
// fencedlock). The resource remembers the greatest token that it has seen and rejects older ones.
// That check is a gate:
//
//	holder 33   lock ── paused beyond its lease ──────────────── write(33): ErrStale
//	holder 34                             lock ── write(34): admitted
//
// For example, a server that is the only writer of some files checks the token that each caller
// sends:
//
//	var files gate.Memory // one for all requests
//	err := files.Do(ctx, "report.pdf", token, write) // after gate.ErrStale, write has not run
//
// There is a gate for each kind of storage: [Memory] for resources in this process, package sqlgate
// for rows in an SQL database, and package redisgate for keys in Redis. Each is a separate package,
// so that programs compile only what they use. To fence other storage (files, object stores with
// conditional writes, services that take the token as a header), write a gate with [CheckToken],
// [StaleError] and a comparison that is atomic with the write.
//
// # What is guaranteed
//
// A gate admits a token when no greater one has been admitted for that resource, and rejects it
// with ErrStale otherwise. Equal tokens are admitted: they belong to one holder, which may write as
// often as it likes. The check and the write are atomic in the SQL and Redis gates, and in
// Memory.Do.
//
// # What is not guaranteed
//
// A gate cannot reject a late writer until the newer holder has passed through the gate. Until
// then, late writes are admitted, but nobody has yet relied on a state that lacks them. A holder
// that reads first, and must not see late writes afterwards, should call Admit before it reads.
//
// A gate only compares numbers. Each resource must take its tokens from its own lock, and no writer
// may bypass the gate. If the lock's token counter is lost or deleted, Java's tokens restart at 1.
// A gate that has seen a greater token rejects them until Go has taken that lock; see package
// fencedlock. Tokens have 16 digits, so whatever stores or carries one needs 64 bits.
//
// A gate does not order the writes of a single holder. If a request's outcome is unknown, it is up
// to that holder to find out what happened.
package gate
