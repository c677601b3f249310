package periodic

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/rlock"
)

// A process that starts after a due time finds no mark of it in two cases. A deploy has left the job
// without a process, and the run must be made up. Or a program without marks has had the job until
// now, and has done that run. Only in the first case does Redis have a mark of the due time before,
// which lasts for as long as the default delay.

// skipped is the number of the mark that a skipped due time gets. It keeps nobody from that run.
// Without this mark, a process that always starts just after the due time would never do a run.
const skipped = 0

const skipWarning = "a job skips the due time before its start, because another program may have done that run; " +
	"WithMaxDelay makes such a run up"

// checkPrevious gives up the first attempt if it needs a mark of the previous due time, and Redis
// has none.
func (o *occurrence) checkPrevious(ctx context.Context) error {
	if o.previous.IsZero() || o.state != stateDue {
		return nil
	}
	j := o.job
	for _, mark := range []*rlock.Lock{j.mark(o.previous, j.attempts), j.numberedMark(o.previous, 1), j.numberedMark(o.previous, skipped)} {
		switch set, err := mark.IsLocked(ctx); {
		case err != nil:
			return err
		case set:
			o.previous = time.Time{}
			return nil
		}
	}
	o.miss()
	loggedByAnother := errors.Is(o.setMark(ctx, skipped), redlatch.ErrNotAcquired)
	// A frequent job would warn at each first start, although its next run is as good as a late run.
	if nextIsFar := o.isLast || o.deadline.Before(o.next); nextIsFar && !loggedByAnother {
		j.warn(skipWarning, "due", o.due)
	}
	return nil
}
