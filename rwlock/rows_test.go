package rwlock_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rwlock"
)

func TestReadHoldWithinAWriteHoldComesAndGoes(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	here, there := rwlock.New(fixture.Open(t, s.URL()), name), rwlock.New(fixture.Open(t, s.URL()), name)
	locked := func(read, write bool) {
		t.Helper()
		for side, want := range map[*rwlock.Side]bool{there.Read(): read, there.Write(): write} {
			is, err := side.IsLocked(t.Context())
			require.NoError(t, err)
			require.Equal(t, want, is)
		}
	}
	locked(false, false)
	writing := fixture.Take(t, here.Write())
	locked(false, true)
	reading := fixture.TakeAs(t, writing.Context(), here.Read())
	locked(true, true)
	fixture.Release(t, reading)
	locked(false, true)
	require.Equal(t, "write", field(t, s, "mode"))
	require.Equal(t, "1", field(t, s, writing.Owner().String()+":write"))
	fixture.IsHeld(t, there.Read())
	fixture.Release(t, writing)
	locked(false, false)
	require.Empty(t, s.Snapshot(t).Entries)
}

// The trust ends before the lease does. What the same owner enters in between joins the write lock.
func TestLostWriteHoldIsReleasedThoughItsOwnerReads(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		here := rwlock.New(fixture.Open(t, s.URL(), func(c *config.Config) { c.DriftMargin = 0.49 }), name)
		writing := fixture.Take(t, here.Write(), redlatch.WithLease(fixture.Span(500*time.Millisecond)))
		fixture.Within(t, writing.Lost())
		reading := fixture.TakeAs(t, redlatch.WithOwner(t.Context(), writing.Owner()), here.Read())
		require.ErrorIs(t, writing.Unlock(t.Context()), redlatch.ErrLost)
		require.NotEqual(t, "write", field(t, s, "mode"))
		fixture.Release(t, reading)
		fixture.RequireNothingLeft(t, s)
	})
}

// The request for the read side shows that the write hold is gone. It must end then: otherwise it
// is trusted beside others, and takes the new read hold with it when it ends later.
func TestWriterThatReadsLearnsOfAForcedRelease(t *testing.T) {
	t.Parallel()
	for _, next := range []string{"nobody", "a reader", "a writer"} {
		t.Run(next+" came next", func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			here, there := rwlock.New(fixture.Open(t, s.URL()), name), rwlock.New(fixture.Open(t, s.URL()), name)
			owner := redlatch.WithThreadID(t.Context(), 7)
			writing := fixture.TakeAs(t, owner, here.Write(), redlatch.WithLease(time.Hour))
			_, err := there.Write().ForceUnlock(t.Context())
			require.NoError(t, err)
			if side := map[string]*rwlock.Side{"a reader": there.Read(), "a writer": there.Write()}[next]; side != nil {
				defer fixture.Release(t, fixture.Take(t, side))
			}

			reading, err := here.Read().TryLock(owner)
			require.ErrorIs(t, writing.Err(), redlatch.ErrLost)
			if next == "a writer" {
				require.ErrorIs(t, err, redlatch.ErrNotAcquired)
				return
			}
			require.NoError(t, err)
			_, err = here.Write().TryLock(owner)
			require.ErrorIs(t, err, redlatch.ErrReentry)
			require.ErrorIs(t, writing.Unlock(t.Context()), redlatch.ErrLost)
			require.NoError(t, reading.Err())
			fixture.Release(t, reading)
		})
	}
}

