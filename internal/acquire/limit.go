package acquire

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// LimitOf returns the wait limit that the error of an acquisition names, or 0. A member of a
// multi-lock names none, because its limit is only a part of the caller's.
func (r Params) LimitOf(err error) time.Duration {
	if r.Member || !errors.Is(err, fault.ErrNotAcquired) {
		return 0
	}
	return max(r.Wait, 0)
}
