package rwlock_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/codec"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/maplock"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

const heldBackAdvice = "a waiting writer held the read back; use rwlock.PreferReaders"

// blockWriter lets a writer of l wait behind a long read. finish ends both.
func blockWriter(t *testing.T, l *rwlock.Lock) (finish func()) {
	long, err := l.Read().Lock(t.Context())
	require.NoError(t, err)
	var writer sync.WaitGroup
	writer.Go(func() { assert.NoError(t, holdFor(t, l.Write(), 0)) })
	time.Sleep(100 * time.Millisecond)
	return func() {
		require.NoError(t, long.Unlock(t.Context()))
		writer.Wait()
	}
}

func TestReadThatAWriterHoldsBackNamesTheOptionThatLetsItIn(t *testing.T) {
	t.Parallel()
	for use, wrap := range map[string]func(*redlatch.Client, redlatch.Locker) redlatch.Locker{
		"alone": func(_ *redlatch.Client, l redlatch.Locker) redlatch.Locker { return l },
		"With": func(_ *redlatch.Client, l redlatch.Locker) redlatch.Locker {
			return redlatch.With(l, redlatch.WithLease(time.Minute))
		},
		"multi-lock": func(c *redlatch.Client, l redlatch.Locker) redlatch.Locker {
			return multilock.New(rlock.New(c, "a"), l, rlock.New(c, "z"))
		},
	} {
		for _, writer := range []string{"same client", "other client", "Java"} {
			t.Run(use+"/"+writer, func(t *testing.T) {
				t.Parallel()
				fixture.Virtual(t, func(t *testing.T) {
					s := redlatchtest.New(t)
					c := s.Client()
					writing := map[string]*redlatch.Client{"same client": c, "other client": s.Client(), "Java": s.Java()}[writer]
					defer blockWriter(t, rwlock.New(writing, name))()
					yielding, preferred := wrap(c, rwlock.New(c, name).Read()), wrap(c, rwlock.New(c, name, rwlock.PreferReaders()).Read())
					limit := redlatch.WithWait(300 * time.Millisecond)

					err := holdFor(t, yielding, 0, limit)
					require.ErrorIs(t, err, redlatch.ErrNotAcquired)
					require.ErrorContains(t, err, heldBackAdvice)
					began := time.Now()
					require.NoError(t, holdFor(t, preferred, 0, limit))
					require.Less(t, time.Since(began), 10*time.Millisecond)

					ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
					defer cancel()
					_, err = yielding.Lock(ctx)
					require.ErrorIs(t, err, context.DeadlineExceeded, "the option has spread to another handle")
					require.ErrorContains(t, err, heldBackAdvice)
				})
			})
		}
	}
}

func TestLockOfAMapKeyTakesPreferReaders(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		key := maplock.Of(redlatchtest.New(t).Client(), "prices", codec.String, "tea")
		defer blockWriter(t, key.ReadWriteLock(nil))()
		require.NoError(t, holdFor(t, key.ReadWriteLock(rwlock.PreferReaders()).Read(), 0, redlatch.WithWait(time.Second)))
	})
}

func TestPreferredReadPassesAYieldingReadOfItsOwner(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		c := redlatchtest.New(t).Client()
		defer blockWriter(t, rwlock.New(c, name))()
		ctx, nothing := redlatch.WithOwner(t.Context(), c.NewOwner()), func(context.Context) error { return nil }
		var yielding sync.WaitGroup
		defer yielding.Wait()
		yielding.Go(func() { _ = redlatch.Run(ctx, rwlock.New(c, name).Read(), nothing, redlatch.WithWait(time.Second)) })
		time.Sleep(100 * time.Millisecond)
		read := rwlock.New(c, name, rwlock.PreferReaders()).Read()
		require.NoError(t, redlatch.Run(ctx, read, nothing, redlatch.WithWait(100*time.Millisecond)))
	})
}

func TestPreferredReadersWaitForAWriteHoldAndWakeAtItsRelease(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := redlatchtest.New(t)
		c := s.Client()
		preferred := rwlock.New(c, name, rwlock.PreferReaders())
		reads := []redlatch.Locker{preferred.Read(), preferred.Read(), rwlock.New(c, name).Read()}
		for _, write := range []redlatch.Locker{preferred.Write(), rwlock.New(s.Client(), name).Write(), rwlock.New(s.Java(), name).Write()} {
			hold, err := write.Lock(t.Context())
			require.NoError(t, err)
			var readers sync.WaitGroup
			for _, read := range reads {
				err := holdFor(t, read, 0, redlatch.WithWait(100*time.Millisecond))
				require.ErrorIs(t, err, redlatch.ErrNotAcquired)
				require.NotContains(t, err.Error(), heldBackAdvice, "the option does not help behind a holder")
				readers.Go(func() { assert.NoError(t, holdFor(t, read, time.Second)) })
			}
			time.Sleep(time.Second)
			require.NoError(t, hold.Unlock(t.Context()))
			released := time.Now()
			readers.Wait()
			require.InDelta(t, 1, time.Since(released).Seconds(), 0.1)
		}
	})
}

// With a single processor, a writer wins each race against a reader of its own client.
func TestBusyWritersDoNotStarvePreferredReaders(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for _, clients := range []int{1, 3} {
		fixture.Virtual(t, func(t *testing.T) {
			s := redlatchtest.New(t)
			ctx, cancel := context.WithCancel(t.Context())
			var writers sync.WaitGroup
			defer writers.Wait()
			defer cancel()
			var l *rwlock.Lock
			for range clients {
				l = rwlock.New(s.Client(), name, rwlock.PreferReaders())
				for _, write := range []redlatch.Locker{l.Write(), l.Write()} {
					writers.Go(func() {
						for ctx.Err() == nil {
							assert.NoError(t, holdFor(t, write, 20*time.Millisecond))
						}
					})
				}
			}
			// The bound lies between the 450 ms for which the wait list makes no pause after an unused
			// pause, and the second after which any busy client pauses.
			for range 20 {
				time.Sleep(50 * time.Millisecond)
				began := time.Now()
				require.NoError(t, holdFor(t, l.Read(), 0, redlatch.WithWait(time.Minute)))
				require.Less(t, time.Since(began), 700*time.Millisecond, "with %d clients", clients)
			}
		})
	}
}
