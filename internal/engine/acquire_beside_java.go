package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// javaHeldLocksTTL is the longest time for which the client remembers that a Java process held a
// lock. Forgetting too early costs little: a Java waiter may then wait up to a second for its first
// turn, after which the client sees a Java holder again.
const javaHeldLocksTTL = 10 * time.Second

// javaHeldLocks is the set of locks that AcquireAtomic has recently found held by a Java process. A
// waiting multi-lock takes such locks one after the other instead of in one script.
//
// The reason is fairness. The master cannot see Java waiters that poll or subscribe at a replica,
// so the script cannot let them go first. Those waiters get the lock in the gaps between a
// multi-lock's requests, and a single script would leave no gaps.
//
// The client's mutex guards the set.
type javaHeldLocks struct {
	lockKeys  map[string]bool
	expiresAt clock.Instant // the whole set expires at this time
}

func (b *javaHeldLocks) add(key string, now clock.Instant) {
	if now >= b.expiresAt {
		b.lockKeys = make(map[string]bool)
		b.expiresAt = now.Add(javaHeldLocksTTL)
	}
	b.lockKeys[key] = true
}

func (b *javaHeldLocks) has(key string, now clock.Instant) bool {
	return now < b.expiresAt && b.lockKeys[key]
}
