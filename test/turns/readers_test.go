package turns_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/redlatchtest"
)

func TestBusyReadersLetAWriterIn(t *testing.T) {
	t.Parallel()
	readers := service{callers: 8, lock: reads}
	for language, writer := range map[string]service{
		"Go":   {callers: 1, think: 50 * ms, lock: writes},
		"Java": {callers: 1, think: 50 * ms, java: &java{writes: true}},
	} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			got := fleet(t, time.Second, readers, writer)
			require.Less(t, got[1].longest, 250*ms)
			require.Less(t, got[0].longest, 250*ms)
			require.Less(t, fleet(t, time.Second, readers, readers, writer)[2].longest, 600*ms, "readers in two processes")
		})
	}
}

func TestBusyWritersLetAReaderIn(t *testing.T) {
	t.Parallel()
	got := fleet(t, length, service{callers: 4, lock: writes}, service{callers: 1, lock: reads, think: 50 * ms, trip: 6 * ms})
	require.Less(t, got[1].longest, 250*ms)
}

// busy lets callers use a lock in a loop until stop.
func busy(t *testing.T, lock redlatch.Locker, callers int) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() {
			for time.Sleep(time.Duration(i) * ms); ctx.Err() == nil; {
				assert.NoError(t, redlatch.Do(context.WithoutCancel(ctx), lock, func(context.Context) error {
					time.Sleep(5 * ms)
					return nil
				}))
			}
		})
	}
	time.Sleep(100 * ms)
	return func() { cancel(); all.Wait() }
}

func TestReadersAndWritersOfOneClientLetEachOtherIn(t *testing.T) {
	t.Parallel()
	type side = func(*redlatch.Client) redlatch.Locker
	for _, sides := range [][2]side{{reads, writes}, {writes, reads}} {
		virtual(t, func(t *testing.T, n *network) {
			client := n.open(config.Config{}, usual)
			defer busy(t, sides[0](client), 8)()
			for range 5 {
				took(t, func() (*redlatch.Hold, error) { return sides[1](client).Lock(t.Context(), redlatch.WithWait(250*ms)) })
				time.Sleep(30 * ms)
			}
		})
	}
}

// The writer can't get in before the outer reader leaves, which waits for the inner one.
func TestReadInsideOfAReadStandsBackForABoundedTime(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		lock := reads(n.open(config.Config{}, usual))
		outer := redlatchtest.Hold(t, lock)
		written := make(chan error)
		go func() {
			written <- redlatch.Do(t.Context(), writes(n.open(config.Config{}, usual)), func(context.Context) error { return nil })
		}()
		stop := busy(t, lock, 2)
		var longest, reentry time.Duration
		for range 20 {
			reentry = max(reentry, took(t, func() (*redlatch.Hold, error) { return lock.Lock(outer.Context()) }))
			longest = max(longest, took(t, func() (*redlatch.Hold, error) { return lock.Lock(t.Context()) }))
		}
		stop()
		require.LessOrEqual(t, reentry, 2*usual, "a re-entry never stands back")
		require.Greater(t, longest, 100*ms)
		require.Less(t, longest, 250*ms)
		require.NoError(t, outer.Unlock(t.Context()))
		require.NoError(t, <-written)
	})
}

const rwChannel = "redisson_rwlock:{" + name + "}"

func TestIdleListenerCostsReadersATenthAtMost(t *testing.T) {
	for what, c := range map[string]struct {
		s    service
		long bool
	}{
		"5ms":           {s: service{callers: 8, lock: reads}},
		"30ms":          {s: service{callers: 8, lock: reads, work: 30 * ms, think: 7 * ms}},
		"OneLongReader": {s: service{callers: 2, lock: reads}, long: true},
	} {
		t.Run(what, func(t *testing.T) {
			var got [2]result
			for i := range got {
				virtual(t, func(t *testing.T, n *network) {
					if c.long {
						redlatchtest.Hold(t, reads(n.open(config.Config{}, usual)))
					}
					if i == 1 {
						defer n.subscribe(rwChannel, func() {})()
					}
					got[i] = n.run(2*time.Second, c.s)[0]
				})
			}
			require.Greater(t, float64(got[1].sections), 0.9*float64(got[0].sections))
		})
	}
}

