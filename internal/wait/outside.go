package wait

import (
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/lua"
)

// This file is for a call that asks for several locks in one request. It has no Waiter, and stands
// in no queue and no line, so it must leave to a Waiter what only these can do.

// HasLeftoverLocked says whether a failed call of this client may still have a lock on the server.
func (qs *Queues[C]) HasOrphanLocked(name string) bool { return len(qs.leftovers.byName[name]) > 0 }

// OwesTurnLocked says whether the client's next attempt for a lock must go through its line.
func (qs *Queues[C]) OwesTurnLocked(name string, now clock.Instant) bool {
	return qs.turns.Owes(name, now)
}

// AskingLocked is called for a lock that owes no turn, when a call that may wait sends an attempt.
func (qs *Queues[C]) RecordAttemptLocked(name string, now clock.Instant) {
	qs.turns.Attempt(name, now, &lua.LineTerms{Want: lua.WantAll, Publish: "PUBLISH"})
}
