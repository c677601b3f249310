package wait

import "github.com/redlatch/redlatch/internal/clock"

// hangUpWarning decides when to log a lock whose callers hang up. A shutdown or an errgroup cancels
// many calls at once, which is not an overload. So the warning needs hang-ups during many holds in
// a row. A call's hang-up counts only if hang-ups were already wasting holds when the call arrived.
type hangUpWarning struct {
	holds     int           // the number of holds during which a hang-up has counted
	countedAt clock.Instant // the end of the latest of those holds
	sawHangUp bool          // a hang-up has counted since countedAt
}

func (w *hangUpWarning) noteHangUp(s *Section) { w.sawHangUp = w.sawHangUp || s.metHangUps }

// warnOfHangUpsLocked logs the warning if it is due. It runs at the end of a hold, so a stuck lock
// or an outage, in which no holds end, can't cause the warning. Holds that overlap, as at a
// semaphore, count as one.
func (s *Section) warnOfHangUpsLocked(c *hangUpEvidence) {
	w := &c.warning
	switch {
	case !c.wastesHolds():
		*w = hangUpWarning{}
	case w.sawHangUp && s.granted >= w.countedAt:
		*w = hangUpWarning{holds: w.holds + 1, countedAt: s.demands.session.Now()}
	}
	if w.holds >= manyFailedCalls {
		s.demands.logLocked(s.lock.Name, "its callers are giving up, so set WithWait well below the callers' timeout")
	}
}
