package window

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/clock"
)

const (
	ms    = time.Millisecond
	lease = 30 * time.Second
)

// replies feeds a sizer one reply each 10 ms, for calls that have a second.
type replies struct {
	sizer
	now clock.Instant
}

func (r *replies) come(length, trip time.Duration, inFlight int) Cause {
	for end := r.now.Add(length); r.now < end; {
		r.now = r.now.Add(10 * ms)
		r.countCall(time.Second)
		r.observe(r.now, sample{trip: trip, inFlight: inFlight}, true)
	}
	return r.load.cause(r.now)
}

func TestLateRepliesNarrowTheWindowOnlyWhileThatHelps(t *testing.T) {
	t.Parallel()
	r := replies{sizer: New(false, lease).sizer}
	for range 3 {
		r.come(waryFor, ms, 1)
		assert.Equal(t, NotBusy, r.come(50*ms, 2*time.Second, 200), "the replies after a stall")
		assert.Equal(t, TooLate, r.come(time.Second, 1200*ms, 120))
		assert.Equal(t, TooLate, r.come(10*time.Second, 150*ms, 15), "a shorter queue carries as much")
		r.come(time.Second, 300*ms, 1)
		assert.False(t, r.load.congested(r.now), "a slow route stays slow")
		assert.Equal(t, NotBusy, r.come(3100*ms, 600*ms, 1), "so does a route that is always late")
	}
}

func TestOneLateReplyCountsSoonAfterACongestion(t *testing.T) {
	t.Parallel()
	for quiet, want := range map[time.Duration]Cause{waryFor / 2: TooLate, waryFor: NotBusy} {
		r := replies{sizer: New(false, lease).sizer}
		r.come(time.Second, ms, 1)
		r.come(time.Second, 1200*ms, 120)
		require.Equal(t, NotBusy, r.come(3100*ms, 600*ms, 1))
		r.come(quiet, ms, 1)
		assert.Equal(t, want, r.come(10*ms, 600*ms, 20))
	}
}

func TestEvidenceExpiresWhileTheWindowIsInDoubt(t *testing.T) {
	t.Parallel()
	r := replies{sizer: New(false, lease).sizer}
	r.come(time.Second, ms, 1)
	r.come(time.Second, 1200*ms, 120)
	for range 3 {
		for range 3 {
			r.come(70*ms, 200*ms, 2) // each reply adds 100 ms of doubt
			r.come(time.Second, 150*ms, 15)
			require.True(t, r.load.congested(r.now), "a cut can shorten this queue")
		}
		r.come(80*ms, 200*ms, 2)
		r.come(time.Second, 150*ms, 15)
		require.False(t, r.load.congested(r.now), "expired evidence does not come back by itself")
		r.come(10*ms, 200*ms, 20)
		assert.Equal(t, 40, r.size(r.now))
		r.come(10*ms, 710*ms, 70)
		assert.Less(t, r.size(r.now), 20, "one late reply is new evidence")
	}
}

func TestRepliesThatStayLateAreNoNewEvidence(t *testing.T) {
	t.Parallel()
	r := replies{sizer: New(false, lease).sizer}
	r.come(time.Second, ms, 1)
	assert.Equal(t, TooLate, r.come(time.Second, 1200*ms, 120))
	assert.Equal(t, NotBusy, r.come(3100*ms, 750*ms, 1))
}

func TestReportEnds(t *testing.T) {
	t.Parallel()
	r := replies{sizer: New(false, lease).sizer}
	r.come(time.Second, ms, 1)
	r.load.report(r.now, 0.3)
	assert.Equal(t, NotBusy, r.come(time.Second, 300*ms, 30))
	r.load.report(r.now, 0.4)
	assert.Equal(t, Reported, r.come(1900*ms, 300*ms, 30))
	assert.Equal(t, NotBusy, r.come(200*ms, 300*ms, 30))
	assert.Equal(t, 309, r.size(r.now), "three seconds of replies, and the spare credits")
}

