package rwlock_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rwlock"
)

const hotLockWarning = "overloaded"

// causeCounter counts the causes of failed calls, as the metrics do.
type causeCounter struct {
	mu     sync.Mutex
	counts map[redlatch.Cause]int
}

func (c *causeCounter) Observe(e redlatch.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.Kind == redlatch.EventNotAcquired {
		c.counts[e.Cause]++
	}
}

func holdFor(t *testing.T, l redlatch.Locker, d time.Duration, opts ...redlatch.AcquireOption) error {
	return redlatch.Run(t.Context(), l, func(context.Context) error { time.Sleep(d); return nil }, opts...)
}

// readOften starts ten short reads a second for 30 s. It returns why reads failed, and the log.
func readOften(t *testing.T, s *redlatchtest.Server) (map[redlatch.Cause]int, string) {
	causes, logs := &causeCounter{counts: make(map[redlatch.Cause]int)}, &fixture.LogBuffer{}
	client := s.Client(redlatch.WithObserver(causes), logs.Option())
	var readers sync.WaitGroup
	for range 300 {
		time.Sleep(100 * time.Millisecond)
		readers.Go(func() {
			_ = holdFor(t, rwlock.New(client, "seats").Read(), 20*time.Millisecond, redlatch.WithWait(time.Second))
		})
	}
	readers.Wait()
	require.NoError(t, client.Close())
	return causes.counts, logs.String()
}

// The readers yield to a writer that waits for the dead reader, and enter when the writer gives up.
func TestReadersBehindADeadReaderReportAHeldLock(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := redlatchtest.New(t)
		redlatchtest.Hold(t, rwlock.New(s.Java(), "seats").Read(), redlatch.WithLease(30*time.Second))
		var writer sync.WaitGroup
		defer writer.Wait()
		write := rwlock.New(s.Client(), "seats").Write()
		writer.Go(func() {
			for range 2 {
				_ = holdFor(t, write, 0, redlatch.WithWait(10*time.Second))
				time.Sleep(3 * time.Second)
			}
		})
		failed, log := readOften(t, s)
		require.Zero(t, failed[redlatch.CauseHotLock])
		require.Positive(t, failed[redlatch.CauseHeldLock])
		require.NotContains(t, log, hotLockWarning)
	})
}

func TestReadersBehindBusyWritersReportAHotLock(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s, end := redlatchtest.New(t), time.Now().Add(32*time.Second)
		var writers sync.WaitGroup
		defer writers.Wait()
		for range 4 {
			write := rwlock.New(s.Client(), "seats").Write()
			writers.Go(func() {
				for time.Now().Before(end) {
					_ = holdFor(t, write, 700*time.Millisecond)
				}
			})
		}
		failed, log := readOften(t, s)
		require.Greater(t, failed[redlatch.CauseHotLock], 10*failed[redlatch.CauseHeldLock])
		require.Contains(t, log, hotLockWarning)
	})
}

// For 5 s, a live reader looks like a dead one. If readers stopped yielding then, they would starve
// the writer.
func TestWriterGetsInBetweenLongReads(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := redlatchtest.New(t)
		var readers sync.WaitGroup
		defer readers.Wait()
		read := rwlock.New(s.Client(), "seats").Read()
		for i := range 60 {
			readers.Go(func() {
				time.Sleep(time.Duration(i) * time.Second)
				_ = holdFor(t, read, 5*time.Second, redlatch.WithWait(time.Second))
			})
		}
		time.Sleep(5500 * time.Millisecond)
		require.NoError(t, holdFor(t, rwlock.New(s.Client(), "seats").Write(), 0, redlatch.WithWait(30*time.Second)))
	})
}
