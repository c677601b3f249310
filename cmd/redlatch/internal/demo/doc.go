// Package demo runs workers that use one lock. It shows who holds the lock and who waits, and
// checks at the end whether the lock worked.
//
// # How the demo finds a broken lock
//
// The lock protects a number in Redis. In each critical section ("section" for short), a worker
// reads the number, waits for a while, and writes back the number plus one. If two workers are
// inside at the same time, one update is lost, and in the end the number is smaller than the number
// of sections.
//
// A second key counts the workers that are inside a section. A worker increments this counter on
// entry and decrements it on exit. If the counter is above 1 after the increment, two sections
// overlap.
//
// With a read/write lock, two thirds of the sections only read, and may overlap with each other.
// The readers have a counter of their own. The demo reports an overlap if a reader and a writer are
// inside together, or if the number changes during a read.
//
// The demo also compares the times at which workers were inside. A worker that crashed counts as
// inside until its lease ends, so the demo notices if the next worker gets the lock too early.
//
// # How the demo compares with production
//
// Each worker has a client of its own, with its own connections and id. So Redis and the other
// workers see the worker as a separate process. A crash closes the client without an unlock, as if
// the process was killed. The server in memory shares the processors with the workers, so its times
// say little about a real server. The leases are short, so that the user can watch them expire.
package demo
