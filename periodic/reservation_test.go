package periodic_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
)

// every gives the job a short run at each interval, from the first due time on.
func (f *fleet) every(interval time.Duration) {
	f.schedule = scheduleFunc(func(t time.Time) time.Time {
		if t.Before(firstDue) {
			return firstDue
		}
		return periodic.Every(interval).Next(t)
	})
	f.work = takes(10 * ms)
	f.Delay(ms)
}

// spring is a job with @Scheduled, tryLock(wait) and unlock(), which comes late after each due
// time. The function returns the pod that stands for Java in the entries.
func (f *fleet) spring(late, wait time.Duration) *pod {
	java, ctx := &pod{client: f.Java()}, f.t.Context()
	var running sync.WaitGroup
	running.Go(func() {
		for due := firstDue; takes(time.Until(due.Add(late)))(ctx) == nil; due = f.schedule.Next(due) {
			work := func(ctx context.Context) error { return f.perform(ctx, java, due) }
			_ = redlatch.Run(ctx, rlock.New(java.client, name), work, redlatch.WithWait(wait))
		}
	})
	f.t.Cleanup(running.Wait)
	return java
}

// requireRunners checks who has done the runs of each due time, as in "Go Go+Java - Java".
func (f *fleet) requireRunners(java *pod, want string) {
	f.t.Helper()
	var got []string
	for due := firstDue; due.Before(time.Now()); due = f.schedule.Next(due) {
		var runners []string
		for _, run := range f.runs() {
			if run.due.Equal(due) {
				runners = append(runners, map[bool]string{false: "Go", true: "Java"}[run.pod == java])
			}
		}
		got = append(got, max("-", strings.Join(runners, "+")))
	}
	require.Equal(f.t, want, strings.Join(got, ","))
	f.requireNoOverlap()
}

// leavings are the orderly ways in which a pod stops.
var leavings = map[string]func(*fleet, *pod){
	"cancel": func(_ *fleet, p *pod) { p.stop() },
	"Drain":  func(f *fleet, p *pod) { require.NoError(f.t, p.client.Drain(f.t.Context())); p.stop() },
}

// Spring's scheduler has one thread by default, so a job is late behind the other jobs of its time.
func TestUnchangedSpringJobLeavesEachRunToGo(t *testing.T) {
	t.Parallel()
	for _, c := range size.SampleOf([]struct{ every, late, wait time.Duration }{
		{time.Minute, -1900 * ms, 0}, {time.Minute, 0, 0}, {time.Minute, 20 * ms, 0}, {time.Minute, 14 * time.Second, 0},
		{time.Minute, 0, 14 * time.Second}, {3 * time.Second, 1400 * ms, 0}, {time.Second, -200 * ms, 0}, {time.Second, 450 * ms, 0},
	}) {
		for _, attempts := range []int{1, 3} {
			fleetCase(t, fmt.Sprint(c.every, c.late, c.wait, attempts), func(t *testing.T, f *fleet) {
				f.every(c.every)
				f.start(2, periodic.WithAttempts(attempts))
				java := f.spring(c.late, c.wait)
				at(3*c.every - ms)
				f.requireRunners(java, "Go,Go,Go")
				require.Empty(t, f.log.String())
			})
		}
	}
}

func TestSpringOutsideTheMarginsRunsToo(t *testing.T) {
	t.Parallel()
	for late, want := range map[time.Duration]string{-2100 * ms: "Java+Go", 15100 * ms: "Go+Java"} {
		fleetCase(t, late.String(), func(_ *testing.T, f *fleet) {
			f.every(time.Minute)
			f.start(1)
			java := f.spring(late, 0)
			at(20 * time.Second)
			f.requireRunners(java, want)
		})
	}
}

func TestLockIsKeptAfterEachRunThatWasNotCutShort(t *testing.T) {
	t.Parallel()
	for how, work := range map[string]func(*pod) error{
		"a failure":            func(*pod) error { return errWork },
		"a success after stop": func(p *pod) error { p.cancel(); return nil },
	} {
		fleetCase(t, how, func(t *testing.T, f *fleet) {
			var running atomic.Pointer[pod]
			f.work = func(context.Context) error { return work(running.Load()) }
			running.Store(f.start(1))
			at(14 * time.Second)
			fixture.IsHeld(t, rlock.New(f.Client(), name))
		})
	}
}

func TestAnotherPodReservesTheLockIfItsHolderLeavesJustBefore(t *testing.T) {
	t.Parallel()
	for how, leave := range map[string]func(*fleet, *pod){"cancel": leavings["cancel"], "Drain": leavings["Drain"], "crash": (*fleet).crash} {
		fleetCase(t, how, func(_ *testing.T, f *fleet) {
			f.every(time.Minute)
			p, java := f.start(1), f.spring(-5*ms, 0)
			at(-1500 * ms)
			f.start(1)
			at(-time.Second)
			leave(f, p)
			at(10 * time.Second)
			f.requireRunners(java, "Go")
		})
	}
	fleetCase(t, "a run by hand", func(_ *testing.T, f *fleet) {
		f.every(time.Minute)
		f.start(1)
		java := f.spring(-5*ms, 0)
		f.holdLock(f.Client(), 9*time.Second)
		at(5 * time.Second)
		f.requireRunners(java, "Go")
	})
}

