package multilock

import (
	"time"

	"github.com/redlatch/redlatch/internal/event"
)

// report tells the observers and the log the result of the whole call. The members' events can't
// show that result: a member that was rolled back has reported a success. Only one client gets the
// event, so that an observer of several clients counts the call once.
func (a *acquisition) report(took time.Duration, err error) {
	if err != nil {
		a.contention.GaveUp()
	}
	s, blame := a.contention.Blame()
	if s == nil {
		return
	}
	first := a.lock.members[0]
	for nested(first) != nil {
		first = nested(first).members[0]
	}
	owner := a.owner
	owner.Client = s.ID
	s.Events.Report(event.Event{
		Kind: event.MultiLock, Context: s.Events.Capture(a.parent), Lock: first.Name(), LockKind: "multi", Owner: owner,
		Took: took, Err: err, Cause: blame.Cause(err, took), Member: a.params.Member,
	})
}
