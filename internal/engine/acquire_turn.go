package engine

import (
	"time"

	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// waitList describes the entry that this lock's waiters make in the wait list in Redis. It returns
// the zero value for a fair lock, whose waiters use Redisson's fair queue instead.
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

// endTurnLocked ends this client's turn after a release has freed the lock. The client's next
// attempt then goes to the end of the wait list, so that other processes get the lock first.
func (e *Engine) endTurnLocked(result *releaseReply) {
	c := &result.change
	if !result.Freed || c.keep || !c.lock.order().takesTurns() {
		return
	}
	o := c.ownerState
	now := e.now()
	// length is the time that each waiting Java process gets in return for this client's turn. It
	// starts at 12/16 of the turn, because Java overruns its time until its next release. Each
	// hand-off in the turn adds 1/16, up to 24/16, to make up for Java having no hand-offs.
	sixteenths := 12 + min(o.handOffs, 12)
	length := now.Sub(o.turnBegan) / 16 * time.Duration(sixteenths)
	release := wait.Release{Length: length, Sent: c.sent, Receivers: result.Receivers - result.own}
	release.Side.Kind = c.lock.Kind.Name
	release.Side.Variant = c.lock.Kind.Variant
	e.waiters.EndTurnLocked(c.lock.Key, now, release)
}
