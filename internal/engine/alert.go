package engine

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
)

// A waiter sleeps for the TTL that it has read, and Redis sends no message when a lock expires.
// Java's waiters do not poll meanwhile. So a lease must not become much shorter without a message.

// maxUnannouncedLeaseCut is by how much a lease may become shorter without a message to the
// waiters.
const maxUnannouncedLeaseCut = time.Second

// leaseCutMustWakeWaiters reports whether a lease has become so much shorter that the lock's
// waiters, which sleep until its old end, must be woken.
func leaseCutMustWakeWaiters(oldEnd, newEnd clock.Instant) bool {
	return newEnd.Add(maxUnannouncedLeaseCut) < oldEnd
}

// wakeWaitersToRereadTTL tells the lock's waiters that the lease has become shorter. If the message
// fails, each waiter wakes at its next poll, or when the old TTL has passed.
func (h *Hold) wakeWaitersToRereadTTL(ctx context.Context) {
	s := h.lock.Engine.session
	_, _, _ = session.RunScriptReturningNode(ctx, s, s.Timeouts.AfterRelease, h.lock.Kind.Alert(h.lock.scriptKeysAndArgsFor(h.Owner())))
}
