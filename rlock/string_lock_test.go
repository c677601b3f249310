package rlock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
)

// besideStrings runs a test in which the first client waits for string locks, and the other does
// not. put writes one.
func besideStrings(t *testing.T, test func(r *fixture.Fixture, put func())) {
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.NewReplicated(t, fixture.NoFallbackPoll, func(c *config.Config) { c.WaitForStringLocks = true })
		test(r, func() { r.Server.Do(t, "SET", fixture.LockName, "theirs", "PX", "3600000") })
	})
}

func TestStringLockIsBusyAndNeverTouched(t *testing.T) {
	t.Parallel()
	besideStrings(t, func(r *fixture.Fixture, put func()) {
		put()
		r.IsHeld(r.Lock())
		for _, l := range []redlatch.Locker{r.Lock(), redlatch.With(r.Lock(), redlatch.WithNote("ours")), rlock.New(r.Client, fixture.LockName, rlock.Spin(nil))} {
			require.ErrorIs(r, r.Start(l, redlatch.WithWait(time.Second)).Fails(), redlatch.ErrNotAcquired)
		}
		_, err := r.Lock().ForceUnlock(r.Context())
		require.ErrorIs(r, err, redlatch.ErrWrongType)
		locked, err := r.Lock().IsLocked(r.Context())
		require.NoError(r, err)
		view, err := r.Lock().Inspect(r.Context())
		require.NoError(r, err)
		require.True(r, locked && view.StringLock)
		require.InDelta(r, 3597, view.TTL.Seconds(), 1)
		require.Equal(r, "theirs", r.Server.Do(r, "GET", fixture.LockName).Text())

		r.Server.ResetStats(r)
		first, second := r.Queue(r.Lock()), r.Queue(r.Lock())
		time.Sleep(10 * time.Second)
		require.InDelta(r, 150, r.Server.CommandStats(r)["evalsha"], 50, "only the first waiter polls")
		r.Server.Do(r, "DEL", fixture.LockName)
		freed, hold := time.Now(), first.Succeeds()
		require.Less(r, time.Since(freed), 120*time.Millisecond)
		r.Release(hold)
		r.Release(second.Succeeds())
	})
}

func TestOnlyAStringWithATTLAtAPlainLockIsWaitedFor(t *testing.T) {
	t.Parallel()
	besideStrings(t, func(r *fixture.Fixture, put func()) {
		refused := func(l *rlock.Lock) {
			r.Helper()
			require.ErrorIs(r, r.Start(l).Fails(), redlatch.ErrWrongType)
			_, err := l.IsLocked(r.Context())
			require.ErrorIs(r, err, redlatch.ErrWrongType)
		}
		put()
		refused(r.OtherLock())
		for _, kind := range []string{"fair", "fenced", "read", "write", "grouped"} {
			require.ErrorIs(r, r.Start(fixture.EveryKind()[kind](r.Client, fixture.LockName)).Fails(), redlatch.ErrWrongType, kind)
		}
		r.Server.Do(r, "PERSIST", fixture.LockName)
		refused(r.Lock())
		r.Server.Do(r, "DEL", fixture.LockName)
		r.Server.Do(r, "RPUSH", fixture.LockName, "data")
		r.Server.Do(r, "PEXPIRE", fixture.LockName, "60000")
		refused(r.Lock())
	})
}

func TestHoldThatAStringLockHasReplacedIsLost(t *testing.T) {
	t.Parallel()
	for name, notice := range map[string]func(r *fixture.Fixture, h *redlatch.Hold){
		"Unlock": func(r *fixture.Fixture, h *redlatch.Hold) {
			require.ErrorIs(r, h.Unlock(r.Context()), redlatch.ErrLost)
		},
		"Extend": func(r *fixture.Fixture, h *redlatch.Hold) {
			require.ErrorIs(r, h.Extend(r.Context(), time.Minute), redlatch.ErrLost)
		},
		"Detach": func(r *fixture.Fixture, h *redlatch.Hold) {
			_, err := h.Detach(r.Context(), time.Minute)
			require.ErrorIs(r, err, redlatch.ErrLost)
			require.ErrorIs(r, h.Err(), redlatch.ErrLost)
		},
		"renewal": func(r *fixture.Fixture, h *redlatch.Hold) { r.IsLost(h, redlatch.ErrLost) },
		"re-entry": func(r *fixture.Fixture, h *redlatch.Hold) {
			_, err := r.Lock().TryLock(redlatch.WithOwner(r.Context(), h.Owner()))
			require.ErrorIs(r, err, redlatch.ErrNotAcquired)
			require.ErrorIs(r, h.Err(), redlatch.ErrLost)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			besideStrings(t, func(r *fixture.Fixture, put func()) {
				hold := r.Take(r.Lock())
				waiter := r.Queue(r.Lock(), redlatch.WithLease(time.Hour)) // its hand-off needs a request
				put()
				notice(r, hold)
				time.Sleep(size.Sampled(time.Minute, 5*time.Second))
				waiter.Waits()
				require.Equal(r, "theirs", r.Server.Do(r, "GET", fixture.LockName).Text())
				r.Server.Do(r, "DEL", fixture.LockName)
				r.Release(waiter.Succeeds())
			})
		})
	}
}

func TestTicketThatAStringLockHasReplacedIsSpent(t *testing.T) {
	t.Parallel()
	besideStrings(t, func(r *fixture.Fixture, put func()) {
		ticket, err := r.Take(r.Lock()).Detach(r.Context(), time.Minute)
		require.NoError(r, err)
		put()
		_, err = r.Lock().Resume(r.Context(), ticket)
		require.ErrorIs(r, err, redlatch.ErrTicketSpent)
		require.ErrorIs(r, r.Lock().ExtendTicket(r.Context(), ticket, time.Minute), redlatch.ErrTicketSpent)
		require.ErrorIs(r, r.Lock().Release(r.Context(), ticket), redlatch.ErrTicketSpent)
	})
}
