package locks

import (
	"slices"

	"github.com/redlatch/redlatch/internal/ticket"
)

// number returns the value that Watch reports for a semaphore or a latch, and whether there is such
// a value. For an expirable semaphore, the value is the sum of free and held permits, because Watch
// reports each acquisition and release separately.
func (d *Details) number() (value int64, is bool) {
	if c := d.Counter; c != nil {
		return c.Value + c.Held, !c.Unset
	}
	return CounterValue(d.value)
}

// counterChanges returns the events between two states of a semaphore or a latch.
func counterChanges(before, now *Details) (events []Event) {
	old, was := before.number()
	value, is := now.number()
	switch sameMeaning := (before.Kind == Permits) == (now.Kind == Permits); {
	case was && !is && before.Kind == Latch:
		events = append(events, Event{What: Opened})
	case was && !is:
		events = append(events, Event{What: Deleted})
	case is && (!was || value != old && sameMeaning):
		e := Event{What: Value, Value: &value, Partial: now.uncounted()}
		if now.Kind == Permits {
			e.What = Total
		}
		events = append(events, e)
	}
	events = append(events, permitChanges(before, now)...)
	if waiting := now.counterWaiters(); waiting != before.counterWaiters() {
		events = append(events, Event{What: Waiting, Value: &waiting})
	}
	return events
}

// uncounted reports whether the numbers of permits are lower bounds.
func (d *Details) uncounted() bool { return d.Counter != nil && d.Counter.Partial }

func (d *Details) counterWaiters() int64 {
	if d.Counter == nil {
		return 0
	}
	return int64(d.Waiting)
}

func (d *Details) heldPermits() int64 {
	if d.Counter == nil {
		return 0
	}
	return d.Counter.Held
}

// permitChanges returns an event for each permit that has changed. If there are too many permits to
// list, it reports only their number.
func permitChanges(before, now *Details) (events []Event) {
	if held := now.heldPermits(); max(held, before.heldPermits()) >= maxHoldersRead {
		if held != before.heldPermits() {
			events = append(events, Event{What: HeldPermits, Value: &held, Partial: now.uncounted()})
		}
		return events
	}
	gone := slices.DeleteFunc(slices.Clone(before.Permits), func(old Permit) bool {
		return slices.ContainsFunc(now.Permits, func(p Permit) bool { return p.ID == old.ID })
	})
	for _, p := range now.Permits {
		e := Event{What: Acquired, Permit: p.ID, TTL: p.Lease, Note: p.Note}
		same := slices.IndexFunc(before.Permits, func(old Permit) bool { return old.ID == p.ID })
		from := slices.IndexFunc(gone, func(old Permit) bool { return ticket.MayBeResumedPermitID(p.Member, old.Member) })
		switch {
		case same >= 0 && before.Permits[same].expiryScore == p.expiryScore:
			continue
		case same >= 0:
			e.What, e.Note = Renewed, ""
		case from >= 0:
			e.What, gone = Resumed, slices.Delete(gone, from, from+1)
		}
		events = append(events, e)
	}
	released := make([]Event, 0, len(gone)+len(events))
	for _, p := range gone {
		released = append(released, Event{What: Released, Permit: p.ID})
	}
	return append(released, events...)
}
