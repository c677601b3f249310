package engine

import (
	"fmt"
	"slices"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/lua"
)

// errHolderGone: the server does not know the holder.
var errHolderGone = fmt.Errorf(
	"%w: the server has no such holder any more (expired, deleted, overwritten, or released by force)", fault.ErrLost)

// goneFrom is why holds are lost that are not in what the server has under their key.
func goneFrom(state lua.State) error {
	if state.Type != "none" && state.Type != "hash" {
		return fault.ErrOverwritten
	}
	return errHolderGone
}

// explain adds a likely cause to errHolderGone.
func (e *Engine) explain(err error) error {
	if err == errHolderGone { //nolint:errorlint // what wraps it is explained already
		return e.session.ExplainGone(err)
	}
	return err
}

// loseLocked ends all holds of a holding.
func (e *Engine) loseLocked(o *ownerState, why error) {
	e.loseSomeLocked(o, why, func(*Hold) bool { return true })
}

// loseModeLocked ends the holds of one mode, because the server does not have them.
func (e *Engine) loseModeLocked(o *ownerState, mode lease.Mode) {
	e.loseSomeLocked(o, errHolderGone, func(hold *Hold) bool { return hold.mode() == mode })
}

// loseExpiredLocked ends the holds that can't be trusted any more.
func (e *Engine) loseExpiredLocked(o *ownerState, now clock.Instant) {
	var expired [2]bool
	for _, hold := range o.holds {
		m := hold.mode()
		expired[m] = now >= o.record.ValidUntil(m)
	}
	if expired[lease.Exclusive] || expired[lease.Shared] {
		ends := func(hold *Hold) bool { return expired[hold.mode()] }
		limited := slices.ContainsFunc(o.holds, func(hold *Hold) bool { return ends(hold) && hold.limitedBy(hold.LeaseEnd()) })
		e.loseSomeLocked(o, lifetime.Expired(o.renewal.lastErr, limited), ends)
	}
}

// loseSomeLocked is the only place where holds are lost. Their holders are notified as soon as the
// mutex is released. If the same owner keeps other holds, the server must not count the lost ones
// any longer.
func (e *Engine) loseSomeLocked(o *ownerState, why error, which func(*Hold) bool) {
	why = e.explain(why)
	var lost, rest []*Hold
	for _, hold := range o.holds {
		if which(hold) {
			hold.Why = why
			lost = append(lost, hold)
		} else {
			rest = append(rest, hold)
		}
	}
	if len(lost) == 0 {
		return
	}
	e.held -= len(lost)
	if len(rest) > 0 {
		e.releaseLaterLocked(o, lost[0].lock, nil)
	}
	e.setHoldsLocked(o, rest)
	for _, hold := range lost {
		e.removeHolderLocked(hold)
	}
	e.mu.AfterUnlock(func() { notifyLost(lost) })
}

// notifyLost runs without the mutex, because the end of a context calls a caller's code.
func notifyLost(lost []*Hold) {
	for _, hold := range lost {
		hold.EndWork()
	}
	for _, hold := range lost {
		hold.Notify()
		hold.ReportLoss(hold, hold.Why)
	}
}
