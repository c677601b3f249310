package session

import (
	"time"
)

// watchForFreeze starts to watch whether this process stops running for long enough that requests
// to a healthy server can time out. Serverless platforms freeze a process between two invocations.
// The returned function ends the watch, and reports whether the process was frozen.
func (s *Session) watchForFreeze() (end func() (frozen bool)) {
	limit := min(s.Config.Timeout, s.Config.ConnectTimeout) / 3
	stop, result := make(chan struct{}), make(chan bool)
	last := s.Now()
	go func() {
		frozen := false
		for stopped := false; !stopped; {
			select {
			case <-time.After(limit / 4):
			case <-stop:
				stopped = true
			}
			now := s.Now()
			frozen = frozen || now.Sub(last) > limit
			last = now
		}
		result <- frozen
	}()
	return func() bool {
		close(stop)
		return <-result
	}
}
