package session

import (
	"math/rand/v2"
	"time"
)

// noTTL is the TTL that Redis reports for a key that never expires.
const noTTL = -time.Millisecond

// PollDelay returns how long a waiter sleeps between attempts if no release message wakes it. That
// is Config.FallbackPoll with a jitter of ±20%, but no longer than ttl, the lock's remaining lease.
func (s *Session) PollDelay(ttl time.Duration) time.Duration {
	poll := s.Config.FallbackPoll
	delay := poll - poll/5 + rand.N(2*poll/5+1)
	if ttl != noTTL {
		// Add a millisecond, because Redis keeps a key until the end of its last millisecond.
		delay = min(delay, max(ttl, 0)+time.Millisecond)
	}
	return delay
}
