package siblings

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rwlock"
)

func withBothSides(t *testing.T, test func(w world, read, write redlatch.Locker)) {
	inWorld(t, func(w world) {
		lock := rwlock.New(w.client, "prices")
		test(w, lock.Read(), lock.Write())
	})
}

func TestSiblingsReadsAndWritesExcludeEachOther(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		var a account
		for _, read := range []redlatch.Locker{read, multilock.New(read, w.lock("other"))} {
			require.NoError(w, under(write, together(locked(write, a.deposit), after(5*ms, locked(read, a.deposit)))))
			require.NoError(w, under(write, together(locked(read, a.deposit), after(5*ms, locked(write, a.deposit)))))
		}
		assert.EqualValues(w, 8, a.Load())
	})
}

func TestChildrenOfAWriterReadTogetherAlthoughAnotherWriterWaits(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		readers := times(10, locked(read, meeting(10)))
		took := timed(w, func() error {
			return under(write, together(locked(write, after(5*ms, readers)), after(3*ms, locked(write, nothing))))
		})
		assert.Less(w, took, 50*ms, "no reader has yielded")
	})
}

func TestReadsAndWritesNeverWaitForThemselves(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		for _, outer := range []redlatch.Locker{read, write} {
			for _, inner := range []redlatch.Locker{read, write} {
				children := locked(outer, after(10*ms, times(2, locked(inner, sleep(10*ms)))))
				callback := func(ctx context.Context) error {
					return redlatch.Run(ctx, outer, after(10*ms, func(context.Context) error { return locked(inner, sleep(10*ms))(ctx) }))
				}
				require.NoError(w, under(write, together(times(3, children), times(3, callback), times(2, locked(write, nothing)))))
			}
		}
	})
}

func TestWriteUnderAReadHoldFailsWithoutWaitingForSiblings(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		outer := fixture.Take(w, read)
		reenterElsewhere(w, outer.Context(), read)
		_, err := write.TryLock(outer.Context())
		require.ErrorIs(w, err, redlatch.ErrReentry)
	})
}

func TestOverlappingReadsDoNotStarveASiblingsWrite(t *testing.T) {
	for _, length := range []time.Duration{10 * ms, time.Second} {
		withBothSides(t, func(w world, read, write redlatch.Locker) {
			outer := fixture.Take(w, write)
			stops := make([]func(), 4)
			for i := range stops {
				stops[i] = meanwhile(outer.Context(), 1, locked(read, sleep(length)))
				time.Sleep(length / 4)
			}
			require.NoError(w, redlatch.Run(outer.Context(), write, nothing, redlatch.WithWait(10*length)))
			for _, stop := range stops {
				stop()
			}
		})
	}
}

// A reader waits for a lock whose holder wants to read, while a writer waits for the first reader.
func TestReaderGetsPastAWaitingSibling(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		other := w.lock("other")
		took := timed(w, func() error {
			return under(write, together(
				locked(read, after(50*ms, locked(other, nothing))),
				after(10*ms, locked(write, nothing)),
				locked(other, after(30*ms, repeat(20, locked(read, nothing)))),
			))
		})
		assert.Less(w, took, time.Second)
	})
}

// If the write hold's renewals kept this read alive, the read would block the writer for good.
func TestReadUnderAWriteHoldEndsWithItsOwnLease(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		outer := fixture.Take(w, write)
		abandoned := fixture.StartAs(w, outer.Context(), read, redlatch.WithLease(15*time.Second)).Succeeds()
		require.NoError(w, redlatch.Run(outer.Context(), write, nothing, redlatch.WithWait(16*time.Second)))
		require.ErrorIs(w, abandoned.Err(), redlatch.ErrLost)
		fixture.Release(w, outer)
		fixture.IsFree(w, write)
	})
}

func TestRenewedReadProlongsTheReadAroundIt(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		job := locked(read, inTurn(locked(read, sleep(45*time.Second)), sleep(time.Second)), forASecond)
		require.NoError(w, job(bg))
		require.NoError(w, under(write, job))
	})
}

// A multi-lock takes its later members by single attempts, or in a batch.
func TestOverlappingReadsOfSeveralLocksDoNotStarveASiblingsWrite(t *testing.T) {
	for _, size := range []int{2, 4} {
		inWorld(t, func(w world) {
			var reads, writes []redlatch.Locker
			for i := range size {
				lock := rwlock.New(w.client, fmt.Sprint("prices:", i))
				reads, writes = append(reads, lock.Read()), append(writes, lock.Write())
			}
			ctx := fixture.Take(w, multilock.New(writes...)).Context()
			stops := make([]func(), 4)
			for i := range stops {
				stops[i] = meanwhile(ctx, 1, locked(multilock.New(reads...), sleep(200*ms)))
				time.Sleep(53 * ms)
			}
			require.NoError(w, redlatch.Run(ctx, writes[size-1], nothing, redlatch.WithWait(5*time.Second)))
			for _, stop := range stops {
				stop()
			}
		})
	}
}

func TestPreferredReaderDoesNotYieldToASiblingsWrite(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		ctx := fixture.Take(w, write).Context()
		reenterElsewhere(w, ctx, read)
		fixture.StartAs(w, ctx, write)
		time.Sleep(time.Second)
		preferred := rwlock.New(w.client, "prices", rwlock.PreferReaders()).Read()
		assert.Less(w, timed(w, func() error { return together(locked(preferred, nothing))(ctx) }), 10*ms)
	})
}

// Each renewal overlaps a request that repeats the write lease.
func TestReadThatKeepsShorteningItsLeaseKeepsTheWriteHold(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		w.relay.Delay(100*ms, 100*ms)
		outer := fixture.Take(w, write)
		reading := fixture.TakeAs(w, outer.Context(), read, redlatch.WithLease(time.Hour))
		for lease := time.Hour; lease > 57*time.Minute; lease -= time.Second {
			require.NoError(w, reading.Extend(bg, lease))
		}
		require.NoError(w, outer.Err())
	})
}

func TestShortReadDoesNotProlongAnAbandonedRead(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		ctx := fixture.Take(w, write).Context()
		fixture.StartAs(w, ctx, read, forASecond).Succeeds()
		require.NoError(w, together(after(900*ms, locked(read, sleep(200*ms))))(ctx))
		require.NoError(w, redlatch.Run(ctx, write, nothing, redlatch.WithWait(time.Second)))
	})
}

func TestSiblingsRenewedReadDoesNotProlongAnAbandonedRead(t *testing.T) {
	withBothSides(t, func(w world, read, write redlatch.Locker) {
		ctx := fixture.Take(w, write).Context()
		abandoned := fixture.StartAs(w, ctx, read, forASecond).Succeeds()
		sibling := fixture.Go(w, func() error { return locked(read, sleep(45*time.Second))(ctx) })
		time.Sleep(2 * time.Second)
		require.ErrorIs(w, abandoned.Err(), redlatch.ErrLost)
		<-sibling.Done
		require.NoError(w, sibling.Err)
		require.NoError(w, redlatch.Run(ctx, write, nothing, redlatch.WithWait(time.Second)))
	})
}
