package lifetime

import (
	"time"

	"github.com/redlatch/redlatch/config"
)

const (
	// CheckDelay is how soon a hold is checked that somebody else may have. It bounds how long its
	// holder does not know of that. Most holds are over before, and so cost no request.
	CheckDelay = 20 * time.Millisecond
	// BlockFor is how long a request without an answer is kept from running late.
	TombstoneTTL = time.Minute
)

// RenewAfter is how long after its request a lease is renewed. trust is for how long the lease is
// certainly valid.
//
// That is when two thirds of the watchdog timeout are left of the lease: for a lease of the
// watchdog, after a third of the timeout. A shorter lease is renewed after a third of it. Where a
// margin takes much of the lease, it is earlier: a third of the timeout must be left of a long
// trust, and half of a short one.
func RenewAfter(cfg *config.Config, lease, trust time.Duration) time.Duration {
	timeout := cfg.LockWatchdogTimeout
	return max(min(lease-timeout*2/3, trust-timeout/3), min(lease/3, trust/2))
}

// RetryAfter is the pause after a renewal that has failed. failures is how many had failed before
// it, and left is what remains of the trust.
//
// The pause doubles from a thirtieth of the watchdog timeout to a sixth. It leaves half of the
// trust for the next try, so that a server that is back in time saves the hold.
func RetryAfter(cfg *config.Config, failures int, left time.Duration) time.Duration {
	timeout := cfg.LockWatchdogTimeout
	return min(timeout/30<<min(failures, 3), timeout/6, max(left/2, timeout/300))
}

// TurnGoesOn says whether a turn may have one more hand-off. Hand-offs skip the waiters of other
// processes, so they are bounded.
func TurnGoesOn(cfg *config.Config, lasted time.Duration, handOffs int) bool {
	return lasted < cfg.HandOffWindow && handOffs < cfg.HandOffLimit
}

// EnoughToPass says whether a hold with so much trust left can go to a waiter without a request.
// The waiter must have as much time for its first renewal as any other holder.
func EnoughToPass(cfg *config.Config, trust time.Duration) bool {
	return trust >= cfg.LockWatchdogTimeout*2/3
}
