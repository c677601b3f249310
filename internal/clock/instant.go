package clock

import (
	"math"
	"time"
)

// Instant is a point in time on a Clock, in nanoseconds since the clock began. An Instant takes a
// third of the memory of a time.Time, and the compiler keeps it apart from a length of time.
// Compare instants with < and ==, and use Add and Sub for arithmetic.
type Instant int64

// Never is later than every reading of a Clock. Adding a positive length to Never overflows.
const Never Instant = math.MaxInt64

// Forever is the longest length of time.
const Forever time.Duration = math.MaxInt64

// Add returns the instant d after t.
func (t Instant) Add(d time.Duration) Instant { return t + Instant(d) }

// Sub returns the time from u to t, which is negative if t is earlier.
func (t Instant) Sub(u Instant) time.Duration { return time.Duration(t - u) }
