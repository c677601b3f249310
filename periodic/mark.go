package periodic

import (
	"context"
	"strconv"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// A mark says that an attempt has begun. It is a plain lock with a minimum hold, so replicas,
// RestartDelay, name mappers and lost replies work as for any lock.
//
// The mark of the last attempt is the final mark: once it is set, no attempt begins. An attempt
// that can be repeated holds the final mark while it runs, and sets that mark when it finishes.

// clockTolerance is how long a mark outlasts the next due time, for processes with a slow clock.
const clockTolerance = 10 * time.Minute

// unsettled is the note of a mark until its owner releases it. Such a mark does not count yet: the
// client takes a lock back if the reply to its acquisition was lost.
const unsettled = "a run is beginning or under way"

// mark returns the mark of an attempt, counted from 1. The final mark has no number, so that
// processes with different limits of attempts share it. Older programs lock that name too; see
// docs/upgrading.md.
func (j *Job) mark(due time.Time, attempt int) *rlock.Lock {
	name := j.lock.Name() + ":" + due.UTC().Format(time.RFC3339Nano)
	if attempt < j.attempts {
		name += ":" + strconv.Itoa(attempt)
	}
	return rlock.New(j.client, name)
}

// setMark sets the mark of an attempt. It returns redlatch.ErrNotAcquired if the mark is there.
func (r *run) setMark(ctx context.Context, attempt int) error {
	life := min(max(time.Until(r.next), 0), config.MaxLease-clockTolerance) + clockTolerance
	hold, err := r.mark(r.due, attempt).TryLock(ctx, redlatch.WithNote(unsettled), redlatch.WithMinHold(life))
	if err == nil {
		_ = hold.Unlock(ctx) // the mark stays in any case, and the client repeats a failed release
	}
	return err
}

// marks is what Redis knows of a due time.
type marks struct {
	begun int  // how many attempts that can be repeated have begun, at least
	busy  bool // the final mark is unsettled
	final bool // the final mark is set
}

func (r *run) readMarks(ctx context.Context) (m marks, err error) {
	final, err := r.mark(r.due, r.attempts).Inspect(ctx)
	if len(final.Holders) > 0 {
		// The note of a crashed process can expire before its guard. A mark that is set lasts longer.
		m.busy = final.Holders[0].Note != "" || final.TTL < min(time.Until(r.next), clockTolerance)
		m.final = !m.busy
	}
	// While a run is under way, a process that knows of that run needs no count.
	if err != nil || m.final || m.busy && r.state == stateBegun {
		return m, err
	}
	// An unsettled mark counts here, because its process may have crashed and never settle it.
	for ; m.begun < r.attempts-1; m.begun++ {
		if set, err := r.mark(r.due, m.begun+1).IsLocked(ctx); !set {
			return m, err
		}
	}
	return m, nil
}
