package periodic_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/periodic"
)

const skipWarning = `level=WARN msg="skipping a run that was due before the job started, because another program ` +
	`may already have run it; use WithMaxDelay to catch up on such runs" lock=lock:job:report due=2000-01-01T`

// defaultCase is fleetCase for a job without options, which is due at each full hour. The test
// begins at 00:04:50.
func defaultCase(t *testing.T, name string, test func(t *testing.T, f *fleet)) {
	t.Helper()
	fleetCase(t, name, func(t *testing.T, f *fleet) {
		f.schedule, f.options = periodic.Every(time.Hour), nil
		test(t, f)
	})
}

// lives runs a pod from the given time of day, such as "1h2m", for 30 s.
func (f *fleet) lives(from string, opts ...periodic.Option) {
	d, err := time.ParseDuration(from)
	require.NoError(f.t, err)
	time.Sleep(time.Until(midnight.Add(d)))
	p := f.start(1, opts...)
	time.Sleep(30 * time.Second)
	p.stop()
}

func (f *fleet) requireSkips(times ...string) {
	f.t.Helper()
	for _, due := range times {
		require.Equal(f.t, 1, f.log.Count(skipWarning+due), "%s", &f.log)
	}
	require.Equal(f.t, len(times), f.log.Count("level="), "%s", &f.log)
}

func TestFirstStartDoesNotRepeatTheRunOfSpring(t *testing.T) {
	t.Parallel()
	for _, attempts := range []int{1, 3} {
		defaultCase(t, fmt.Sprint(attempts, " attempts"), func(_ *testing.T, f *fleet) {
			f.schedule = periodic.Every(time.Minute)
			java := f.spring(0, 0)
			at(20 * time.Second)
			f.start(2, periodic.WithAttempts(attempts))
			at(70 * time.Second)
			f.requireRunners(java, "Java,Go")
			f.requireReports("00:06 succeeded")
			f.requireSkips() // the next run comes within the delay
		})
	}
}

func TestStartMakesARunUpOnlyAfterAMarkOfTheDueTimeBefore(t *testing.T) {
	t.Parallel()
	for story, c := range map[string]struct{ starts, runs, skips []string }{
		"a new job":                      {[]string{"1h1m", "1h2m"}, nil, []string{"01:00"}},
		"a deploy after a run":           {[]string{"59m50s", "1h2m"}, []string{"01:00"}, nil},
		"a deploy across a due time":     {[]string{"59m50s", "2h1m"}, []string{"01:00", "02:00"}, nil},
		"a deploy across the first":      {[]string{"30m", "1h1m"}, []string{"01:00"}, nil},
		"a deploy that ends just within": {[]string{"59m50s", "2h9m59s"}, []string{"01:00", "02:00"}, nil},
		"two due times without a pod":    {[]string{"59m50s", "3h1m"}, []string{"01:00"}, []string{"03:00"}},
		"a pod that is always late":      {[]string{"1h1m", "2h1m", "3h1m"}, []string{"02:00", "03:00"}, []string{"01:00"}},
	} {
		for _, attempts := range []int{1, 3} {
			defaultCase(t, fmt.Sprint(story, ", ", attempts, " attempts"), func(t *testing.T, f *fleet) {
				for _, start := range c.starts {
					f.lives(start, periodic.WithAttempts(attempts))
				}
				require.Equal(t, c.runs, f.dueTimes())
				require.Len(t, f.reports(), len(c.runs))
				f.requireSkips(c.skips...)
			})
		}
	}
}

func TestDeployBetweenTwoDueTimesLeavesNoFurtherMark(t *testing.T) {
	t.Parallel()
	defaultCase(t, "after a run", func(t *testing.T, f *fleet) {
		f.lives("59m50s")
		f.lives("1h30m")
		require.Equal(t, []string{name + ":2000-01-01T01:00:00Z"}, f.Keys())
	})
}

func TestSkipOfTheLastDueTimeIsLogged(t *testing.T) {
	t.Parallel()
	defaultCase(t, "two times", func(_ *testing.T, f *fleet) {
		f.schedule = times{midnight, firstDue}
		f.lives("6m")
		f.requireRuns()
		f.requireSkips("00:05")
	})
}

func TestRunIsMadeUpWithoutAFinalMarkOfTheDueTimeBefore(t *testing.T) {
	t.Parallel()
	defaultCase(t, "the warning's advice", func(_ *testing.T, f *fleet) {
		f.lives("6m")
		f.lives("7m", periodic.WithMaxDelay(10*time.Minute))
		f.requireRuns("00:00 finished")
		f.requireSkips("00:00")
	})
	defaultCase(t, "the schedule's first time", func(_ *testing.T, f *fleet) {
		f.schedule = times{firstDue}
		f.lives("6m")
		f.requireRuns("00:05 finished")
	})
	defaultCase(t, "the run before was interrupted", func(_ *testing.T, f *fleet) {
		f.work = takes(time.Minute)
		f.lives("59m50s", periodic.WithAttempts(3))
		f.lives("2h1m")
		f.requireRuns("01:00 interrupted", "02:00 interrupted")
	})
	defaultCase(t, "a new job's run is repeated", func(_ *testing.T, f *fleet) {
		f.work = takes(25 * time.Second)
		f.lives("59m50s", periodic.WithAttempts(3))
		f.lives("1h1m", periodic.WithAttempts(3))
		f.requireRuns("01:00 interrupted", "01:00 finished")
	})
}

// A question without an answer must not count as a missing mark.
func TestOutageAtTheStartSkipsNoRun(t *testing.T) {
	t.Parallel()
	const request = 20 * ms
	for begins := request / 2; begins < 6*request; begins += request {
		defaultCase(t, begins.String(), func(t *testing.T, f *fleet) {
			f.schedule = periodic.Every(interval)
			f.lives("4m55s")
			client := f.Client(f.log.Option())
			at(interval + time.Second)
			f.Delay(request)
			f.startOn(client)
			time.Sleep(begins)
			time.AfterFunc(20*time.Second, outages["down"](f))
			at(interval + time.Minute)
			require.Equal(t, []string{"00:05", "00:10"}, f.dueTimes())
		})
	}
}
