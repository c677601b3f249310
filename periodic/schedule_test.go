package periodic_test

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/periodic"
)

// dailyAt is due each day at a local time, as a cron line is.
func dailyAt(zone *time.Location, hour, minute int) periodic.Schedule {
	return scheduleFunc(func(t time.Time) time.Time {
		year, month, day := t.In(zone).Date()
		if today := time.Date(year, month, day, hour, minute, 0, 0, zone); today.After(t) {
			return today
		}
		return time.Date(year, month, day+1, hour, minute, 0, 0, zone)
	})
}

func TestEveryIsDueAtFullMultiplesInUTC(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for _, c := range []struct {
		interval    time.Duration
		after, want string
	}{
		{time.Hour, "2026-03-04T10:59:59.999Z", "2026-03-04T11:00:00Z"},
		{time.Hour, "2026-03-04T11:00:00Z", "2026-03-04T12:00:00Z"},
		{time.Hour, "2026-03-04T11:00:00+05:30", "2026-03-04T06:00:00Z"},
		{day, "2026-03-04T23:00:00-08:00", "2026-03-06T00:00:00Z"},
		{7 * day, "2026-03-04T11:00:00Z", "2026-03-09T00:00:00Z"}, // a Monday
		{250 * ms, "2026-03-04T11:00:00.3Z", "2026-03-04T11:00:00.5Z"},
	} {
		after, err := time.Parse(time.RFC3339, c.after)
		require.NoError(t, err)
		require.Equal(t, c.want, periodic.Every(c.interval).Next(after).UTC().Format(time.RFC3339Nano))
	}
}

func TestPodsThatStartAtDifferentTimesShareTheDueTimesOfASchedule(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		schedule periodic.Schedule
		runs     []string
	}{
		"daily in a zone": {dailyAt(time.FixedZone("", 5*3600+1800), 5, 35), []string{"00:05 finished"}},
		"uneven": {
			times{firstDue, firstDue.Add(time.Minute), firstDue.Add(3 * time.Minute)},
			[]string{"00:05 finished", "00:06 finished", "00:08 finished"},
		},
		"once in two centuries": {times{firstDue, firstDue.AddDate(200, 0, 0)}, []string{"00:05 finished"}},
		"the longest interval":  {periodic.Every(math.MaxInt64), nil},
	} {
		fleetCase(t, name, func(_ *testing.T, f *fleet) {
			f.schedule = c.schedule
			for range 3 {
				f.start(1)
				time.Sleep(7 * time.Second)
			}
			at(190 * time.Second)
			f.requireRuns(c.runs...)
		})
	}
}

func TestScheduleWithoutATimeIsLoggedAndEndsRunAtOnce(t *testing.T) {
	t.Parallel()
	for name, schedule := range map[string]times{"no time": {}, "a time long past": {midnight.AddDate(0, -1, 0)}} {
		fleetCase(t, name, func(t *testing.T, f *fleet) {
			f.schedule = schedule
			p := f.start(1)
			require.NoError(t, p.run.Ends())
			require.Less(t, p.run.Took, time.Second)
			f.requireReports()
			p.stop()
			require.Equal(t, 1, f.log.Count(`level=WARN msg="a job is never due, because its schedule has no more run times" lock=lock:job:report`))
		})
	}
}

func TestScheduleThatEndsAfterItsRunLogsNothing(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.schedule = times{firstDue}
		for _, p := range []*pod{f.start(1), f.start(1)} {
			require.NoError(t, p.run.Ends())
			p.stop()
		}
		f.requireRuns("00:05 finished")
		require.Empty(t, f.log.String())
	})
}

// The last due time has no successor that would limit its run, and its mark expires.
func TestLastDueTimeRunsOnceAndEndsRun(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{time.Minute, time.Hour} {
		fleetCase(t, delay.String(), func(t *testing.T, f *fleet) {
			f.schedule = times{firstDue}
			for range 20 {
				p := f.start(1, periodic.WithMaxDelay(delay))
				require.NoError(t, p.run.Ends())
				p.stop()
				time.Sleep(5 * time.Minute)
			}
			f.requireRuns("00:05 finished")
		})
	}
}

func TestScheduleThatStopsAdvancingIsLoggedOnceAndDoesNotEndRun(t *testing.T) {
	t.Parallel()
	last := firstDue.Add(2 * time.Second)
	for _, lasts := range []time.Duration{0, 5 * time.Second} { // the slow run skips the schedule's times
		fleetCase(t, lasts.String(), func(t *testing.T, f *fleet) {
			f.work = takes(lasts)
			f.schedule = scheduleFunc(func(t time.Time) time.Time {
				if t.Before(last) {
					return times{firstDue, firstDue.Add(time.Second), last}.Next(t)
				}
				return last
			})
			p := f.start(1)
			at(10 * time.Minute)
			p.run.Waits()
			require.NotEmpty(t, f.runs())
			require.Equal(t, 1, f.log.Count(troubleWarning+`"the schedule does not advance`), "%s", &f.log)
		})
	}
}

