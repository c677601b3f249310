package acquire

import (
	"errors"
	"fmt"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// WaitLimitOf returns the wait limit to report with err, the error of an acquisition with these
// parameters. It returns 0 unless err is fault.ErrNotAcquired and the call had a wait limit. It
// also returns 0 for a member of a multi-lock, whose wait limit is only a part of the caller's.
func (p Params) WaitLimitOf(err error) time.Duration {
	if p.Member || !errors.Is(err, fault.ErrNotAcquired) {
		return 0
	}
	return max(p.Wait, 0)
}

// MentionWaitLimit adds the wait limit to the text of err, if that limit has expired before the
// server granted or refused the lock. Otherwise the text would blame the server for a limit that is
// too short. WaitLimitOf can't report this case, because programs take its result to mean that the
// lock was busy.
func (p Params) MentionWaitLimit(err error) error {
	if p.Member || p.Wait <= 0 || p.WaitLimitOf(err) > 0 || !errors.Is(err, fault.ErrWaitExpired) {
		return err
	}
	return fmt.Errorf("%w (wait limit %v)", err, p.Wait)
}