func TestSpringTakesOverWhenTheLastPodLeavesDuringItsReservation(t *testing.T) {
	t.Parallel()
	for how, leave := range leavings {
		fleetCase(t, how, func(_ *testing.T, f *fleet) {
			f.every(time.Minute)
			p, java := f.start(1), f.spring(0, 0)
			at(-500 * ms)
			leave(f, p)
			at(90 * time.Second)
			f.requireRunners(java, "Java,Java")
		})
	}
}

// hastyClient is for a pod that crashes shortly before a due time. A crash keeps Redis from all
// pods until Close has given up its releases, which can take a whole Timeout.
func (f *fleet) hastyClient() *redlatch.Client {
	return f.open(config.Config{Timeout: 50 * ms})
}

// A reservation with the usual lease would keep all pods out for 30 s.
func TestCrashDuringTheReservationCostsNoRun(t *testing.T) {
	t.Parallel()
	for _, every := range []time.Duration{time.Second, 5 * time.Second, time.Minute} {
		fleetCase(t, every.String(), func(t *testing.T, f *fleet) {
			f.every(every)
			victim := f.startOn(f.hastyClient())
			at(-200 * ms)
			f.crash(victim)
			f.start(1)
			at(4*every - ms)
			f.requireRunners(nil, "Go,Go,Go,Go")
			require.Zero(t, f.log.Count(foreignWarning), "%s", &f.log)
		})
	}
}

// The reservation of a crashed pod must end while another pod may still begin the run.
func TestCrashDuringTheReservationCostsNoRunWithAShortDelay(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{time.Second, 3 * time.Second} {
		fleetCase(t, delay.String(), func(t *testing.T, f *fleet) {
			f.every(time.Minute)
			victim := f.startOn(f.hastyClient(), periodic.WithMaxDelay(delay))
			java := f.spring(-1900*ms, 0)
			at(-time.Second)
			f.crash(victim)
			f.start(1, periodic.WithMaxDelay(delay))
			at(70 * time.Second)
			f.requireRunners(java, "Go,Go")
			require.Zero(t, f.log.Count("lost"), "%s", &f.log)
		})
	}
}

func TestReservedRunHasOneHoldOfEachLock(t *testing.T) {
	t.Parallel()
	for attempts, locks := range map[int]int{1: 1, 3: 2} { // an attempt that can be repeated keeps its guard
		fleetCase(t, fmt.Sprint(attempts, " attempts"), func(t *testing.T, f *fleet) {
			f.work, f.config.LongHold = takes(time.Minute), 5*time.Second
			seen := make(fixture.Events, 1000)
			client := f.open(f.config, f.log.Option(), redlatch.WithObserver(seen))
			f.startOn(client, periodic.WithAttempts(attempts))
			at(time.Second)
			require.Len(t, client.Holds(), locks)
			lock, err := rlock.New(client, name).Inspect(t.Context())
			require.NoError(t, err)
			require.Equal(t, 1, lock.Holders[0].Count)
			require.Empty(t, f.log.String())
			at(15 * time.Second)
			f.Lose(name)
			at(25 * time.Second)
			events := map[redlatch.EventKind]int{}
			for len(seen) > 0 {
				if e := <-seen; e.Name == name {
					events[e.Kind]++
				}
			}
			require.Equal(t, 1, events[redlatch.EventHeldLong])
			require.Equal(t, 1, events[redlatch.EventLost])
		})
	}
}

func TestWorkOfAReservedRunCanDetachTheJobsLock(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		tickets := make(chan string, 1)
		f.work = func(ctx context.Context) error {
			ticket, err := redlatch.HoldOf(ctx).Detach(ctx, time.Minute)
			tickets <- ticket
			return err
		}
		f.start(1)
		at(time.Second)
		f.requireReports("00:05 succeeded")
		lock := rlock.New(f.Client(), name)
		require.NoError(t, lock.Release(t.Context(), <-tickets))
		fixture.IsFree(t, lock)
	})
}

func TestPodThatLeavesAsItsRunBeginsCostsNoLaterRun(t *testing.T) {
	t.Parallel()
	for how, leave := range leavings {
		for after := -ms / 2; after < 8*ms; after += size.Sampled(ms, 3*ms) {
			fleetCase(t, fmt.Sprint(how, " after ", after), func(_ *testing.T, f *fleet) {
				f.every(5 * time.Second)
				p := f.start(1)
				at(after)
				leave(f, p)
				at(100 * ms)
				f.start(1)
				at(10*time.Second - ms)
				f.requireRunners(nil, "Go,Go")
			})
		}
	}
}