// Fixed leases have no renewal that would show the loss.
func TestRequestForOneSideShowsThatBothAreGone(t *testing.T) {
	t.Parallel()
	hour := redlatch.WithLease(time.Hour)
	type holds struct{ writing, reading *redlatch.Hold }
	for request, ask := range map[string]func(*testing.T, *redistest.Server, *redistest.Relay, holds) (left *redlatch.Hold){
		"release of the write side": func(t *testing.T, _ *redistest.Server, _ *redistest.Relay, h holds) *redlatch.Hold {
			require.ErrorIs(t, h.writing.Unlock(t.Context()), redlatch.ErrLost)
			return h.reading
		},
		"release of the read side": func(t *testing.T, _ *redistest.Server, _ *redistest.Relay, h holds) *redlatch.Hold {
			require.ErrorIs(t, h.reading.Unlock(t.Context()), redlatch.ErrLost)
			return h.writing
		},
		"release with a lost reply": func(t *testing.T, _ *redistest.Server, relay *redistest.Relay, h holds) *redlatch.Hold {
			relay.Next(redistest.SendsScript(name), redistest.LoseReply())
			require.NoError(t, h.writing.Unlock(t.Context()))
			return h.reading
		},
		"extension on a key of another type": func(t *testing.T, s *redistest.Server, _ *redistest.Relay, h holds) *redlatch.Hold {
			s.Do(t, "SET", name, "text")
			require.ErrorIs(t, h.writing.Extend(t.Context(), time.Hour), redlatch.ErrWrongType)
			return h.reading
		},
	} {
		t.Run(request, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				s := redistest.Start(t)
				relay := redistest.NewRelay(t, s)
				c := fixture.Open(t, relay.URL(), fixture.Watchdog(500*time.Millisecond)) // renewals come before checks
				here, owner := rwlock.New(c, name), redlatch.WithThreadID(t.Context(), 7)
				h := holds{fixture.TakeAs(t, owner, here.Write(), hour), fixture.TakeAs(t, owner, here.Read(), hour)}
				s.Do(t, "DEL", name)
				fixture.Within(t, ask(t, s, relay, h).Lost())
			})
		})
	}
}

// A new master can have the first of two holds only. A check must look for each of them, also if a
// request for the first one succeeds meanwhile.
func TestCheckOfFixedLeasesLooksForBothSides(t *testing.T) {
	t.Parallel()
	s, hour := redistest.Start(t), redlatch.WithLease(time.Hour)
	relay := redistest.NewRelay(t, s)
	here, owner := rwlock.New(fixture.Open(t, relay.URL()), name), redlatch.WithThreadID(t.Context(), 7)
	writing, reading := fixture.TakeAs(t, owner, here.Write(), hour), fixture.TakeAs(t, owner, here.Read(), hour)
	require.NoError(t, writing.Extend(t.Context(), time.Hour)) // loads the script
	s.Do(t, "HDEL", name, reading.Owner().String())
	relay.Next(redistest.SendsScript(name), redistest.AnswerError("WRONGTYPE this starts a check"))
	require.ErrorIs(t, writing.Extend(t.Context(), time.Hour), redlatch.ErrWrongType)
	_ = writing.Extend(t.Context(), time.Hour) // fails if the check comes first
	fixture.Within(t, reading.Lost())
}

// The first release frees both holds. So the second one finds nothing, and that is no loss.
func TestTwoUnlocksSucceedIfTheReplyToTheFirstIsLost(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	relay := redistest.NewRelay(t, s)
	lock, owner := rwlock.New(fixture.Open(t, relay.URL()), name).Write(), redlatch.WithThreadID(t.Context(), 7)
	fixture.Release(t, fixture.Take(t, lock)) // loads the script
	holds := []*redlatch.Hold{fixture.TakeAs(t, owner, lock), fixture.TakeAs(t, owner, lock)}
	var calls sync.WaitGroup
	goOn := make(chan struct{})
	slow := relay.Next(redistest.SendsScript(name), redistest.HoldReply(goOn))
	calls.Go(func() { _ = holds[0].Extend(t.Context(), time.Minute) }) // both releases wait for it
	slow.AwaitReply(t)
	for _, hold := range holds {
		work := hold.Context()
		calls.Go(func() { assert.NoError(t, hold.Unlock(t.Context())) })
		fixture.Within(t, work.Done())
	}
	relay.Next(redistest.SendsScript(name), redistest.LoseReply())
	close(goOn)
	calls.Wait()
}

