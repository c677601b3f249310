package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// line says how the lock's waiters stand in the line in Redis.
func (l *Lock) waitList() wait.List {
	if !l.order().takesTurns() {
		return wait.List{}
	}
	want := lua.WantAll
	if l.Kind.Mode == lease.Shared {
		want = lua.WantToRead
	}
	return wait.List{Want: want, Kind: l.Kind.Name, Variant: l.Kind.Variant}
}

// endTurnLocked tells package wait that an owner has released its last hold.
func (e *Engine) endTurnLocked(result *releaseReply) {
	c := &result.change
	if !result.Freed || c.keep || !c.lock.order().takesTurns() {
		return
	}
	now := e.now()
	// length is the time that each waiting Java process gets in return for this turn. Java's time
	// ends only with a release, so it runs over: after a single hold of 16 ms, Java gets 12 ms. Java
	// has no hand-offs, so each hand-off here adds a sixteenth of the turn, up to one and a half
	// turns.
	length := (now.Sub(c.ownerState.turnBegan)) / 16 * time.Duration(12+min(c.ownerState.handOffs, 12))
	r := wait.Release{Length: length, Sent: c.sent, Listeners: result.Receivers - result.own}
	r.Side.Kind, r.Side.Variant = c.lock.Kind.Name, c.lock.Kind.Variant
	e.waiters.EndTurnLocked(c.lock.Key, now, r)
}
