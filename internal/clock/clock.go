// Package clock measures the time since a beginning, as the servers do.
//
// On Linux and macOS, Go's monotonic clock stands still while the whole machine is suspended. Redis
// goes on and ends the locks of that machine. With Go's clock alone, a client that wakes up would
// trust them for the rest of their leases.
package clock

import (
	"sync/atomic"
	"time"
)

// Clock is safe for concurrent use.
type Clock struct {
	began   time.Time
	running func() time.Duration // a clock of the system that also runs while the machine is suspended
	start   time.Duration        // what running said at the beginning

	ahead     atomic.Int64 // nanoseconds that the wall clock was ahead of Go's clock when last compared
	suspended atomic.Int64 // nanoseconds for which the machine was suspended; they never become fewer
}

// New returns a clock that begins now.
func New() *Clock { return newClock(running) }

func newClock(running func() time.Duration) *Clock {
	c := &Clock{running: running, start: running(), began: time.Now()}
	c.ahead.Store(c.began.UnixNano())
	return c
}

// Now returns the current instant. To ask the system for its other clock would take longer than
// all the rest. So it is asked only when the wall clock has made a jump, which it also does when
// the machine wakes up.
func (c *Clock) Now() Instant {
	now := time.Now()
	awake := now.Sub(c.began)
	ahead := now.UnixNano() - int64(awake)
	if jump := time.Duration(ahead - c.ahead.Load()); jump.Abs() > tolerance {
		c.compare()
		c.ahead.Store(ahead) // not before: until then the others must compare, too
	}
	return Instant(awake) + Instant(c.suspended.Load())
}

// tolerance is within the margin that every lease has (config.Config.Trust). The two readings of
// one time.Now can differ by less.
const tolerance = time.Millisecond

// compare finds out for how long the machine was suspended. If the process is stopped between the
// two readings, that seems longer, and a later suspension would not count: then it reads again.
func (c *Clock) compare() {
	for {
		awake := time.Since(c.began)
		total := c.running() - c.start - awake
		if time.Since(c.began)-awake < tolerance {
			c.Suspended(total)
			return
		}
	}
}

// Suspended sets for how long the machine was suspended since the beginning. The clock never goes
// back, so a shorter time than before changes nothing.
func (c *Clock) Suspended(total time.Duration) {
	for {
		known := c.suspended.Load()
		if int64(total) <= known+int64(tolerance) || c.suspended.CompareAndSwap(known, int64(total)) {
			return
		}
	}
}
