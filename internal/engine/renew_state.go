package engine

import "github.com/redlatch/redlatch/internal/clock"

// renewal is what the watchdog knows of a holding.
type renewal struct {
	due      clock.Instant // while one is planned
	lastErr  error         // of the last renewal, nil when it succeeded
	failures int32
	state    renewalState
	purpose  renewalPurpose
	hurried  bool // its pause is so short that sending it early would leave none
}

// renewalState says what the watchdog does next for a holding. The package comment has a drawing.
type renewalState uint8

const (
	renewalUnplanned renewalState = iota // nothing: the holds have a fixed lease, or there are none
	renewalPlanned                       // it renews when that is due
	renewalInFlight                      // it waits for an answer
	renewalReplanned                     // the same, and the next renewal is planned already
)

// renewalPurpose is why a renewal is planned.
type renewalPurpose uint8

const (
	purposeRoutine renewalPurpose = iota
	purposeCheck                  // somebody else may have the lock, so holds with a fixed lease count, too
)

// renewalStep is what changes the state.
type renewalStep uint8

const (
	stepPlan  renewalStep = iota
	stepSend              // what was planned
	stepSkip              // what was planned, since the watchdog renews none of the holds
	stepReply             // also an error
)

// step is the only writer of the state. An answer can be for earlier holds of the owner, and then
// finds any state.
func (r *renewal) step(s renewalStep) {
	switch {
	case s == stepPlan && r.awaitsReply():
		r.state = renewalReplanned
	case s == stepPlan, s == stepReply && r.hasPlan():
		r.state = renewalPlanned
	case s == stepSend:
		r.state = renewalInFlight
	default:
		r.state = renewalUnplanned
	}
}

func (r *renewal) hasPlan() bool { return r.state == renewalPlanned || r.state == renewalReplanned }
func (r *renewal) awaitsReply() bool {
	return r.state == renewalInFlight || r.state == renewalReplanned
}

// planAt plans the next renewal for a time.
func (r *renewal) planAt(due clock.Instant) {
	r.due = due
	r.step(stepPlan)
}

// planBy is planAt, but it delays no renewal that is due before.
func (r *renewal) planBy(due clock.Instant) {
	if !r.hasPlan() || due < r.due {
		r.planAt(due)
	}
}

// isDue says whether the renewal is sent now. A routine one that is due soon goes with the others.
func (r *renewal) isDue(now, soon clock.Instant) bool {
	return r.state == renewalPlanned && (r.due <= now || r.purpose == purposeRoutine && !r.hurried && r.due <= soon)
}
