package conn

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// After a delayed TLS handshake, a client avoids new connections for up to slowPeriodFactor times
// the delay, and for maxSlowPeriod at most. With a factor of 5, or a limit of 5 s, many clients
// would resume dialling before the server has finished their earlier handshakes.
const (
	slowPeriodFactor = 30
	maxSlowPeriod    = 10 * time.Second
)

// SlowHandshakeDetector records whether a server has recently delayed a TLS handshake. It is safe
// for concurrent use.
//
// Redis does handshakes on the thread that serves all requests, and a client opens new connections
// when its requests are delayed. So a fleet could keep a server busy with handshakes forever. While
// handshakes are slow, a client postpones the connections that it can do without.
type SlowHandshakeDetector struct {
	slowUntil atomic.Pointer[time.Time] // nil unless handshakes count as slow
}

// noteHandshake records how long a successful TLS handshake took. A failed handshake must not be
// recorded, because a dead server needs new connections. dialTime is how long the network
// connection took to open. An idle server needs up to twice that time for a handshake.
func (s *SlowHandshakeDetector) noteHandshake(handshakeTime, dialTime time.Duration) {
	half := min(slowPeriodFactor*(handshakeTime-2*dialTime), maxSlowPeriod) / 2
	if half <= 0 {
		return
	}
	until := time.Now().Add(half + rand.N(half)) // so that clients do not all resume at once
	for {
		before := s.slowUntil.Load()
		if before != nil && before.After(until) || s.slowUntil.CompareAndSwap(before, &until) {
			return
		}
	}
}

// IsSlow reports whether the server has recently delayed a TLS handshake.
func (s *SlowHandshakeDetector) IsSlow() bool {
	until := s.slowUntil.Load()
	if until == nil {
		return false
	}
	if time.Until(*until) > 0 {
		return true
	}
	s.slowUntil.CompareAndSwap(until, nil) // later requests need not read the clock
	return false
}
