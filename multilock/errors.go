package multilock

import (
	"fmt"
	"slices"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/session"
)

// callerEnded is the error of a call whose context has ended.
func (a *acquisition) callerEnded() error {
	closed := func(m redlatch.Locker) bool {
		l := ref.LockOf(m)
		return l != nil && l.Session != nil && l.Session.Rejects(session.ClassNewCall)
	}
	return fault.EndOf(a.caller, slices.ContainsFunc(appendLocks(nil, a.lock), closed))
}

// atMember adds to an error which member it is about: several can have one name.
func atMember(index int, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("member %d: %w", index+1, err)
}

// join is errors.Join on one line.
func join(errs []error) error {
	switch len(errs) {
	case 0:
		return nil
	case 1:
		return errs[0]
	default:
		return &fault.Several{All: errs}
	}
}
