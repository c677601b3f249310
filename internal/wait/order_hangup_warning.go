package wait

import "github.com/redlatch/redlatch/internal/clock"

// hangUpWarning decides when the log names a lock whose callers hang up. A shutdown or an errgroup
// cancels many calls at once, which is no overload. So the warning needs hang-ups during many holds
// in a row, and only calls count that arrived when hang-ups were already wasting the lock.
type hangUpWarning struct {
	holds     int           // how many holds have counted
	countedAt clock.Instant // the end of the latest of those holds
	sawHangUp bool          // a call that counts has hung up since then
}

func (w *hangUpWarning) noteHangUp(s *Section) { w.sawHangUp = w.sawHangUp || s.metHangUps }

// warnOfHangUpsLocked runs at the end of a hold, so that the log blames neither a stuck lock nor an
// outage: no holds end there. Holds that overlap, as at a semaphore, count as one.
func (s *Section) warnOfHangUpsLocked(c *crowd) {
	w := &c.warning
	switch {
	case !c.wastesHolds():
		*w = hangUpWarning{}
	case w.sawHangUp && s.granted >= w.countedAt:
		*w = hangUpWarning{holds: w.holds + 1, countedAt: s.demands.session.Now()}
	}
	if w.holds >= manyLost {
		s.demands.logLocked(s.lock.Name, "its callers are giving up, so set WithWait well below the callers' timeout")
	}
}
