package session

import (
	"context"
	"time"
)

// StopGrace is how long a function that runs under a hold may take to return after Close has
// cancelled the hold. If the function returns in time, its lock is released, so that the next
// process need not wait for the lease to expire.
const StopGrace = time.Second

// CountWork tracks the functions that the library runs under a hold, as redlatch.Run does. Pass +1
// when such a function starts, and -1 when it has returned and its hold is unlocked. Close waits
// only for these functions, because for any other hold an Unlock may never come. A multi-lock's
// Lock call also uses CountWork, so that Close lets it release the members that it has taken.
func (s *Session) CountWork(delta int) {
	running := s.funcsRunningUnderHolds.Add(int64(delta))
	if running == 0 && s.isClosed() {
		s.Mu.Lock()
		defer s.Mu.Unlock()
		s.drainCond.Broadcast()
	}
}

// InStopGraceLocked reports whether the session was closed less than StopGrace ago. During that
// time an Unlock still releases its lock in Redis.
func (s *Session) InStopGraceLocked() bool {
	return s.LifetimeCtx.Err() == nil && s.Now() < s.closedAt.Add(StopGrace)
}

// awaitFuncsUnderHolds waits, for at most StopGrace, until the functions under holds have returned.
func (s *Session) awaitFuncsUnderHolds() {
	grace, cancel := context.WithTimeout(s.LifetimeCtx, StopGrace)
	defer cancel()
	s.waitUntil(grace, func() bool { return s.funcsRunningUnderHolds.Load() == 0 })
}
