package periodic

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/fault"
)

// outcome is what has become of an attempt.
type outcome uint8

const (
	notBegun   outcome = iota
	repeatable         // the work was called, and has not finished
	unrecorded         // the work has finished, and Redis lacks the final mark
	recorded           // the final mark is set
)

// attempt is one try of this process to call the work.
type attempt struct {
	*run
	outcome outcome
	// guard is the hold of the final mark, if the attempt can be repeated. The final mark is then set
	// by a re-entry, which Shutdown still allows.
	guard *redlatch.Hold
	// heldUntil is when the work returned. It is zero if the job's lock was lost by then.
	heldUntil time.Time
}

// attempt calls the work under the job's lock, and reports the result. Its error only says why the
// work could not begin.
func (r *run) attempt(ctx context.Context) error {
	a := &attempt{run: r}
	defer a.releaseGuard(ctx)
	err := redlatch.Run(ctx, r.lock, a.underLock, redlatch.WithWait(0))
	if a.outcome == notBegun {
		return err
	}
	r.advance(stateBegun)
	if a.outcome != repeatable {
		r.advance(stateOver)
	}
	if a.outcome == unrecorded { // not under the job's lock, whose loss meanwhile would fail the run
		_ = a.record() // keepRecording tries again
	}
	r.report(Result{Due: r.due, Ran: true, Err: err})
	a.reportSkipped()
	a.keepRecording(ctx)
	return nil
}

func (a *attempt) underLock(ctx context.Context) error {
	defer func() {
		if a.outcome != unrecorded {
			a.releaseGuard(ctx) // before the job's lock, because Close only waits for that
		}
	}()
	if err := a.begin(ctx); a.outcome == notBegun {
		return err
	}
	err := a.work(context.WithValue(ctx, dueKey{}, a.due))
	if redlatch.HoldOf(ctx).Err() == nil {
		a.heldUntil = timeOfDay()
	}
	if interrupted := err != nil && ctx.Err() != nil; a.outcome == repeatable && !interrupted {
		a.outcome = unrecorded
	}
	return err
}

// begin sets the attempt's mark, unless another process was faster or the time is over.
func (a *attempt) begin(ctx context.Context) error {
	number, err := a.nextAttempt(ctx)
	if number == 0 {
		return err
	}
	outcome := recorded
	if number < a.attempts {
		outcome = repeatable
		if a.guard, err = a.mark(a.due, a.attempts).TryLock(ctx, redlatch.WithNote(unsettled)); err != nil {
			return err
		}
	}
	if err = a.setMark(ctx, number); err == nil {
		a.outcome = outcome
	}
	return err
}

// record sets the final mark after the work has finished, also if the work's context is done.
func (a *attempt) record() error {
	err := a.setMark(context.WithoutCancel(a.guard.Context()), a.attempts)
	if err == nil {
		a.outcome = recorded
	}
	return err
}

// keepRecording waits out an outage. Without the final mark, any process that starts before the
// next due time would repeat the finished run.
func (a *attempt) keepRecording(ctx context.Context) {
	for a.outcome == unrecorded && a.timeLeft() > 0 {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
		if err := a.record(); errors.Is(err, redlatch.ErrNotAcquired) || !fault.WaitingHelps(err) {
			return
		}
	}
}

// releaseGuard can be called again. The client repeats a release that fails.
func (a *attempt) releaseGuard(ctx context.Context) {
	_ = a.guard.Unlock(context.WithoutCancel(ctx))
	a.guard = nil
}

// reportSkipped reports the due times that have come and gone while the work held the job's lock.
func (a *attempt) reportSkipped() {
	open := latest(a.schedule, a.due, a.heldUntil)
	for t := a.next; !t.IsZero() && t.Before(open); t, _ = successor(a.schedule, t) {
		a.reportMiss(t, errSlowRun)
	}
}

var errSlowRun = errors.New("an earlier run was still under way")
