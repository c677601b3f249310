package longhold

import (
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ownership"
)

// round is what one round of the recorder tells the waiting calls.
type round struct {
	oldSites []*lifetime.CallSite // of the holds that may be older than a wait of stuckAfter
	over     chan struct{}        // closed by the next round
}

// NoteWait records that a call with ctx is still waiting for l, and must run on that call's
// goroutine. The call should repeat NoteWait when the returned channel is closed.
//
// Only a call whose own code holds a lock can be part of a deadlock, so only such a call makes l a
// stuckCandidate. Any other call, such as a queued worker or a standby leader, gets a nil channel.
func (r *Recorder) NoteWait(ctx context.Context, l Contended, waited time.Duration) (again <-chan struct{}) {
	latest := r.latest.Load()
	if waited < stuckAfter {
		return latest.over
	}
	// The stack reveals the hold if the call was given the original context by mistake.
	stack := lifetime.UserStack()
	if !hasLiveHold(ctx) && !slices.ContainsFunc(latest.oldSites, stack.MayHoldLockFrom) {
		return nil
	}
	s, d, key := stuckDetectorOf(l)
	d.mu.Lock()
	defer d.mu.Unlock()
	if candidate := d.addLocked(s, l, key); candidate != nil {
		candidate.last = s.Now()
		candidate.nestedWait = nestedWait{stack.DescribeInnermostFrames(), candidate.last.Add(2 * recordInterval)}
	}
	return latest.over
}

func hasLiveHold(ctx context.Context) bool {
	for lock, owner := range ownership.LocksOfEnclosingHolds(ctx) {
		if lock.HeldBy(owner) {
			return true
		}
	}
	return false
}

// nestedWait is the long wait of a call whose own code holds a lock.
type nestedWait struct {
	code  string
	until clock.Instant // the wait counts as over then, unless NoteWait is repeated
}
