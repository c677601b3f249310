package periodic

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/rlock"
)

// A process that starts after a due time finds no mark of it in two cases. A deploy has left the
// job without a process, and the run must be made up. Or a program without marks has had the job
// until now, and has done that run. Only in the first case does Redis have a mark of the due time
// before, which lasts for as long as the default delay.

// skipMarkNumber is the number of the mark that a skipped due time gets. That mark does not prevent
// the run. Without this mark, a process that always starts just after the due time would never do a
// run.
const skipMarkNumber = 0

const skipWarning = "skipping a run that was due before the job started, because another program " +
	"may already have run it; use WithMaxDelay to catch up on such runs"

// markLateStart marks a due time as skipped if its delay was over at the start. Otherwise a deploy
// across a new job's first due time would lose that run. If the mark can't be set, only that run is
// at risk.
func (o *occurrence) markLateStart(ctx context.Context) {
	if !o.mayHaveRunElsewhere || o.state == stateDue || o.isLast {
		return
	}
	_ = o.job.retryOnce(ctx, func() error {
		if set, err := o.job.hasMark(ctx, o.due); set || err != nil {
			return err
		}
		return o.setMark(ctx, skipMarkNumber)
	})
}

// retryOnce repeats a step after an error. The mark of a skipped due time is worth a second
// attempt, because the next run can depend on that mark. Further attempts would delay the next run.
func (j *Job) retryOnce(ctx context.Context, step func() error) error {
	err := step()
	if err != nil && !errors.Is(err, redlatch.ErrNotAcquired) && j.sleep(ctx, shortestPause) == nil {
		return step()
	}
	return err
}

// skipUnlessPreviousMarked gives up the first attempt of a run that another program may have done,
// unless Redis has a mark of the due time before.
func (o *occurrence) skipUnlessPreviousMarked(ctx context.Context) error {
	if !o.mayHaveRunElsewhere || o.state != stateDue {
		return nil
	}
	j := o.job
	known, err := j.hasMark(ctx, latest(j.schedule, o.due.Add(-lookBack), o.due.Add(-time.Nanosecond)))
	if known || err != nil {
		o.mayHaveRunElsewhere = !known
		return err
	}
	o.markMissed()
	markErr := j.retryOnce(ctx, func() error { return o.setMark(ctx, skipMarkNumber) })
	loggedByAnother := errors.Is(markErr, redlatch.ErrNotAcquired)
	// A frequent job would warn at each first start, although its next run is as good as a late run.
	if nextIsFar := o.isLast || o.deadline.Before(o.next); nextIsFar && !loggedByAnother {
		j.warn(skipWarning, "due", o.due)
	}
	return nil
}

// hasMark reports whether Redis has any mark of due. The zero time counts as marked, because no
// program has had the job before the schedule's first time.
func (j *Job) hasMark(ctx context.Context, due time.Time) (bool, error) {
	if due.IsZero() {
		return true, nil
	}
	for _, mark := range []*rlock.Lock{j.mark(due, j.attempts), j.numberedMark(due, 1), j.numberedMark(due, skipMarkNumber)} {
		if set, err := mark.IsLocked(ctx); set || err != nil {
			return set, err
		}
	}
	return false, nil
}
