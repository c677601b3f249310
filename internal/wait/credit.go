package wait

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/session"
)

// This file connects a waiter to the window of its master, see package window. The waiter takes its
// credit before it records anything about the attempt. So a call that ends without a credit has
// left nothing in Redis, and has nothing to clean up.

// takeCreditLocked is the last step of AdmitLocked.
func (w *Waiter[C]) takeCreditLocked() (refusal Outcome, admitted bool) {
	mustWait := w.needsRank() && w.behindArrivalLocked()
	if mustWait || !w.session.TakeCredit(&w.credit, w.params.Key.Name, w.deadline) {
		if w.needsRank() {
			w.joinArrivalsLocked()
		}
		return Outcome{Result: Throttled}, false
	}
	w.usesCredit = true
	return refusal, true
}

// attemptOnce makes one attempt, and returns the credit afterwards.
func (w *Waiter[C]) attemptOnce() Outcome {
	o := w.Call.Attempt()
	if w.usesCredit {
		w.usesCredit = false
		w.session.ReturnCredit(&w.credit, o.Err)
		w.leaveArrivals()
	} else {
		w.session.ReturnUnused(&w.credit)
	}
	return o
}

// awaitCredit sleeps after an attempt that was Throttled. The error is as in Session.AwaitCredit.
func (w *Waiter[C]) awaitCredit(giveUpAt time.Time) error {
	return w.session.AwaitCredit(w.ctx, &w.credit, w.params.Key.Name, session.CreditWait{
		Deadline: w.deadline, GiveUpAt: giveUpAt, Continues: w.refused || w.params.Continues,
		Wake: w.awake, Rejecting: w.shutNow(),
	})
}

// afterThrottled is the part of after that waits for a credit. That wait is no failed try, unless
// the server has stopped answering.
func (w *Waiter[C]) afterThrottled(failed *session.Failures) error {
	if w.awaitsArrival() {
		return w.awaitArrival()
	}
	err := w.awaitCredit(time.Time{})
	if err == nil {
		return nil
	}
	if end := w.Err(); errors.Is(end, fault.ErrNotAcquired) {
		return end // the verdict says whether another owner was in the way
	}
	return w.after(Failure(err), failed)
}

// attemptWithCredit is attempt for a call that waits for no holder. Such a call would wait for a
// reply for one command timeout, so it waits for a credit that long at most.
func (w *Waiter[C]) attemptWithCredit() Outcome {
	o := w.attempt()
	if o.Result != Throttled {
		return o
	}
	giveUpAt := time.Now().Add(w.session.Timeouts.Command)
	for o.Result == Throttled {
		if err := w.awaitCredit(giveUpAt); err != nil {
			return Failure(err)
		}
		o = w.attempt()
	}
	return o
}

// DeadlineOf returns the deadline of a call's context, or zero. A member of a multi-lock has a
// context without a deadline, so the deadline of the multi-lock's caller counts too.
func DeadlineOf(ctx context.Context) time.Time {
	deadline, _ := ctx.Deadline()
	outer := ContentionOf(ctx)
	if outer == nil {
		return deadline
	}
	if other := DeadlineOf(outer.Context); !other.IsZero() && (deadline.IsZero() || other.Before(deadline)) {
		return other
	}
	return deadline
}
