//go:build linux || darwin

package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// running reads the system clock that keeps running while the machine is suspended.
func running() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(alwaysRunning, &t); err != nil {
		return 0 // no such clock: the machine seems never to be suspended
	}
	return time.Duration(t.Nano())
}