func TestReportNarrowsTheWindowOnlyWithLateReplies(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		share                  float64
		shortest, trip, length time.Duration
		least, most            int // credits, with 100 requests in flight
	}{
		"WithinHalfTheBudget": {1, ms, 490 * ms, time.Second, 621, 621},
		"BeyondHalfTheBudget": {1, ms, 510 * ms, time.Second, 15, 30},
		"IdleServer":          {0, ms, 900 * ms, time.Second, 341, 341},
		"FirstLateReplies":    {1, ms, 700 * ms, 100 * ms, 60, 99},
		"ClientStartsInAPeak": {1, 900 * ms, 900 * ms, time.Second, 15, 99},
	} {
		r := replies{sizer: New(false, lease).sizer}
		r.come(time.Second, c.shortest, 1)
		r.load.report(r.now, c.share)
		r.come(c.length, c.trip, 100)
		assert.GreaterOrEqual(t, r.size(r.now), c.least, name)
		assert.LessOrEqual(t, r.size(r.now), c.most, name)
	}
}

func TestWindowAdmitsWhatARenewalCanWaitBehind(t *testing.T) {
	t.Parallel()
	for lease, want := range map[time.Duration]int{3 * time.Second: 50, 6 * time.Second: 100, time.Hour: 300} {
		r := replies{sizer: New(false, lease).sizer}
		for range 3 {
			r.come(time.Second, ms, 1)
			r.come(10*ms, 201*ms, 1)
			assert.Equal(t, wide, r.size(r.now), "after a single slow reply")
			r.come(10*ms, 201*ms, 20) // 100 replies a second
			assert.Equal(t, want+spare, r.size(r.now), lease)
			r.observe(r.now, sample{trip: 201 * ms, inFlight: 1}, false)
			assert.Equal(t, wide, r.size(r.now), "the route stays slow, but the queue is gone")
		}
	}
}

func TestLongerRouteBecomesTheShortest(t *testing.T) {
	t.Parallel()
	for _, declared := range []bool{false, true} {
		r := replies{sizer: New(declared, lease).sizer}
		r.come(time.Second, ms, 1)
		r.come(2*time.Minute, 200*ms, 20)
		assert.Equal(t, 200*ms, r.base)
	}
}

// A server that reads requests in batches can give its first slow reply of a peak quite late.
func TestCallsWaitForTheFirstReportIfTheyHaveTheTime(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		callTime, trip time.Duration
		wait           bool
	}{
		{200 * ms, 50 * ms, true}, {200 * ms, 110 * ms, false},
		{time.Second, 110 * ms, true}, {time.Second, 300 * ms, false},
	} {
		w, now := New(false, lease), clock.Instant(time.Hour)
		take := func(calls int) (credits int) {
			for range calls {
				if w.Take(now, c.callTime).Valid() {
					credits++
				}
			}
			return credits
		}
		w.Take(now, c.callTime).Replied(now, 0)
		first := w.Take(now, c.callTime)
		take(40)
		now = now.Add(c.trip)
		require.True(t, first.Replied(now, 0))
		assert.Equal(t, c.wait, take(200) < 20, "%+v", c)
		w.Report(now, 0)
		assert.Equal(t, 200, take(200), "%+v, after the report of an idle server", c)
	}
}

// Otherwise a client that has a small share of the server would keep it.
func TestCutTakesLessFromANarrowWindow(t *testing.T) {
	t.Parallel()
	kept := func(size int) float64 {
		r := replies{sizer: New(true, lease).sizer}
		r.come(time.Second, ms, 1)
		r.come(10*ms, 170*ms, size)
		return float64(r.size(r.now)) / float64(size)
	}
	for size := 2; size <= 5; size++ {
		assert.Greater(t, kept(size), kept(40), "%d credits", size)
	}
}

func TestLateCallWaitsUntilACongestedServerHasTime(t *testing.T) {
	t.Parallel()
	at := func(d time.Duration) clock.Instant { return clock.Instant(time.Hour + d) }
	for name, relieve := range map[string]func(w *Window, open []Credit){
		"PromptReply":    func(w *Window, _ []Credit) { w.Take(at(200*ms), time.Second).Replied(at(201*ms), 0) },
		"CongestionEnds": func(w *Window, _ []Credit) { w.Report(at(time.Second), 1) },
		"NothingInFlight": func(_ *Window, open []Credit) {
			for _, credit := range open {
				credit.Return(at(200 * ms))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := New(false, lease)
			w.Take(at(0), time.Second).Replied(at(ms), 0)
			w.sizer.load.lateUntil = at(time.Second)
			first, second := w.Take(at(ms), time.Second), w.Take(at(ms), time.Second)
			first.Replied(at(100*ms), 0) // slow, but within the target
			late := w.Enqueue(at(100*ms), Request{Deadline: NoDeadline, WaitEnds: at(90 * ms)})
			timely := w.Take(at(100*ms), time.Second)
			require.True(t, timely.Valid())
			assert.Equal(t, 1, w.Waiting())

			relieve(w, []Credit{second, timely})
			assert.True(t, w.Leave(at(3*time.Second), late).Valid())
		})
	}
}

