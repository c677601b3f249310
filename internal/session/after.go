package session

import (
	"context"
	"time"
)

// AfterCallLocked runs the last request of a call in the background, within a time. A shutdown
// waits for it as for the call, which must not have finished yet.
func (s *Session) AfterCallLocked(within time.Duration, request func(limit context.Context)) {
	if s.Life.Err() != nil {
		return
	}
	s.calls++
	s.GoLocked(func() {
		limit, cancel := context.WithTimeout(s.Life, within)
		defer cancel()
		request(limit)
		s.Mu.Lock()
		defer s.Mu.Unlock()
		s.FinishLocked()
	})
}
