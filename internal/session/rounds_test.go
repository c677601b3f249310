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
func slowRounds() *Rounds {
	r := NewRounds()
	<-r.Due.C
	for range 20 {
		r.ScheduleNext(false)
	}
	return r
}

func TestServerThatCanNotSettleIsAskedLessAndLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := slowRounds(), time.Now()
		<-r.Due.C
		require.GreaterOrEqual(t, time.Since(began), maxRoundDelay/2)
		require.LessOrEqual(t, time.Since(began), maxRoundDelay*3/2, "it may be back, and others wait for the lock")
	})
}

func TestNewRequestInDoubtDoesNotWaitForThePaceOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := slowRounds(), time.Now()
		r.Hurry()
		<-r.Due.C
		require.LessOrEqual(t, time.Since(began), shortest)
		require.Positive(t, time.Since(began), "not in a loop")
	})
}

func TestStreamOfRequestsInDoubtDoesNotPostponeTheSettling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := slowRounds(), time.Now()
		for {
			select {
			case <-r.Due.C:
				require.LessOrEqual(t, time.Since(began), shortest)
				return
			default:
			}
			require.LessOrEqual(t, time.Since(began), shortest)
			r.Hurry()
			time.Sleep(time.Millisecond)
		}
	})
}
