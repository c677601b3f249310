package lifetime

import (
	"time"

	"github.com/redlatch/redlatch/config"
)

const (
	// CheckDelay is the delay before the watchdog verifies a hold that another client may have taken
	// over, for example after a failover. It bounds how long the holder stays unaware of the loss.
	// Most holds are released within the delay, so their check costs no request.
	CheckDelay = 20 * time.Millisecond
	// TombstoneTTL is how long a tombstone stays in Redis. For that long, it keeps a request whose
	// reply was lost from running late.
	TombstoneTTL = time.Minute
)

// RenewAfter returns when a lease must be renewed, counted from the send time of the request that
// set the lease. validity is the part of the lease that the client can rely on (Config.Trust).
//
// A lease is renewed when two thirds of the watchdog timeout are left of it. So the watchdog's own
// lease is renewed after a third of the timeout. A shorter lease is renewed after a third of its
// length. If the drift margin takes much of the lease, the renewal comes earlier: a long validity
// must have a third of the timeout left, and a short validity half of its length.
func RenewAfter(cfg *config.Config, lease, validity time.Duration) time.Duration {
	timeout := cfg.LockWatchdogTimeout
	forLongLease := min(lease-timeout*2/3, validity-timeout/3)
	forShortLease := min(lease/3, validity/2)
	return max(forLongLease, forShortLease)
}

// RetryAfter returns the delay before a failed renewal is tried again. failures is the number of
// renewals that had failed before that renewal, and validityLeft is how long the hold stays valid.
//
// The delay starts at 1/30 of the watchdog timeout, and doubles with each failure up to 1/6. It is
// capped at half of the remaining validity, though not below 1/300 of the timeout, so that a server
// that comes back in time still saves the hold.
func RetryAfter(cfg *config.Config, failures int, validityLeft time.Duration) time.Duration {
	timeout := cfg.LockWatchdogTimeout
	backOff := (timeout / 30) << min(failures, 3)
	return min(backOff, timeout/6, max(validityLeft/2, timeout/300))
}

// TurnGoesOn reports whether a client may make another hand-off, after it has kept a lock or permit
// for the time lasted and made handOffs hand-offs in a row. Both are bounded, because a hand-off
// skips the waiters of other processes.
func TurnGoesOn(cfg *config.Config, lasted time.Duration, handOffs int) bool {
	return lasted < cfg.HandOffWindow && handOffs < cfg.HandOffLimit
}

// EnoughToPass reports whether a hold has enough validity left for a local hand-off, which sends no
// request and so sets no new lease. The next holder must have as much time for its first renewal as
// any other holder: two thirds of the watchdog timeout.
func EnoughToPass(cfg *config.Config, validityLeft time.Duration) bool {
	return validityLeft >= cfg.LockWatchdogTimeout*2/3
}
