//go:build interop

package interop

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestInteropFairCrowd(t *testing.T) {
	t.Run("both", func(t *testing.T) {
		t.Run("fair: a thousand waiters of which some die enter in order", crowdEntersInOrder)
	})
}

// crowdEntersInOrder has long runs of Go's waiters, in which grants put off moving the times of
// death, and stretches in which the languages alternate. A process of each language is killed.
func crowdEntersInOrder(t *testing.T) {
	const waiters, wait = 1000, 5 * time.Minute // fairLockWaitTimeout, in both languages
	const lease = 30 * time.Second
	f := newFixture(t, single, lease)
	f.cfg.FallbackPoll = 5 * time.Second
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	living := []clients{f.clients(t), f.clients(t)}
	var holder owner = living[0].goOwner(fair, lockName)
	require.NoError(t, holder.lock(ctx, 0))

	process, jvm := startProcess(t, f, fair, 3), anotherJVM(t)
	inJava := javaOwners(t, jvm, f, fair, 2)
	victims := map[int]owner{
		110: process.owners[0], 111: process.owners[1], 451: process.owners[2], 400: inJava[0], 700: inJava[1],
	}
	entered, died := make(chan entry, waiters), make(chan entry, len(victims))
	queue := make([]owner, waiters)
	for place := range queue {
		c, ends := living[place/3%2], entered
		switch {
		case victims[place] != nil:
			queue[place], ends = victims[place], died
		case place%500 >= 300 && place%2 == 0:
			queue[place] = c.javaOwner(t, fair, lockName)
		default:
			queue[place] = c.goOwner(fair, lockName)
		}
		f.enqueue(ctx, t, place, queue[place], 0, ends)
	}
	process.kill(t)
	require.NoError(t, jvm.Kill())
	for range victims {
		require.Error(t, (<-died).err)
	}

	var waits []time.Duration
	putOff := 0
	for place, o := range queue {
		if victims[place] != nil {
			continue
		}
		left := time.Until(time.UnixMilli(f.deaths(t)[f.fairQueue(t)[0]]))
		if _, java := o.(*javaOwner); java {
			if javaIs(4, 9) { // it judges by renewed deadlines, and drops a head without moving the others
				left = time.Until(time.UnixMilli(f.deadlines(t, "redisson_lock_alive")[f.fairQueue(t)[0]])) + wait
			}
			require.LessOrEqual(t, left, lease+wait, "at place %d, Java would wait too long for a dead head", place)
		} else if left > lease+wait {
			putOff++
		}
		released := time.Now()
		require.NoError(t, holder.unlock(ctx))
		e := <-entered
		require.NoError(t, e.err, "place %d", place)
		require.Equal(t, place, e.place, "a waiter was let in before its turn")
		holder, waits = o, append(waits, e.at.Sub(released))
	}
	require.NoError(t, holder.unlock(ctx))
	require.Greater(t, putOff, waiters/4)
	require.Less(t, slices.Max(waits), 3*f.cfg.FallbackPoll, "dead waiters have kept the free lock")
	require.Empty(t, f.lockKeys(t))
	t.Logf("%d dead, which kept the lock free for %.1f s at most", len(victims), slices.Max(waits).Seconds())
}
