package conn

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// After a delayed handshake, handshakes count as slow for up to slowPeriodFactor times the delay,
// and for maxSlowPeriod at most. With a factor of 5, or a limit of 5 s, the clients of a fleet
// resume dialling before the server has worked off their earlier handshakes.
const (
	slowPeriodFactor = 30
	maxSlowPeriod    = 10 * time.Second
)

// SlowHandshakes records whether a server has recently delayed a TLS handshake. It is safe for
// concurrent use.
//
// Redis does handshakes on the thread that serves all requests, and a client opens new connections
// when its requests are delayed. So a fleet could keep a server busy with handshakes forever. While
// handshakes are slow, a client postpones the connections that it can do without.
type SlowHandshakes struct {
	until atomic.Pointer[time.Time] // nil unless handshakes count as slow
}

// noteHandshake records how long a successful handshake took. A failed handshake must not be
// recorded, because a dead server needs new connections. connect is how long the network connection
// took to open, and an idle server needs up to twice that time for a handshake.
func (s *SlowHandshakes) noteHandshake(took, connect time.Duration) {
	half := min(slowPeriodFactor*(took-2*connect), maxSlowPeriod) / 2
	if half <= 0 {
		return
	}
	until := time.Now().Add(half + rand.N(half)) // so that clients do not all resume at once
	for {
		before := s.until.Load()
		if before != nil && before.After(until) || s.until.CompareAndSwap(before, &until) {
			return
		}
	}
}

// Active reports whether the server's handshakes count as slow now.
func (s *SlowHandshakes) Active() bool {
	until := s.until.Load()
	if until == nil {
		return false
	}
	if time.Until(*until) > 0 {
		return true
	}
	s.until.CompareAndSwap(until, nil) // later requests need not read the clock
	return false
}