func TestJobGoesOnWhenItsScheduleAdvancesAgain(t *testing.T) {
	t.Parallel()
	runsAfter := map[time.Duration][]string{
		20 * time.Minute: {"00:05 finished", "00:30 finished"},
		4 * time.Hour:    {"00:05 finished", "04:10 finished"}, // longer than Run looks ahead
	}
	for _, stands := range size.Sampled(slices.Sorted(maps.Keys(runsAfter)), []time.Duration{20 * time.Minute}) {
		fleetCase(t, stands.String(), func(t *testing.T, f *fleet) {
			f.schedule = scheduleFunc(func(t time.Time) time.Time {
				if since := t.Sub(firstDue); since > 0 && since < stands {
					return t
				}
				return periodic.Every(interval).Next(t)
			})
			f.start(1)
			at(stands + interval + maxDelay)
			require.Subset(t, f.outcomes(), runsAfter[stands])
			require.Equal(t, 1, f.log.Count(troubleWarning+`"the schedule does not advance`), "%s", &f.log)
		})
	}
}

// hourlyIn is due each hour. Like some parsers, it is wrong about a skipped or repeated hour.
func hourlyIn(t *testing.T, zone string) periodic.Schedule {
	t.Helper()
	place, err := time.LoadLocation(zone)
	require.NoError(t, err)
	return scheduleFunc(func(t time.Time) time.Time {
		t = t.In(place)
		return time.Date(t.Year(), t.Month(), t.Day(), t.Hour()+1, 0, 0, 0, place)
	})
}

// test/thirdparty has the same for the lines of robfig/cron.
func TestJobOutlastsAParsersSlipWhenClocksChange(t *testing.T) {
	t.Parallel()
	cases := []struct {
		zone, starts string
		runs         []string // in UTC
	}{
		{"America/New_York", "2027-03-13T23:55:00-05:00", []string{"05:00", "06:00", "08:00"}},
		{"America/New_York", "2027-03-14T00:55:00-05:00", []string{"06:00", "08:00", "09:00"}},
		{"America/New_York", "2027-03-14T01:30:00-05:00", []string{"08:00", "09:00"}},
		{"America/New_York", "2027-03-14T03:05:00-04:00", []string{"08:00", "09:00", "10:00"}},
		// The schedule names the second 02:00 of that night only if it is asked before the first.
		{"Europe/Berlin", "2027-10-31T00:55:00+02:00", []string{"23:00", "01:00", "02:00"}},
	}
	for _, c := range size.Sampled(cases, cases[:1]) {
		fleetCase(t, c.starts, func(t *testing.T, f *fleet) {
			starts, err := time.Parse(time.RFC3339, c.starts)
			require.NoError(t, err)
			f.stepClock(time.Until(starts))
			f.schedule = hourlyIn(t, c.zone)
			p := f.start(1)
			time.Sleep(3*time.Hour + 10*time.Minute)
			p.run.Waits()
			require.Equal(t, c.runs, f.dueTimes())
		})
	}
}

// A parser can give two answers for the day on which clocks change.
func TestScheduleIsRefusedOnlyIfTwoDueTimesInARowAreWrong(t *testing.T) {
	t.Parallel()
	for wrong, refused := range map[time.Duration]bool{interval: false, 2 * interval: true} {
		fleetCase(t, "wrong for "+wrong.String(), func(t *testing.T, f *fleet) {
			f.schedule = scheduleFunc(func(t time.Time) time.Time {
				next := periodic.Every(interval).Next(t)
				if next.Sub(t) == 1 && next.Before(firstDue.Add(wrong)) {
					return next.Add(time.Hour)
				}
				return next
			})
			p := f.start(1)
			at(interval + maxDelay)
			if refused {
				require.ErrorContains(t, p.run.Ends(), "is relative to the time it is queried")
			} else {
				f.requireRuns("00:05 finished", "00:10 finished")
			}
		})
	}
}

func TestLatestFindsWhatAWalkFinds(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		unit := rapid.SampledFrom([]time.Duration{1, 7, time.Second, 24 * time.Hour}).Draw(t, "unit")
		instant := rapid.Map(rapid.Int64Range(0, 200), func(n int64) time.Time { return midnight.Add(time.Duration(n) * unit) })
		var schedule periodic.Schedule = times(slices.SortedFunc(slices.Values(rapid.SliceOf(instant).Draw(t, "times")), time.Time.Compare))
		if n := rapid.Int64Range(0, 50).Draw(t, "interval"); n > 0 && rapid.Bool().Draw(t, "even") {
			schedule = periodic.Every(time.Duration(n) * unit)
		}
		from, until := instant.Draw(t, "from"), instant.Draw(t, "until")
		var want time.Time
		for due := schedule.Next(from); !due.IsZero() && !due.After(until); due = schedule.Next(due) {
			want = due
		}
		require.Equal(t, want, periodic.Latest(schedule, from, until))
	})
}

func TestLatestAsksADenseScheduleFewQuestions(t *testing.T) {
	t.Parallel()
	for _, interval := range []time.Duration{1, time.Second, time.Hour} {
		questions := 0
		counted := scheduleFunc(func(after time.Time) time.Time {
			questions++
			require.LessOrEqual(t, questions, 64, "a time has no more bits")
			return periodic.Every(interval).Next(after)
		})
		require.Equal(t, midnight, periodic.Latest(counted, midnight.AddDate(-2, 0, 0), midnight.Add(interval/2)))
	}
}
