package session

import (
	"context"
	"time"
)

// StartFinalRequestLocked runs a call's final request in the background, with the given timeout, so
// that the call can return without waiting for the reply. The request counts as a call in flight,
// so a shutdown waits for it. Call this method before FinishCallLocked.
func (s *Session) StartFinalRequestLocked(timeout time.Duration, request func(ctx context.Context)) {
	if s.LifetimeCtx.Err() != nil {
		return
	}
	s.callsInFlight++
	s.GoLocked(func() {
		ctx, cancel := context.WithTimeout(s.LifetimeCtx, timeout)
		defer cancel()
		request(ctx)
		s.FinishCall()
	})
}
