package acquire

import (
	"errors"
	"fmt"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// WaitLimitToReport returns the value of Error.Wait for an acquisition that has failed with err.
// That is the call's wait limit if the lock stayed busy, and otherwise 0. It is also 0 for a member
// of a multi-lock, which gets only a part of the caller's wait limit.
func (p Params) WaitLimitToReport(err error) time.Duration {
	if p.Member || !errors.Is(err, fault.ErrNotAcquired) {
		return 0
	}
	return max(p.Wait, 0)
}

// MentionWaitLimit adds the wait limit to the text of err, if the limit has expired before Redis
// answered. Otherwise the text would blame Redis for a limit that is too short. This case is not
// reported in Error.Wait, because programs take that field to mean that the lock was busy.
func (p Params) MentionWaitLimit(err error) error {
	if p.Member || p.Wait <= 0 || p.WaitLimitToReport(err) > 0 || !errors.Is(err, fault.ErrWaitExpired) {
		return err
	}
	return fmt.Errorf("%w (wait limit %v)", err, p.Wait)
}
