package clock

import "golang.org/x/sys/unix"

// alwaysRunning is the system clock that also runs while the machine is suspended. It runs at the
// same rate as Go's clock, which CLOCK_MONOTONIC may not.
const alwaysRunning = unix.CLOCK_MONOTONIC_RAW
