package periodic

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// state is what this process knows of one due time. A run only moves to a later state.
type state uint8

const (
	stateDue    state = iota // no attempt is known, and the first may begin
	stateMissed              // the first attempt is too late, but Redis may yet show one to repeat
	stateBegun               // an attempt has begun, also if Redis forgets that; it may be repeated
	stateOver                // nothing is left to do
)

// The pause between two looks at the marks doubles from the first value to the second.
const (
	shortestPause = 100 * time.Millisecond
	longestPause  = 5 * time.Second
)

// run follows one due time of a job.
type run struct {
	*Job
	work     func(context.Context) error
	state    state
	obstacle error // the latest reason why no attempt could begin

	due      time.Time
	deadline time.Time // the first attempt must begin before this time
	next     time.Time // a repeat must begin before this time
}

// newRun makes the run for due. next is zero at the end of the schedule. started is when Run began.
func (j *Job) newRun(due, next, started time.Time, work func(context.Context) error) *run {
	r := &run{Job: j, work: work, due: due, deadline: due.Add(j.maxDelay), next: next}
	if next.IsZero() {
		r.next = r.deadline
	} else if next.Before(r.deadline) {
		r.deadline = next
	}
	if started.After(r.deadline) { // this process was not there, so it reports no miss
		r.miss()
	}
	return r
}

func (r *run) advance(to state) { r.state = max(r.state, to) }

// miss ends the time for the first attempt.
func (r *run) miss() {
	r.advance(stateMissed)
	if r.attempts == 1 {
		r.advance(stateOver)
	}
}

// follow makes attempts and watches those of others, until the run is over. Its error ends Run.
func (r *run) follow(ctx context.Context) error {
	for pause := time.Duration(0); r.state != stateOver; pause = min(max(2*pause, shortestPause), longestPause) {
		if err := r.sleep(ctx, r.fit(pause)); err != nil {
			return err
		}
		number, err := r.nextAttempt(ctx)
		if number > 0 {
			err = r.attempt(ctx)
		}
		r.obstacle = cmp.Or(err, r.obstacle)
		// After an attempt, look again before a verdict: the holder of a busy lock may set a mark.
		if number == 0 && r.stopped(ctx) == nil {
			r.expire(err)
		}
	}
	return nil
}

// nextAttempt reads the marks, and returns the number of the attempt that may begin now, or 0.
func (r *run) nextAttempt(ctx context.Context) (int, error) {
	m, err := r.readMarks(ctx)
	if m.final {
		r.advance(stateOver)
	} else if m.begun > 0 {
		r.advance(stateBegun)
	}
	if err != nil || m.busy || r.state == stateMissed || r.state == stateOver || r.timeLeft() <= 0 {
		return 0, err
	}
	return m.begun + 1, nil
}

// expire gives up whatever has become too late. readErr is the error of the latest look.
func (r *run) expire(readErr error) {
	if r.state == stateDue {
		if r.timeLeft() > 0 {
			return
		}
		r.reportMiss(r.due, r.obstacle)
		r.miss()
	}
	nothingToRepeat := r.state == stateMissed && !fault.WaitingHelps(readErr)
	if nothingToRepeat || r.timeLeft() <= 0 {
		r.advance(stateOver)
	}
}

// timeLeft is how long an attempt may still begin.
func (r *run) timeLeft() time.Duration {
	if r.state == stateDue {
		return time.Until(r.deadline)
	}
	return time.Until(r.next)
}

// fit spreads the pauses of many processes, and shortens them when little time is left.
func (r *run) fit(pause time.Duration) time.Duration {
	left := r.timeLeft()
	return min(pause-rand.N(pause/2+1), max(left/2, shortestPause), left)
}
