// Package clock provides a monotonic clock that keeps running while the machine is suspended.
//
// On Linux and macOS, Go's monotonic clock stops while the whole machine is suspended. Redis keeps
// running, and expires the locks of that machine. With Go's clock alone, a client that wakes up
// would still rely on those locks for the rest of their leases.
package clock

import (
	"sync/atomic"
	"time"
)

// Clock measures the time since New, including suspensions. It is safe for concurrent use.
type Clock struct {
	createdAt          time.Time
	readSystemClock    func() time.Duration // a clock of the system that also runs while the machine is suspended
	systemClockAtStart time.Duration        // the reading of readSystemClock when the Clock was created

	wallClockOffset     atomic.Int64 // the wall clock minus Go's monotonic clock at the last check, in nanoseconds
	totalSuspendedNanos atomic.Int64 // the total time of all suspensions, in nanoseconds; it never decreases
}

// New returns a clock that begins now.
func New() *Clock { return newClock(running) }

func newClock(running func() time.Duration) *Clock {
	c := &Clock{readSystemClock: running, systemClockAtStart: running(), createdAt: time.Now()}
	c.wallClockOffset.Store(c.createdAt.UnixNano())
	return c
}

// Now returns the current instant, including the time for which the machine was suspended.
// Measuring that time is costly. So Now measures it only after the wall clock has jumped against
// Go's monotonic clock, as happens when the machine wakes up.
func (c *Clock) Now() Instant {
	now := time.Now()
	awake := now.Sub(c.createdAt)
	ahead := now.UnixNano() - int64(awake)
	if jump := time.Duration(ahead - c.wallClockOffset.Load()); jump.Abs() > jumpTolerance {
		c.measureSuspension()
		c.wallClockOffset.Store(ahead) // store last, so that concurrent calls measure the suspension too
	}
	return Instant(awake) + Instant(c.totalSuspendedNanos.Load())
}

// jumpTolerance is the largest difference between two clocks that does not count as a suspension.
// Each lease has a larger margin for drift (config.Config.Trust). The wall and monotonic readings
// of one time.Now usually differ by less.
const jumpTolerance = time.Millisecond

// measureSuspension finds out how long the machine was suspended, by comparing the system's clock
// with Go's. It repeats the readings if the process was paused between them, because the result
// would be too large, and would hide a later suspension.
func (c *Clock) measureSuspension() {
	for {
		awake := time.Since(c.createdAt)
		total := c.readSystemClock() - c.systemClockAtStart - awake
		if time.Since(c.createdAt)-awake < jumpTolerance {
			c.SetTotalSuspendedTime(total)
			return
		}
	}
}

// SetTotalSuspendedTime records the total time for which the machine was suspended since New. The
// clock never goes back, so a shorter time than before changes nothing.
func (c *Clock) SetTotalSuspendedTime(total time.Duration) {
	for {
		known := c.totalSuspendedNanos.Load()
		if int64(total) <= known+int64(jumpTolerance) || c.totalSuspendedNanos.CompareAndSwap(known, int64(total)) {
			return
		}
	}
}
