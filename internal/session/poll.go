package session

import (
	"math/rand/v2"
	"time"
)

// noTTL is the TTL that Redis reports for a key that never expires.
const noTTL = -time.Millisecond

// PollDelay returns how long a waiter sleeps before it tries again if no message wakes it. The
// delay is Config.FallbackPoll with a jitter of ±20%, or the lock's remaining time, ttl, if that
// is shorter.
func (s *Session) PollDelay(ttl time.Duration) time.Duration {
	poll := s.Config.FallbackPoll
	delay := poll - poll/5 + rand.N(2*poll/5+1)
	if ttl != noTTL {
		// Add a millisecond, because Redis keeps a key until the end of its last millisecond.
		delay = min(delay, max(ttl, 0)+time.Millisecond)
	}
	return delay
}
