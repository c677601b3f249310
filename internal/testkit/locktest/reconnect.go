package locktest

import (
	"strconv"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
)

// reconnectPromises are about the check of the holds after a reconnection. They need the topology
// relayed.
var reconnectPromises = []promise{
	{"Reconnection_FixedLeaseFollowsAShorterOne", uncomposed, func(s *suite) {
		hold := s.Take(s.lock(s.process()), redlatch.WithLease(time.Hour))
		s.cutLease(4 * time.Second)
		s.reconnect()
		s.NoError(hold.Err())
		next := s.Take(s.rival(s.process()))
		s.ErrorIs(hold.Err(), redlatch.ErrLost)
		s.Release(next)
	}},
	{"Reconnection_ExtendedHoldIsRenewedWithinAShorterLease", uncomposed, func(s *suite) {
		hold := s.Take(s.lock(s.process()))
		s.NoError(hold.Extend(s.Context(), time.Hour))
		s.cutLease(4 * time.Second)
		s.reconnect()
		s.Less(time.Until(hold.ValidUntil()), config.DefaultLockWatchdogTimeout)
		time.Sleep(2 * config.DefaultLockWatchdogTimeout)
		s.IsHeld(s.rival(s.process()))
		s.Release(hold)
	}},
	{"Reconnection_IntactLeaseStays", nil, func(s *suite) {
		hold := s.Take(s.lock(s.process()), redlatch.WithLease(time.Hour))
		until := hold.ValidUntil()
		for range 3 {
			s.reconnect()
			s.WithinDuration(until, hold.ValidUntil(), 10*time.Millisecond)
		}
		s.Release(hold)
	}},
}

func uncomposed(w Wiring) bool { return !w.Composed }

// reconnect breaks all connections, and gives the clients time to check their holds.
func (s *suite) reconnect() {
	s.deployment.relay.Cut()
	time.Sleep(time.Second)
}

// cutLease shortens the lease on the server, as on a promoted replica that has missed an Extend.
func (s *suite) cutLease(left time.Duration) {
	if !s.wiring.Permits {
		s.deployment.Do(s.T, "PEXPIRE", lockName, millis(left))
		return
	}
	const script = "return redis.call('zadd', KEYS[1], ARGV[1], redis.call('zrange', KEYS[1], 0, 0)[1])"
	end := strconv.FormatInt(time.Now().Add(left).UnixMilli(), 10)
	s.deployment.Do(s.T, "EVAL", script, "1", config.Suffixed(lockName, "timeout"), end)
}
