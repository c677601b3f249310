package topology

import "sync/atomic"

// optionalTries is how often in a row a command that locks can do without may fail at one server.
// One failure can be chance. But a proxy may close the connection each time, which fails locks too.
const optionalTries = 2

// optionalCommand counts the consecutive failures of a command that locks can do without.
type optionalCommand struct{ failures atomic.Int32 }

func (c *optionalCommand) noteSuccess()  { c.failures.Store(0) }
func (c *optionalCommand) noteFailure()  { c.failures.Add(1) }
func (c *optionalCommand) giveUp()       { c.failures.Store(optionalTries) }
func (c *optionalCommand) givenUp() bool { return c.failures.Load() >= optionalTries }
