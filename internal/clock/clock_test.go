package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// After a machine was suspended, its wall clock and the clock that always runs are ahead of Go's.
func TestSuspendedMachineHasMissedNoTime(t *testing.T) {
	t.Parallel()
	slept := time.Duration(0)
	began := time.Now()
	c := newClock(func() time.Duration { return time.Since(began) + slept })
	require.Less(t, c.Now().Sub(0), time.Hour)

	slept = time.Hour
	c.wallClockOffset.Add(-int64(slept))
	require.GreaterOrEqual(t, c.Now().Sub(0), time.Hour)
	require.Less(t, c.Now().Sub(0), 2*time.Hour)
}

// Somebody has set the wall clock. The clock that always runs has not moved.
func TestWallClockThatIsSetChangesNothing(t *testing.T) {
	t.Parallel()
	for _, jump := range []time.Duration{time.Hour, -time.Hour} {
		c := New()
		c.wallClockOffset.Add(-int64(jump))
		require.Less(t, c.Now().Sub(0), time.Minute)
		require.GreaterOrEqual(t, c.Now().Sub(0), time.Duration(0))
	}
}

// Whoever asks while another goroutine still finds out about the suspension gets the right answer.
func TestSuspensionCountsForAllAtOnce(t *testing.T) {
	t.Parallel()
	began := time.Now()
	var c *Clock
	slept, meanwhile := time.Duration(0), time.Duration(-1)
	c = newClock(func() time.Duration {
		if slept > 0 && meanwhile < 0 {
			meanwhile = 0
			meanwhile = c.Now().Sub(0)
		}
		return time.Since(began) + slept
	})
	slept = time.Hour
	c.wallClockOffset.Add(-int64(slept))
	require.GreaterOrEqual(t, c.Now().Sub(0), slept)
	require.GreaterOrEqual(t, meanwhile, slept)
}

// The process is stopped while it finds out. Otherwise that time would hide a later suspension.
func TestPauseWhileTheClocksAreReadIsNoSuspension(t *testing.T) {
	t.Parallel()
	const pause = 100 * time.Millisecond
	began := time.Now()
	stopped, slept := false, time.Duration(0)
	c := newClock(func() time.Duration {
		if stopped {
			stopped = false
			time.Sleep(pause)
		}
		return time.Since(began) + slept
	})
	stopped = true
	c.wallClockOffset.Add(-int64(time.Hour)) // somebody sets the wall clock
	c.Now()
	before := c.Now()
	slept = pause
	c.wallClockOffset.Add(-int64(slept))
	require.GreaterOrEqual(t, c.Now().Sub(before), slept)
}

func TestClockNeverGoesBack(t *testing.T) {
	t.Parallel()
	c := New()
	c.SetTotalSuspendedTime(time.Hour)
	c.SetTotalSuspendedTime(time.Minute)
	require.GreaterOrEqual(t, c.Now().Sub(0), time.Hour)
}

func BenchmarkNow(b *testing.B) {
	c := New()
	for b.Loop() {
		c.Now()
	}
}
