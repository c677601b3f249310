package periodic_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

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

func TestScheduleWithoutATimeEndsRunAtOnce(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.schedule = times{}
		p := f.start(1)
		require.NoError(t, p.run.Ends())
		require.Less(t, p.run.Took, time.Second)
		f.requireReports()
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

func TestScheduleThatStopsAdvancingGetsItsEarlierRuns(t *testing.T) {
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
			at(time.Minute)
			p.cancel()
			require.Error(t, p.run.Ends())
			require.NotEmpty(t, f.runs())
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
