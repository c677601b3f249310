package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/clock"
)

// javaRemembered is for how long at most a client knows that it has met Java at a lock. It then
// meets Java again, which costs a waiter there a second at most.
const javaRemembered = 10 * time.Second

// besideJava has the locks at which AcquireAll has lately met a holder in Java. The master can't
// count all of Java's waiters, such as those that listen at a replica or poll. They get in between
// the requests of a call that takes its members in turn, and one script would leave them no such
// gap. The engine's mutex guards it.
type besideJava struct {
	keys  map[string]bool
	until clock.Instant // when all keys are forgotten
}

func (b *besideJava) add(key string, now clock.Instant) {
	if now >= b.until {
		b.keys, b.until = make(map[string]bool), now.Add(javaRemembered)
	}
	b.keys[key] = true
}

func (b *besideJava) has(key string, now clock.Instant) bool { return now < b.until && b.keys[key] }
