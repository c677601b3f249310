package rwlock_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rwlock"
)

// While an owner reads with a long lease, the lock needs no renewal. When that hold is released,
// the owner's other hold still needs a lease.
func TestRenewedReadHoldOutlivesALongLeaseOfItsOwner(t *testing.T) {
	for name, enter := range map[string]func(t *testing.T, l redlatch.Locker, outer *redlatch.Hold) *redlatch.Hold{
		"Entered": func(t *testing.T, l redlatch.Locker, outer *redlatch.Hold) *redlatch.Hold {
			inner, err := l.Lock(outer.Context(), redlatch.WithLease(time.Hour))
			require.NoError(t, err)
			return inner
		},
		"Extended": func(t *testing.T, l redlatch.Locker, outer *redlatch.Hold) *redlatch.Hold {
			inner, err := l.Lock(outer.Context())
			require.NoError(t, err)
			require.NoError(t, inner.Extend(t.Context(), time.Hour))
			return inner
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				server.Delay(time.Millisecond)
				l := rwlock.New(server.Client(), "order:1001").Read()
				outer := redlatchtest.Hold(t, l)
				inner := enter(t, l, outer)
				time.Sleep(time.Minute)
				require.NoError(t, inner.Unlock(t.Context()))
				time.Sleep(time.Minute)
				require.NoError(t, outer.Unlock(t.Context()))
			})
		})
	}
}

// nestings are a renewed hold, and what its owner does again and again under that hold. Each sets
// the lease of one side only, and the other side still needs its renewals.
var nestings = map[string]func(t *testing.T, l *rwlock.Lock) (renewed *redlatch.Hold, enter func() (*redlatch.Hold, error)){
	"WriterReads": func(t *testing.T, l *rwlock.Lock) (*redlatch.Hold, func() (*redlatch.Hold, error)) {
		write := fixture.Take(t, l.Write())
		return write, func() (*redlatch.Hold, error) { return l.Read().TryLock(write.Context()) }
	},
	"WriterReadsWithAShortLease": func(t *testing.T, l *rwlock.Lock) (*redlatch.Hold, func() (*redlatch.Hold, error)) {
		write := fixture.Take(t, l.Write())
		return write, func() (*redlatch.Hold, error) {
			return l.Read().TryLock(write.Context(), redlatch.WithLease(5*time.Second))
		}
	},
	"ReaderUnderAWriterWrites": func(t *testing.T, l *rwlock.Lock) (*redlatch.Hold, func() (*redlatch.Hold, error)) {
		read := fixture.TakeAs(t, fixture.Take(t, l.Write()).Context(), l.Read())
		shared := redlatch.WithOwner(read.Context(), read.Owner()) // so that several goroutines get in at once
		return read, func() (*redlatch.Hold, error) { return l.Write().TryLock(shared) }
	},
}

func TestEntriesOfOneSideDoNotPostponeTheRenewalOfTheOther(t *testing.T) {
	t.Parallel()
	for name, nest := range nestings {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				_, client := fixture.StartServer(t)
				renewed, enter := nest(t, rwlock.New(client, "order:1001"))
				for range 40 {
					time.Sleep(time.Second)
					inner, err := enter()
					require.NoError(t, err)
					fixture.Release(t, inner)
					require.Greater(t, time.Until(renewed.ValidUntil()), 18*time.Second, "a renewal is due every 10 s")
				}
			})
		})
	}
}

// A request of the owner is always under way here, so each renewal overlaps a request.
func TestOneSideIsRenewedWhileItsOwnerKeepsEnteringTheOther(t *testing.T) {
	t.Parallel()
	for name, nest := range nestings {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				relay := redistest.NewRelay(t, redistest.Start(t))
				renewed, enter := nest(t, rwlock.New(fixture.Open(t, relay.URL()), "order:1001"))
				relay.RoundTrip(173 * time.Millisecond)
				began := time.Now()
				work := func() error {
					for time.Since(began) < 40*time.Second {
						inner, err := enter()
						if err != nil {
							return err
						}
						if err := inner.Unlock(t.Context()); err != nil {
							return err
						}
					}
					return nil
				}
				workers := []*fixture.Call{fixture.Go(t, work), fixture.Go(t, work), fixture.Go(t, work)}
				for range 40 {
					time.Sleep(time.Second)
					assert.Greater(t, time.Until(renewed.ValidUntil()), 18*time.Second, "a renewal is due every 10 s")
				}
				for _, worker := range workers {
					worker.Succeeds()
				}
			})
		})
	}
}

