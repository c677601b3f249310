package periodic

import (
	"errors"
	"fmt"
	"time"
)

// Schedule gives all processes the same due times. The schedules of robfig/cron implement it. Run
// refuses a schedule that counts from the time of the question, such as "@every 1h".
type Schedule interface {
	// Next returns the first due time after t, or the zero time if there is none. t can be in the
	// past, and Next is called many times for each due time.
	Next(t time.Time) time.Time
}

// Every is due at each full multiple of interval, which must be positive. It counts as
// time.Truncate does, in UTC: 24 hours are due at midnight UTC, and 7 days on Mondays.
func Every(interval time.Duration) Schedule { return every(interval) }

type every time.Duration

func (e every) Next(t time.Time) time.Time {
	return t.Truncate(time.Duration(e)).Add(time.Duration(e))
}

// lookBack is how old a due time can be that a starting process still looks at.
const lookBack = 2 * 366 * 24 * time.Hour

// timeOfDay has no monotonic reading, so that all comparisons follow the clock when it is set.
func timeOfDay() time.Time { return time.Now().Round(0) }

func checkSchedule(s Schedule, now time.Time) error {
	if interval, is := s.(every); is && interval <= 0 {
		return fmt.Errorf("the interval of Every is %v; it must be positive", time.Duration(interval))
	}
	first, err := successor(s, now)
	if err != nil || first.IsZero() {
		return err
	}
	if !s.Next(first.Add(-time.Nanosecond)).Equal(first) {
		return errors.New("the schedule counts from the time of the question, so each process would get " +
			"other due times; use periodic.Every or a cron line")
	}
	_, err = successor(s, first)
	return err
}

// successor is Next, with an error if the schedule does not advance.
func successor(s Schedule, t time.Time) (time.Time, error) {
	next := s.Next(t)
	if !next.IsZero() && !next.After(t) {
		return time.Time{}, fmt.Errorf("the schedule does not advance: Next(%v) is %v", t, next)
	}
	return next, nil
}

// latest returns the last due time that is after from and not after until, or the zero time. It
// bisects, because a dense schedule has too many due times to walk through.
func latest(s Schedule, from, until time.Time) (due time.Time) {
	for at, end := from, until; at.Before(end); at = from.Add(end.Sub(from) / 2) {
		if next := s.Next(at); !next.IsZero() && !next.After(until) && next.After(at) {
			due = next
			from = next
		} else {
			end = at
		}
	}
	return due
}