func TestWriterThatKeepsReadingIsRenewedAsAReader(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		seen := make(fixture.Events, 1000)
		here := rwlock.New(fixture.Observed(t, s.URL(), seen, watchful), name)
		there := rwlock.New(fixture.Open(t, s.URL()), name)
		writing := fixture.Take(t, here.Write())
		reading := fixture.TakeAs(t, writing.Context(), here.Read())
		fixture.Release(t, writing)
		require.Equal(t, "read", field(t, s, "mode"))
		other := fixture.Take(t, there.Read())
		fixture.IsHeld(t, there.Write())
		fixture.Release(t, other)

		fixture.AwaitRenewals(t, seen, lively()*3/2)
		require.NoError(t, reading.Err())
		require.Positive(t, s.TTL(t, name))
		require.Positive(t, s.TTL(t, marker(reading)))
		fixture.IsHeld(t, there.Write())
		fixture.Release(t, reading)
		require.Empty(t, s.Snapshot(t).Entries)
	})
}

func TestReaderThatAsksForTheWriteSideFailsAtOnce(t *testing.T) {
	t.Parallel()
	s, client := fixture.StartServer(t)
	lock := rwlock.New(client, name)
	reading := fixture.Take(t, lock.Read())
	ctx, cancel := context.WithTimeout(reading.Context(), fixture.Patience)
	defer cancel()
	for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithWait(time.Hour)}, {redlatch.WithWait(0)}} {
		h, err := lock.Write().Lock(ctx, opts...)
		require.ErrorIs(t, err, redlatch.ErrReentry)
		require.Nil(t, h)
	}
	require.NoError(t, reading.Err())
	fixture.Release(t, reading)
	fixture.Release(t, fixture.Take(t, lock.Write()))
	require.Empty(t, s.Snapshot(t).Entries)
}

// The hold of a crashed reader ends by its lease, however long another one reads.
func TestDeadReaderIsNotRenewedByAnother(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		seen := make(fixture.Events, 1000)
		dying := fixture.Open(t, s.URL(), watchful)
		dead := fixture.Take(t, rwlock.New(dying, name).Read())
		here := rwlock.New(fixture.Observed(t, s.URL(), seen, watchful), name)
		alive := fixture.Take(t, here.Read())
		require.NoError(t, dying.Close())
		fixture.AwaitRenewals(t, seen, lively()*3/2)
		require.NoError(t, alive.Err())
		require.Negative(t, s.TTL(t, marker(dead)))
		require.Positive(t, s.TTL(t, marker(alive)))
		fixture.Release(t, alive)
		require.Empty(t, s.Snapshot(t).Entries)
	})
}

// A server forgets everything. The release wakes waiters all the same, and the next hold is
// renewed.
func TestReleaseOfALostHoldWakesWaitersAndTheNextIsRenewed(t *testing.T) {
	t.Parallel()
	for side, published := range map[string][]string{"read": {"0"}, "write": {"1", "0"}} {
		t.Run(side, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				s := redistest.Start(t)
				seen := make(fixture.Events, 1000)
				lock := rwlock.New(fixture.Observed(t, s.URL(), seen, watchful), name)
				of := lock.Read()
				if side == "write" {
					of = lock.Write()
				}
				hold := fixture.Take(t, of)
				s.FlushAll(t)
				messages := s.Record(t, channel)
				require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
				require.Equal(t, published[0], messages.Wait(t, len(published))[0].Payload)
				require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrNotHeld)
				require.Len(t, messages.Messages(t), len(published))

				next := fixture.Take(t, of)
				for len(seen) > 0 {
					<-seen
				}
				fixture.AwaitRenewals(t, seen, lively()*3/2)
				require.NoError(t, next.Err())
				fixture.Release(t, next)
				require.Empty(t, s.Snapshot(t).Entries)
			})
		})
	}
}