// A release that leaves read holds sets their lease. That lease must not replace the writer's,
// which a later re-entry and its release have to keep.
func TestReleaseOfANestedReadKeepsTheChosenWriteLease(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const lease = 10 * time.Minute
		server, client := fixture.StartServer(t)
		l := rwlock.New(client, "order:1001")
		write := fixture.Take(t, l.Write(), redlatch.WithLease(lease))
		validUntil := write.ValidUntil()
		outer, inner := fixture.TakeAs(t, write.Context(), l.Read()), fixture.TakeAs(t, write.Context(), l.Read())
		fixture.Release(t, inner, outer)
		fixture.Release(t, fixture.TakeAs(t, write.Context(), l.Write()))
		fixture.RequireLease(t, server, "order:1001", lease)
		require.WithinDuration(t, validUntil, write.ValidUntil(), time.Second)
		fixture.Release(t, write)
	})
}

// The read hold has a lease of its own, so it is no reason to keep that of a released write hold.
func TestChosenWriteLeaseEndsWithItsHoldBesideAFixedRead(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		l := rwlock.New(client, "order:1001")
		outer := fixture.Take(t, l.Write(), redlatch.WithLease(time.Hour))
		inner := fixture.TakeAs(t, outer.Context(), l.Write())
		read := fixture.TakeAs(t, outer.Context(), l.Read(), redlatch.WithLease(10*time.Second))
		fixture.Release(t, outer)
		fixture.RequireLease(t, server, "order:1001", config.DefaultLockWatchdogTimeout)
		fixture.Release(t, read, inner)
	})
}

// Somebody runs PERSIST on a reader's marker. That reader keeps the lock when another one leaves.
func TestReaderWhoseMarkerNeverEndsKeepsTheLock(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		l := rwlock.New(client, "order:1001")
		reader := fixture.Take(t, l.Read())
		marker := fmt.Sprintf("{order:1001}:%s:rwlock_timeout:1", reader.Owner())
		require.EqualValues(t, 1, server.Do(t, "PERSIST", marker).Int())
		fixture.Release(t, fixture.Take(t, l.Read()))
		fixture.IsHeld(t, l.Write())
		short := fixture.Take(t, l.Read(), redlatch.WithLease(time.Second))
		fixture.Release(t, fixture.Take(t, l.Read()))
		require.Greater(t, server.Do(t, "PTTL", "order:1001").Int(), time.Second.Milliseconds(), "the lock ends with the short hold")
		fixture.Release(t, short, reader)
	})
}

// The inner release sets what is left of the outer lease. A server counts whole milliseconds, so
// the part of a millisecond that has passed is taken from that lease.
func TestLastMillisecondsOfAnOuterReadHoldExcludeAWriter(t *testing.T) {
	const lease, step = time.Second, 100 * time.Microsecond
	for release := lease - 4*time.Millisecond; release < lease+time.Millisecond; release += step {
		synctest.Test(t, func(t *testing.T) {
			server := redlatchtest.New(t)
			read, write := rwlock.New(server.Client(), "job").Read(), rwlock.New(server.Client(), "job").Write()
			time.Sleep(8 * step) // so that the lease has no whole number of milliseconds left
			outer := fixture.Take(t, read, redlatch.WithLease(lease))
			inner := fixture.TakeAs(t, outer.Context(), read, redlatch.WithLease(time.Minute))
			time.Sleep(release)
			fixture.Release(t, inner)
			for ; outer.Err() == nil; time.Sleep(step) {
				_, err := write.TryLock(t.Context())
				require.ErrorIs(t, err, redlatch.ErrNotAcquired, "after a release at %v", release)
			}
		})
	}
}
