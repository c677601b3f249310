package conn

import (
	"errors"
	"fmt"
	"time"
)

// YoungError says that a server has run for less than Config.RestartDelay.
type YoungError struct{ Until time.Time }

// Error computes the time that is left, because a call can wait long before it returns the error.
func (e *YoungError) Error() string {
	return fmt.Sprintf("the server has just started, and RestartDelay lets it grant nothing for another %v",
		max(time.Until(e.Until), 0).Round(time.Millisecond))
}

// Young returns the [YoungError] that err wraps, or nil.
func Young(err error) *YoungError {
	young, _ := errors.AsType[*YoungError](err)
	return young
}
