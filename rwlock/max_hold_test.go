package rwlock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rwlock"
)

// With this limit, the writer is last renewed after 10 s, and its lease ends after 40 s.
const writersLimit = 15 * time.Second

// limitedWriter is a writer with writersLimit, whose owner also reads.
type limitedWriter struct {
	server      *redistest.Server
	relay       *redistest.Relay
	rival       redlatch.Locker
	began       time.Time
	write, read *redlatch.Hold
}

// withLimitedWriter runs test on the virtual clock, once the reader has entered at readAt.
func withLimitedWriter(t *testing.T, name string, readAt time.Duration, test func(*testing.T, *limitedWriter)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fixture.Virtual(t, func(t *testing.T) {
			server, other := fixture.StartServer(t)
			w := &limitedWriter{server: server, relay: redistest.NewRelay(t, server), rival: rwlock.New(other, "prices").Write()}
			lock := rwlock.New(fixture.Open(t, w.relay.URL()), "prices")
			w.began = time.Now()
			w.write = fixture.Take(t, lock.Write(), redlatch.WithMaxHold(writersLimit))
			w.sleepUntil(readAt)
			w.read = fixture.TakeAs(t, context.WithoutCancel(w.write.Context()), lock.Read())
			test(t, w)
		})
	})
}

func (w *limitedWriter) sleepUntil(at time.Duration) { time.Sleep(at - time.Since(w.began)) }

// requireReaderLasts also checks that the reader is never trusted beyond the lock's TTL.
func (w *limitedWriter) requireReaderLasts(t *testing.T, d time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		require.NoError(t, w.read.Err())
		require.LessOrEqual(t, time.Until(w.read.ValidUntil()), w.server.TTL(t, "prices"))
	}
	fixture.IsHeld(t, w.rival)
}

func TestWritersMaxHoldEndsAHangingReader(t *testing.T) {
	t.Parallel()
	// The second reader has a lease that outlasts the writer's.
	for _, readAt := range []time.Duration{0, writersLimit - time.Second, writersLimit + 10*time.Second} {
		withLimitedWriter(t, readAt.String(), readAt, func(t *testing.T, w *limitedWriter) {
			w.sleepUntil(max(readAt, writersLimit) + config.DefaultLockWatchdogTimeout + time.Second)
			fixture.IsFree(t, w.rival)
			require.ErrorIs(t, w.read.Err(), redlatch.ErrLost)
			require.ErrorContains(t, w.read.Err(), "WithMaxHold")
		})
	}
}

func TestDowngradeOutlivesTheWritersMaxHold(t *testing.T) {
	t.Parallel()
	for _, unlockAt := range []time.Duration{0, writersLimit + time.Second, writersLimit + 18*time.Second} {
		withLimitedWriter(t, unlockAt.String(), 0, func(t *testing.T, w *limitedWriter) {
			w.sleepUntil(unlockAt)
			fixture.Release(t, w.write)
			w.requireReaderLasts(t, 2*time.Minute)
		})
	}
	withLimitedWriter(t, "the writer has expired", writersLimit-time.Second, func(t *testing.T, w *limitedWriter) {
		w.sleepUntil(42 * time.Second)
		require.ErrorIs(t, w.write.Unlock(t.Context()), redlatch.ErrLost)
		w.requireReaderLasts(t, 2*time.Minute)
	})
	withLimitedWriter(t, "the release fails at first", 0, func(t *testing.T, w *limitedWriter) {
		w.sleepUntil(writersLimit + 10*time.Second)
		w.relay.Down()
		require.ErrorIs(t, w.write.Unlock(t.Context()), redlatch.ErrUnavailable)
		w.relay.Up(t)
		w.requireReaderLasts(t, 2*time.Minute)
	})
}

func TestReaderLastsWhileItsLimitedWriterIsExtended(t *testing.T) {
	t.Parallel()
	withLimitedWriter(t, "five minutes", 0, func(t *testing.T, w *limitedWriter) {
		require.NoError(t, w.write.Extend(t.Context(), 5*time.Minute))
		w.requireReaderLasts(t, 4*time.Minute+30*time.Second)
		w.sleepUntil(5*time.Minute + time.Second)
		fixture.IsFree(t, w.rival)
		require.ErrorIs(t, w.read.Err(), redlatch.ErrLost)
	})
}
