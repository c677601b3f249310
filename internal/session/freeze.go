package session

import (
	"context"
	"time"
)

// runDetectingFreeze runs work, and reports whether this process was frozen meanwhile, long enough
// for requests to time out. Serverless platforms freeze a process between two invocations. The
// context of work is cancelled after a freeze, and when work has returned.
func (s *Session) runDetectingFreeze(work func(context.Context)) (frozen bool) {
	ctx, cancel := context.WithCancel(s.LifetimeCtx)
	limit := min(s.Config.Timeout, s.Config.ConnectTimeout) / 3
	result := make(chan bool)
	last := s.Now()
	go func() {
		var gap time.Duration
		for ended := false; !ended && gap <= limit; {
			select {
			case <-time.After(min(limit/4, minConnectDelay)):
			case <-ctx.Done():
				ended = true
			}
			now := s.Now()
			gap = now.Sub(last)
			last = now
		}
		cancel()
		result <- gap > limit
	}()
	work(ctx)
	cancel()
	return <-result
}
