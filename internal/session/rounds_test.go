package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// shortest is the shortest delay between two rounds, with its largest jitter.
const shortest = 15 * time.Millisecond

// slowRounds returns a Rounds that has backed off to its longest delay.
func slowRounds() *BackoffTimer {
	r := NewBackoffTimer()
	<-r.NextTry.C
	for range 20 {
		r.ScheduleNextTry(false)
	}
	return r
}

func TestServerThatCanNotSettleIsAskedLessAndLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := slowRounds(), time.Now()
		<-r.NextTry.C
		require.GreaterOrEqual(t, time.Since(began), maxBackoffDelay/2)
		require.LessOrEqual(t, time.Since(began), maxBackoffDelay*3/2, "it may be back, and others wait for the lock")
	})
}

func TestNewRequestInDoubtDoesNotWaitForThePaceOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := slowRounds(), time.Now()
		r.ResetForNewWork()
		<-r.NextTry.C
		require.LessOrEqual(t, time.Since(began), shortest)
		require.Positive(t, time.Since(began), "not in a loop")
	})
}

func TestStreamOfRequestsInDoubtDoesNotPostponeTheSettling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := slowRounds(), time.Now()
		for {
			select {
			case <-r.NextTry.C:
				require.LessOrEqual(t, time.Since(began), shortest)
				return
			default:
			}
			require.LessOrEqual(t, time.Since(began), shortest)
			r.ResetForNewWork()
			time.Sleep(time.Millisecond)
		}
	})
}