func TestIdleListenerBesideAWriterCostsReadersAThirdAtMost(t *testing.T) {
	readers := service{callers: 4, lock: reads, work: 30 * ms, think: 7 * ms}
	var sections [2]int
	for i := range sections {
		virtual(t, func(_ *testing.T, n *network) {
			if i == 1 {
				defer n.subscribe(rwChannel, func() {})()
			}
			got := n.run(6*time.Second, readers, readers, service{callers: 1, lock: writes, think: 2 * time.Second})
			sections[i] = got[0].sections + got[1].sections
		})
	}
	require.Greater(t, sections[1], sections[0]*2/3)
}

func TestReadersWithALimitOfSeveralReadsLetAWriterIn(t *testing.T) {
	virtual(t, func(t *testing.T, n *network) {
		const read = 80 * ms
		lock := redlatch.With(reads(n.open(config.Config{}, usual)), redlatch.WithWait(4*read))
		ctx, stop := context.WithCancel(t.Context())
		var readers sync.WaitGroup
		defer readers.Wait()
		defer stop()
		for range 8 {
			readers.Go(func() {
				for ctx.Err() == nil {
					_ = redlatch.Do(ctx, lock, func(context.Context) error { time.Sleep(read); return nil }) // only the writer counts
				}
			})
			time.Sleep(read / 8)
		}
		time.Sleep(time.Second)
		writer := writes(n.open(config.Config{}, usual))
		_, err := writer.TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotAcquired, "the reads overlap")
		hold, err := writer.Lock(t.Context(), redlatch.WithWait(time.Second))
		require.NoError(t, err)
		require.NoError(t, hold.Unlock(t.Context()))
	})
}

func TestWriterBesideShortAndLongReads(t *testing.T) {
	virtual(t, func(t *testing.T, n *network) {
		client := n.open(config.Config{}, usual)
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		read := func(d time.Duration) {
			_ = redlatch.Do(ctx, reads(client), func(context.Context) error { time.Sleep(d); return nil })
		}
		all.Go(func() {
			for ctx.Err() == nil {
				read(5 * ms)
				time.Sleep(15 * ms)
			}
		})
		all.Go(func() { // a read of 1 s begins every 150 ms
			for ctx.Err() == nil {
				all.Go(func() { read(time.Second) })
				time.Sleep(150 * ms)
			}
		})
		defer all.Wait()
		defer cancel()
		time.Sleep(time.Second)
		writer := writes(n.open(config.Config{}, usual))
		require.Less(t, took(t, func() (*redlatch.Hold, error) { return writer.Lock(t.Context(), redlatch.WithWait(15*time.Second)) }), 2*time.Second)
	})
}

// It misses the first moments. Each further try costs the readers a whole read, so there are few.
func TestDistantWriterGetsInBetweenLongReads(t *testing.T) {
	t.Parallel()
	readers := service{callers: 8, lock: reads, work: 500 * ms, think: 30 * ms}
	got := fleet(t, 10*time.Second, readers, service{callers: 1, lock: writes, trip: 20 * ms, think: time.Second})
	require.Less(t, got[1].longest, 3*time.Second)
}

// The long read stands for readers of another client that do not stand back at the moment. If these
// gave up for seconds too, the two could take turns in that for ever.
func TestReadersThatYieldedInVainTryAgainSoonForAWriterThatTheyHaveMet(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		readers := reads(n.open(config.Config{}, usual))
		writer, other := writes(n.open(config.Config{}, usual)), reads(n.open(config.Config{}, usual))
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		defer all.Wait()
		defer cancel()
		for _, work := range []time.Duration{23 * ms, 29 * ms, 37 * ms, 43 * ms, 53 * ms} { // never in step
			all.Go(func() {
				for ctx.Err() == nil {
					_ = redlatch.Do(ctx, readers, func(context.Context) error { time.Sleep(work); return nil })
				}
			})
		}
		time.Sleep(100 * ms)
		require.NoError(t, redlatch.Do(t.Context(), writer, func(context.Context) error { time.Sleep(100 * ms); return nil }))
		long := redlatchtest.Hold(t, other)
		time.Sleep(300 * ms)
		time.AfterFunc(500*ms, func() { assert.NoError(t, long.Unlock(t.Context())) })
		require.Less(t, took(t, func() (*redlatch.Hold, error) { return writer.Lock(t.Context()) }), time.Second)
	})
}
