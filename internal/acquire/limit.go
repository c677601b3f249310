package acquire

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// LimitOf returns the wait limit to report with err, the error of an acquisition with these
// parameters. It returns 0 unless err is fault.ErrNotAcquired and the call had a wait limit. It
// also returns 0 for a member of a multi-lock, whose wait limit is only a part of the caller's.
func (p Params) LimitOf(err error) time.Duration {
	if p.Member || !errors.Is(err, fault.ErrNotAcquired) {
		return 0
	}
	return max(p.Wait, 0)
}
