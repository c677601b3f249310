// Package acquire has what one acquisition asks for, of a lock or of permits: its terms, and how
// the caller's options become these.
package acquire

import (
	"fmt"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ownership"
)

// Terms are what one call of Lock or TryLock asks for.
type Params struct {
	Owner   ownership.Owner // whatever its client
	Fresh   bool            // the call has made the owner, so nobody else can mean it
	Lease   time.Duration   // 0: the watchdog renews
	Wait    time.Duration   // NoLimit, 0 for one attempt, or the limit
	MaxHold time.Duration   // 0: none; else the watchdog stops renewing after it
	MinHold time.Duration   // 0: none; else the lock is kept so long, also after its release
	Note    string          // empty: none
	Member  bool            // the lock is part of a multi-lock, which has a wait limit of its own
	// Continues says that the multi-lock holds other members already.
	Continues bool

	// Within is what is left of the wait of the multi-lock, as in wait.Terms; 0: it does not wait.
	Within time.Duration
	// Age is how long a red lock was held before this member joins it. Lease and MaxHold count from
	// then; after the engine's Resolve they are negative if nothing is left of them.
	Age time.Duration
	// Waited is how long the multi-lock has waited before it asks this member. Only events use it.
	Waited time.Duration
}

// Remaining is what Age leaves of a limit: 0 for no limit, and negative if nothing is left.
func (r Params) Remaining(limit time.Duration) time.Duration {
	if limit == 0 || r.Age == 0 {
		return limit
	}
	if left := (limit - r.Age).Truncate(time.Millisecond); left > 0 {
		return left
	}
	return -1
}

// OrDefault fills in what a call has left open.
func (r Params) OrDefault(d Params) Params {
	if r.Wait == NoLimit {
		r.Wait = d.Wait
	}
	if r.Lease == 0 && r.MaxHold == 0 {
		r.Lease, r.MaxHold = d.Lease, d.MaxHold
	}
	if r.MinHold == 0 {
		r.MinHold = d.MinHold
	}
	if r.Note == "" {
		r.Note = d.Note
	}
	return r
}

// NoLimit as Terms.Wait waits until the context ends.
const NoLimit time.Duration = -1

// CheckLease refuses a lease that Redis can't keep.
func CheckLease(lease time.Duration) error {
	if lease < time.Millisecond || lease > config.MaxLease {
		return fmt.Errorf("lease %v is out of range; allowed is 1ms … %v", lease, config.MaxLease)
	}
	return nil
}
