package periodic

import "time"

var Latest = latest

// WithClock replaces the time of day. Timers stay as they are, as when a system's clock is set.
func WithClock(now func() time.Time) Option { return func(o *options) { o.now = now } }
