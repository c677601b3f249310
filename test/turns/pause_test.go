package turns_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

const lockChannel = "redisson_lock__channel:{" + name + "}"

func distantJava(trip time.Duration) service {
	return service{callers: 1, java: &java{}, think: 200 * ms, trip: trip}
}

// A missed turn would cost Java 450 ms or more, so the bound allows none.
func TestDistantJavaServiceGetsItsTurnsBesideBusyGo(t *testing.T) {
	t.Parallel()
	for _, trip := range []time.Duration{40 * ms, 80 * ms} {
		for _, callers := range []int{3, 8} {
			t.Run(fmt.Sprintf("%v/%d callers", trip, callers), func(t *testing.T) {
				t.Parallel()
				got := fleet(t, length, distantJava(trip), service{callers: callers})
				require.Less(t, got[0].longest, 450*ms)
				require.Greater(t, got[1].held, length/2)
			})
		}
	}
}

func TestServiceWithShortTurnsDoesNotEndThePauseOfABusyService(t *testing.T) {
	t.Parallel()
	got := fleet(t, 2*length, distantJava(40*ms), service{callers: 8}, service{callers: 1, think: 100 * ms})
	require.Less(t, got[0].longest, 450*ms)
}

func TestPauseForASubscriberIsTwiceTheTurnWithinLimits(t *testing.T) {
	t.Parallel()
	plain := func(c *redlatch.Client) redlatch.Locker { return rlock.New(c, name) }
	for title, c := range map[string]struct {
		lock                    func(*redlatch.Client) redlatch.Locker
		channel                 string
		hold, subscribed, pause time.Duration
	}{
		"ShortTurn":        {plain, lockChannel, 5 * ms, time.Hour, 30 * ms},
		"MediumTurn":       {plain, lockChannel, 40 * ms, time.Hour, 60 * ms}, // a single hold counts as 3/4
		"LongTurn":         {plain, lockChannel, 500 * ms, time.Hour, 100 * ms},
		"SubscriberLeaves": {plain, lockChannel, 500 * ms, 40 * ms, 45 * ms},
		"Writer":           {writes, rwChannel, 500 * ms, time.Hour, 100 * ms},
		"Reader":           {reads, rwChannel, 500 * ms, time.Hour, 30 * ms},
		"Grouped":          {group("a"), lockChannel, 500 * ms, time.Hour, 30 * ms},
	} {
		t.Run(title, func(t *testing.T) {
			t.Parallel()
			virtual(t, func(t *testing.T, n *network) {
				lock := c.lock(n.open(config.Config{}, ms/2))
				hold, err := lock.Lock(t.Context())
				require.NoError(t, err)
				leave := n.subscribe(c.channel, func() {})
				defer leave()
				time.Sleep(c.hold)
				require.NoError(t, hold.Unlock(t.Context()))
				defer time.AfterFunc(c.subscribed, leave).Stop()
				pause := took(t, func() (*redlatch.Hold, error) { return lock.Lock(t.Context()) })
				require.InDelta(t, c.pause, pause, float64(5*ms))
			})
		})
	}
}

// Such callers never wait out a whole pause. The subscriber must count as idle nevertheless.
func TestIdleSubscriberCostsCallersWithAShortLimitLittle(t *testing.T) {
	t.Parallel()
	hurried := service{callers: 3, lock: func(c *redlatch.Client) redlatch.Locker {
		return redlatch.With(rlock.New(c, name), redlatch.WithWait(90*ms))
	}}
	virtual(t, func(t *testing.T, n *network) {
		defer n.subscribe(lockChannel, func() {})()
		require.Greater(t, inUse(n.run(length, hurried), length), 0.75)
	})
}

// A throttled JVM misses a pause now and then, and must not wait for ten reads each time.
func TestWriterThatMissesAPauseBesideLongReadsSoonGetsAnotherTurn(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		short := n.start(service{lock: reads, trip: usual})
		long := n.start(service{lock: reads, trip: usual})
		defer n.subscribe(rwChannel, func() {})()
		waitBesideLongRead := func() time.Duration {
			time.AfterFunc(300*ms, long())
			began := time.Now()
			short()()
			return time.Since(began)
		}
		require.Greater(t, waitBesideLongRead(), 300*ms, "the subscriber may be a writer")
		require.Less(t, waitBesideLongRead(), 30*ms, "the subscriber counts as idle")
		time.Sleep(500 * ms)
		require.Greater(t, waitBesideLongRead(), 300*ms, "the rest is over")
	})
}

func TestRestOutlastsAWaiterThatGivesUp(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		busy, hurried := n.start(service{trip: usual}), rlock.New(n.open(config.Config{}, usual), name)
		defer n.subscribe(lockChannel, func() {})()
		release := busy()
		time.Sleep(100 * ms)
		release()
		release = busy() // the subscriber leaves this pause unused
		giveUp := func() {
			_, err := hurried.Lock(t.Context(), redlatch.WithWait(50*ms))
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
			time.Sleep(50 * ms)
		}
		giveUp()
		release()
		began := time.Now()
		defer busy()()
		require.Less(t, time.Since(began), 15*ms, "the subscriber still counts as idle")

		giveUp()
		time.Sleep(time.Second)
		require.Zero(t, n.lines(), "the list ends with the rest")
	})
}
