//go:build !linux && !darwin

package clock

import "time"

// running always returns 0 on this system. So only Go's own clock counts here, whether or not it
// stops while the machine is suspended.
func running() time.Duration { return 0 }