func TestNoRunBeginsUnderAReservationThatRedisHasLost(t *testing.T) {
	withFleet(t, func(_ *testing.T, f *fleet) {
		f.start(1)
		at(-time.Second)
		f.Lose(name)
		f.holdLock(f.Client(), 11*time.Second)
		at(9 * time.Second)
		f.requireRuns()
		at(20 * time.Second)
		f.requireRuns("00:05 finished")
	})
}

func TestRunOutlastsTheLeaseOfItsReservationAlsoInAStall(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.every(2 * time.Second)
		f.work = takes(time.Minute)
		f.start(1, periodic.WithAttempts(2))
		at(50 * ms)
		time.AfterFunc(2500*ms, outages["frozen"](f))
		at(59 * time.Second)
		f.requireRuns("00:05 running")
		fixture.IsHeld(t, rlock.New(f.Client(), name))
		require.NotContains(t, f.log.String(), "lost")
		require.NotContains(t, f.log.String(), "released before")
	})
}

// A late release finds the reservation gone, and in a longer outage its lease ends before that.
func TestReservationThatEndsInAnOutageIsNoLostLock(t *testing.T) {
	t.Parallel()
	for how, outage := range outages {
		for _, c := range []struct{ every, delay time.Duration }{
			{time.Second, maxDelay}, {5 * time.Second, maxDelay}, {time.Minute, maxDelay}, {time.Minute, time.Second},
		} {
			for _, seconds := range size.Sampled([]int{1, 2, 4, 5, 7, 20}, []int{7}) {
				lasts := time.Duration(seconds) * time.Second
				fleetCase(t, fmt.Sprint(how, c.every, c.delay, lasts), func(t *testing.T, f *fleet) {
					f.every(c.every)
					seen := make(fixture.Events, 10000)
					p := f.startOn(f.open(f.config, f.log.Option(), redlatch.WithObserver(seen)), periodic.WithMaxDelay(c.delay))
					at(-100 * ms)
					time.AfterFunc(lasts, outage(f))
					at(max(c.every, 30*time.Second) + 700*ms)
					p.stop()
					require.NotEmpty(t, f.runs())
					requireOnlyReleases(t, seen)
					require.NotRegexp(t, "lock was lost|released before|runs twice", f.log.String())
				})
			}
		}
	}
}

// requireOnlyReleases checks that each hold has ended with one release, and that none was lost.
func requireOnlyReleases(t *testing.T, seen fixture.Events) {
	t.Helper()
	events := map[redlatch.EventKind]int{}
	for len(seen) > 0 {
		e := <-seen
		require.NotErrorIs(t, e.Err, redlatch.ErrLost, "%v", e)
		if e.Kind != redlatch.EventAcquired || e.Err == nil {
			events[e.Kind]++
		}
	}
	require.Zero(t, events[redlatch.EventLost])
	require.Equal(t, events[redlatch.EventAcquired], events[redlatch.EventReleased])
}

// The work has returned, and only its release waits for Redis.
func TestReleaseInAnOutageIsNoBusyJob(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.every(time.Second)
		f.work = takes(200 * ms)
		f.start(1)
		at(100 * ms)
		f.Freeze()
		at(20 * time.Second)
		f.Thaw()
		f.requireRuns("00:05 finished")
		require.NotContains(t, f.log.String(), "a job is still busy")
	})
}

func TestInterruptedRunDoesNotKeepTheLockFromItsRepeat(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.work = takes(10 * time.Second)
		p := f.start(1, periodic.WithAttempts(3))
		at(100 * ms)
		p.stop()
		f.start(1, periodic.WithAttempts(3))
		at(time.Second)
		f.requireRuns("00:05 interrupted", "00:05 running")
		require.Empty(t, f.log.Count(foreignWarning))
	})
}

func TestRunByHandGetsInBetweenDenseRuns(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		f.every(time.Second)
		f.start(2)
		lock := rlock.New(f.Client(), name)
		for i := range 8 {
			at(time.Duration(i*2125) * ms)
			require.NoError(t, redlatch.Run(t.Context(), lock, takes(0), redlatch.WithWait(time.Second)))
		}
		at(16*time.Second - ms)
		f.requireRunners(nil, strings.Repeat("Go,", 15)+"Go")
	})
}

// An owner for all locks, as WithOwner gives, would let the goroutines enter each other's locks.
func TestGoroutinesOfAReservedRunExcludeEachOther(t *testing.T) {
	withFleet(t, func(t *testing.T, f *fleet) {
		client := f.Client()
		stock := rlock.New(client, "lock:stock")
		f.work = func(ctx context.Context) error {
			return redlatch.Run(ctx, stock, func(context.Context) error { return redlatch.Run(ctx, stock, takes(0), redlatch.WithWait(0)) })
		}
		f.startOn(client)
		at(time.Second)
		f.requireReports("00:05 failed")
		require.ErrorIs(t, f.reports()[0].Err, redlatch.ErrNotAcquired)
	})
}