func TestLateCallOfAnEarlierPeakMakesNoNewCallLate(t *testing.T) {
	t.Parallel()
	var q queue
	add := func(at time.Duration) *Ticket {
		return q.add(clock.Instant(at), Request{Deadline: clock.Instant(at + 600*ms), WaitEnds: NoDeadline})
	}
	add(0)
	add(100 * ms)
	assert.Nil(t, q.next(clock.Instant(250*ms), false), "the second call is late after a sixth")
	afterwards := add(300 * ms)
	assert.Same(t, afterwards, q.next(clock.Instant(450*ms), false))
}

func TestConcurrentCallsReturnEveryCredit(t *testing.T) {
	t.Parallel()
	w := New(false, lease)
	var ticks, waits atomic.Int64
	now := func() clock.Instant { return clock.Instant(ticks.Add(int64(ms))) }
	round := func(i int) {
		var credits []Credit
		for range 120 { // so many ticks make each reply late
			credit := w.Take(now(), minBudget)
			if !credit.Valid() {
				waits.Add(1)
				credit = w.Leave(now(), w.Enqueue(now(), Request{Deadline: NoDeadline, WaitEnds: NoDeadline, Continues: i%2 == 0}))
			}
			if credit.Valid() {
				credits = append(credits, credit)
			}
		}
		w.Report(now(), 1)
		if i%20 == 0 {
			w.Forget(now())
		}
		for _, credit := range credits {
			credit.Replied(now(), 0)
		}
	}
	w.Take(now(), minBudget).Replied(now(), 0)
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for i := range 70 {
				round(i)
			}
		})
	}
	callers.Wait()
	assert.Positive(t, waits.Load())
	assert.Zero(t, w.Waiting())
	assert.Zero(t, w.inFlight)
}

// mixed returns a window at which one call in six has had 100 ms, and the others 5 s.
func mixed(now clock.Instant, declared bool) *Window {
	w := New(declared, lease)
	for range 50 {
		w.Take(now, 100*ms).Replied(now, 0)
		for range 5 {
			w.Take(now, 5*time.Second).Replied(now, 0)
		}
	}
	return w
}

func TestHurriedCallsWeighMostOnlyAtABusyServer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		declared  bool
		share     float64
		delay     time.Duration
		throttles bool
	}{
		"Idle":              {delay: 800 * ms},
		"IdleAndLateForAll": {delay: 1400 * ms, throttles: true},
		"Reported":          {share: 1, delay: 800 * ms, throttles: true},
		"Declared":          {declared: true, delay: 800 * ms, throttles: true},
	} {
		now := clock.Instant(time.Hour)
		slow := mixed(now, c.declared)
		slow.Report(now, c.share)
		for after := time.Duration(0); after < time.Second; after += 10 * ms {
			slow.sizer.observe(now.Add(after), sample{trip: c.delay, inFlight: 100}, false)
		}
		assert.Equal(t, c.throttles, slow.sizer.size(now.Add(time.Second)) < 100, "%s, slow replies", name)

		silent := mixed(now, c.declared)
		silent.Report(now, c.share)
		for range spare {
			silent.Take(now, 5*time.Second)
		}
		assert.Equal(t, c.throttles, !silent.Take(now.Add(c.delay), 5*time.Second).Valid(), "%s, silence", name)
	}
}

func TestHurriedCallsThatGetNoCreditDoNotShortenTheBudget(t *testing.T) {
	t.Parallel()
	w, now := New(false, lease), clock.Instant(time.Minute)
	for range wide {
		require.True(t, w.Take(now, time.Second).Valid())
	}
	for range 100 {
		require.False(t, w.Take(now, minBudget).Valid())
	}
	assert.Equal(t, time.Second, w.sizer.budget())
}

func TestFirstCallWeighsNoMoreThanTheNextCalls(t *testing.T) {
	t.Parallel()
	w, now := New(false, lease), clock.Instant(time.Minute)
	w.Take(now, 100*ms)
	for range 8 {
		w.Take(now, time.Second)
	}
	assert.InDelta(t, 500*ms, w.sizer.budget(), float64(ms))
	assert.InDelta(t, 900*ms, w.sizer.tolerance(now), float64(ms))
}