func TestReleaseOfAWriterLetsAllReadersIn(t *testing.T) {
	t.Parallel()
	const clients, each = 2, 10
	s := redistest.Start(t)
	writing := fixture.Take(t, rwlock.New(fixture.Open(t, s.URL()), name).Write())
	entered := make(chan *redlatch.Hold)
	for range clients {
		lock := rwlock.New(fixture.Open(t, s.URL(), fixture.NoFallbackPoll), name)
		for range each {
			go func() {
				h, err := lock.Read().Lock(t.Context(), redlatch.WithWait(fixture.Patience))
				if err != nil {
					t.Errorf("a reader that waits for a writer: %v", err)
				}
				entered <- h
			}()
		}
	}
	fixture.Until(t, func() bool { return s.Listeners(t, channel) == clients })
	messages := s.Record(t, channel)
	fixture.Release(t, writing)
	var holds []*redlatch.Hold
	for range clients * each {
		holds = append(holds, <-entered)
	}
	require.False(t, t.Failed())
	require.Equal(t, "1", messages.Wait(t, 1)[0].Payload)
	require.EqualValues(t, clients*each+1, s.Do(t, "HLEN", name).Int(), "all of them are inside together")
	fixture.Release(t, holds...)
	fixture.RequireNothingLeft(t, s) // the key of the line can stay: a late reader mistakes the recorder for a writer
}

func TestFiftyReadersAreKeptBeyondTheWatchdogTimeout(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const readers = 50
		s := redistest.Start(t)
		seen := make(fixture.Events, 10_000)
		lock := rwlock.New(fixture.Observed(t, s.URL(), seen, watchful), name)
		var holds []*redlatch.Hold
		for range readers {
			holds = append(holds, fixture.Take(t, lock.Read()))
		}
		fixture.AwaitRenewals(t, seen, lively()*3/2)
		var all sync.WaitGroup
		for _, h := range holds {
			all.Go(func() {
				if err := h.Unlock(t.Context()); err != nil {
					t.Errorf("release one of %d readers: %v", readers, err)
				}
			})
		}
		all.Wait()
		require.Empty(t, s.Snapshot(t).Entries)
	})
}

// A minimum hold is kept by somebody who never releases it. Beside a reader that would last as long
// as the reader does.
func TestOwnerDoesNotReadAndWriteWithAMinimumHold(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		lock := rwlock.New(r.Client, fixture.LockName)
		writer := r.Take(lock.Write(), redlatch.WithMinHold(fixture.Span(time.Second)))
		_, err := lock.Read().Lock(writer.Context())
		require.ErrorIs(t, err, redlatch.ErrReentry)
		r.Until(func() bool {
			reader, err := lock.Read().TryLock(writer.Context())
			if err == nil {
				r.Release(reader)
			}
			return err == nil
		}, "the minimum hold is over")
		r.Release(writer)
		writer = r.Take(lock.Write())
		reader := r.TakeAs(writer.Context(), lock.Read())
		_, err = lock.Write().Lock(writer.Context(), redlatch.WithMinHold(time.Millisecond))
		require.ErrorIs(t, err, redlatch.ErrReentry)
		r.Release(reader, writer)
		r.RequireNothingLeft()
	})
}

// As in Redisson, what is left can also be that of a read hold inside.
func TestEntryOfAWriterAddsItsLeaseToWhatIsLeftOfTheLock(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, fixture.Patient)
	lock := rwlock.New(r.Client, fixture.LockName)
	writer := r.Take(lock.Write(), redlatch.WithLease(time.Minute))
	reader := r.TakeAs(writer.Context(), lock.Read(), redlatch.WithLease(time.Hour))
	again := r.TakeAs(writer.Context(), lock.Write(), redlatch.WithLease(time.Hour))
	require.Greater(t, r.Server.TTL(t, fixture.LockName), 110*time.Minute)
	r.Release(again, reader, writer)
	r.RequireNothingLeft()
}

// To find the longest hold that is left, the client would need the whole hash. With many readers
// that would cost more than all else.
func TestReleaseBesideManyReadersDoesNotReadThemAll(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, fixture.Patient)
	lock := rwlock.New(r.Client, fixture.LockName).Read()
	for range 20 {
		r.Take(lock)
	}
	hold := r.Take(lock)
	r.Server.ResetStats(t)
	r.Release(hold)
	require.Zero(t, r.Server.CommandStats(t)["hgetall"])
	r.RequireTrustWithinTTL(r.Take(lock))
}
