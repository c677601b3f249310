package wait

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

func TestDemandsOfAMillionNamesStayBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := lockDemands{session: &session.Session{Clock: clock.New()}, byLock: make(map[Key]*lockDemand)}
		wanted := all.join(Key{Name: "wanted"}, time.Second)
		for i := range size.Sampled(1_000_000, 2*maxIdleDemands) {
			all.leave(all.join(Key{Name: strconv.Itoa(i)}, time.Second))
		}
		require.Len(t, all.byLock, maxIdleDemands+1)
		all.leave(wanted)
		time.Sleep(idleDemandTTL - time.Second)
		require.Same(t, wanted, all.join(wanted.lock, time.Second))
		all.leave(wanted)
		time.Sleep(idleDemandTTL)
		require.NotSame(t, wanted, all.join(wanted.lock, time.Second))
		require.Len(t, all.byLock, 1)
	})
}

func TestHoldsThatHangHardlyRaiseTheEstimate(t *testing.T) {
	d := lockDemand{holdTime: 10 * time.Millisecond}
	for range 20 {
		d.countHold(5*time.Second, true)
		require.Less(t, d.timeForWork(), 30*time.Millisecond)
		for range 9 {
			d.countHold(10*time.Millisecond, false)
		}
	}
}

func TestSheddingEndsWhenMostCallsFinish(t *testing.T) {
	d := lockDemand{holdTime: time.Millisecond}
	for range 3 {
		for range maxOverloadScore / 2 {
			require.False(t, d.overloaded)
			d.countFailedCall()
		}
		for range maxOverloadScore {
			require.True(t, d.overloaded)
			d.countHold(time.Millisecond, false)
		}
	}
}
