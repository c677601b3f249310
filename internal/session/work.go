package session

import (
	"context"
	"time"
)

// StopGrace is how long work has to stop after the closing has ended its hold. If it does, its lock
// is released, and the next process need not wait for the lease.
const StopGrace = time.Second

// CountWork counts a function that begins under a hold (+1), or has returned and unlocked it (-1).
// The closing waits for such functions only: of other holds, nobody knows whether an Unlock comes.
func (s *Session) CountWork(delta int) {
	if s.working.Add(int64(delta)) == 0 && s.Rejects(ClassReentry) {
		s.Mu.Lock()
		defer s.Mu.Unlock()
		s.fewer.Broadcast()
	}
}

// InStopGraceLocked says whether a closed session still releases what is unlocked.
func (s *Session) InStopGraceLocked() bool {
	return s.Life.Err() == nil && s.Now() < s.closedAt.Add(StopGrace)
}

func (s *Session) awaitWork() {
	grace, cancel := context.WithTimeout(s.Life, StopGrace)
	defer cancel()
	s.waitUntil(grace, func() bool { return s.working.Load() == 0 })
}
