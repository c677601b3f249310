package faults_test

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// confirmNotice is how long a holder may take to notice that its lock was deleted.
const confirmNotice = 11 * time.Second

// withDefaults returns a fixture whose first client has the default settings.
func withDefaults(t *testing.T) *fixture.Fixture {
	t.Helper()
	return fixture.New(t, func(c *config.Config) { *c = config.Config{Servers: c.Servers} })
}

// deleteEachKey empties the server without the announcement that a flush would cause.
func deleteEachKey(r *fixture.Fixture) {
	for _, key := range r.Server.Snapshot(r).Keys() {
		r.Server.Do(r, "DEL", key)
	}
}

// countScriptsAt counts the scripts that pass the relays from now on.
func countScriptsAt(relays ...*redistest.Relay) *atomic.Int64 {
	scripts, isScript := new(atomic.Int64), redistest.SendsScript()
	for _, relay := range relays {
		relay.OnRequest(func(cmd []string) redistest.Action {
			if isScript(cmd) {
				scripts.Add(1)
			}
			return redistest.Pass()
		})
	}
	return scripts
}

func TestConfirmation_ShowsThatALongLeaseWasDeleted(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		r := withDefaults(t)
		fixed := r.Take(newLock(r.Client, "fixed"), forAnHour)
		extended := r.Take(newLock(r.Client, "extended"))
		require.NoError(t, extended.Extend(t.Context(), time.Hour))
		// These holders drop their Hold.
		ctx := r.Take(newLock(r.Client, "context"), forAnHour).Context()
		done := r.Take(newLock(r.Client, "done"), forAnHour).Context().Done()
		lost := r.Take(newLock(r.Client, "channel"), forAnHour).Lost()
		time.Sleep(confirmNotice)
		runtime.GC()
		deleteEachKey(r)
		time.Sleep(confirmNotice)
		require.ErrorIs(t, fixed.Err(), redlatch.ErrLost)
		require.ErrorIs(t, extended.Err(), redlatch.ErrLost)
		require.ErrorIs(t, context.Cause(ctx), redlatch.ErrLost)
		for name, ended := range map[string]<-chan struct{}{"Done": done, "Lost": lost} {
			select {
			case <-ended:
			default:
				require.Fail(t, name+" is still open")
			}
		}
	})
}

// The hold's last renewal comes at 43 s. The round at 50 s must not count on the one at 53 s.
func TestConfirmation_TakesOverFromTheLastRenewalOfAMaxHold(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		r := withDefaults(t)
		r.Release(r.Take(newLock(r.Client, "first"))) // starts the rounds of permits
		time.Sleep(3 * time.Second)
		hold := r.Take(newLock(r.Client, "report"), redlatch.WithMaxHold(49*time.Second))
		time.Sleep(41 * time.Second)
		deleteEachKey(r)
		time.Sleep(confirmNotice)
		require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
	})
}

func TestConfirmation_EndsOnlyTheWorkWhoseLockIsGone(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := withDefaults(t)
		var others []*redlatch.Hold
		for i := range 150 {
			others = append(others, r.Take(rlock.New(r.Client, fmt.Sprint("seat:", i)), forAnHour))
		}
		permits := semaphore.NewExpirable(r.Client, "exports", semaphore.Total(2))
		revoked := r.Take(permits, forAnHour)
		others = append(others, r.Take(permits, forAnHour))
		require.NoError(t, semaphore.NewExpirable(r.Other, "exports").ReleaseIDs(t.Context(), semaphore.IDs(revoked)...))
		err := redlatch.Run(t.Context(), r.Lock(), func(ctx context.Context) error {
			_, err := r.OtherLock().ForceUnlock(t.Context())
			require.NoError(t, err)
			others = append(others, r.Take(r.OtherLock()))
			time.Sleep(confirmNotice)
			require.Error(t, ctx.Err())
			return nil
		}, forAnHour)
		require.ErrorIs(t, err, redlatch.ErrLost)
		require.ErrorIs(t, revoked.Err(), redlatch.ErrLost)
		r.Release(others...)
	})
}

func TestConfirmation_ChangesNoLease(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		const lease, left = 45 * time.Second, 100 * time.Millisecond
		r := withDefaults(t)
		hold := r.Take(newLock(r.Client, "report"), redlatch.WithLease(lease))
		validUntil, began := hold.ValidUntil(), time.Now()
		time.Sleep(35 * time.Second)
		require.WithinDuration(t, validUntil, hold.ValidUntil(), time.Millisecond)
		time.Sleep(lease - left - time.Since(began))
		leases := 0
		for _, key := range fixture.Locks(r.Server.Snapshot(t).Keys()) {
			if ttl := r.Server.TTL(t, key); ttl >= 0 && ttl < time.Minute { // a semaphore's keys stay
				require.InDelta(t, left, ttl, float64(left/2), key)
				leases++
			}
		}
		_, isPermit := newLock(r.Client, "report").(*semaphore.Expirable)
		require.True(t, isPermit || leases > 0, "the lock has expired early")
		time.Sleep(2 * left)
		require.ErrorContains(t, hold.Err(), "WithLease")
		next, err := newLock(r.Other, "report").TryLock(t.Context())
		require.NoError(t, err)
		r.Release(next)
	})
}

func TestConfirmation_LeavesAKeyWithoutATTLAlone(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		r := withDefaults(t)
		holds := []*redlatch.Hold{r.Take(newLock(r.Client, "alone"), forAnHour)}
		for _, name := range []string{"second", "third"} { // a batch has another script than one lock
			r.Server.Do(t, "PERSIST", "alone")
			time.Sleep(confirmNotice)
			require.Negative(t, r.Server.TTL(t, "alone"))
			require.Contains(t, r.Server.Snapshot(t).Keys(), "alone")
			holds = append(holds, r.Take(newLock(r.Client, name), forAnHour))
		}
		r.Release(holds...)
	})
}

func TestConfirmation_ThatFailsEndsNoHold(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		r, isScript := withDefaults(t), redistest.SendsScript()
		hold, deleted := r.Take(newLock(r.Client, "report"), forAnHour), r.Take(newLock(r.Client, "invoice"), forAnHour)
		for _, fault := range []redistest.Action{
			redistest.AnswerError("LOADING Redis is loading the dataset in memory"),
			redistest.AnswerError("READONLY You can't write against a read only replica."),
			redistest.AnswerError("TRYAGAIN Multiple keys request during rehashing of slot"),
			redistest.CutRequest(),
			redistest.Pass(),
		} {
			r.Relay.OnRequest(func(cmd []string) redistest.Action {
				if isScript(cmd) {
					return fault
				}
				return redistest.Pass()
			})
			time.Sleep(2 * confirmNotice)
		}
		r.Relay.Down()
		time.Sleep(45 * time.Second)
		r.Relay.Up(t)
		time.Sleep(2 * confirmNotice)
		require.NoError(t, deleted.Err())
		r.Release(hold)

		deleteEachKey(r)
		time.Sleep(confirmNotice)
		require.ErrorIs(t, deleted.Err(), redlatch.ErrLost, "the rounds must resume")
	})
}

// A proxy that sends a script to the server of its first key finds no other lock of a batch.
func TestConfirmation_ReadsAMissingLockAgainAlone(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := withDefaults(t)
		holds := []*redlatch.Hold{r.Take(rlock.New(r.Client, "a"), forAnHour), r.Take(rlock.New(r.Client, "b"), forAnHour)}
		var batches atomic.Int64
		isBatch := fixture.RunsScript("renew")
		r.Relay.OnRequest(func(cmd []string) redistest.Action {
			if isBatch(cmd) {
				batches.Add(1)
				return redistest.AnswerRESP("*2\r\n:1\r\n:2\r\n") // one lock is held, and lock 2 is missing
			}
			return redistest.Pass()
		})
		time.Sleep(confirmNotice)
		require.EqualValues(t, 1, batches.Load())
		r.Release(holds...)
	})
}

// The locks are taken over ten seconds, so their renewals do not fall due together at first.
func TestConfirmation_CostsNoMoreThanRenewals(t *testing.T) {
	t.Parallel()
	scriptsFor := func(t *testing.T, newLock fixture.MakeLock, opts ...redlatch.AcquireOption) int64 {
		cluster := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays())
		client := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil)
		var holds []*redlatch.Hold
		for i := range 60 {
			holds = append(holds, fixture.Take(t, newLock(client, fmt.Sprintf("{%d}:seat%d", i%6, i)), opts...))
			time.Sleep(time.Second / 6)
		}
		time.Sleep(25 * time.Second)
		var relays []*redistest.Relay
		for _, node := range cluster.Nodes() {
			relays = append(relays, node.Relay())
		}
		counter := countScriptsAt(relays...)
		time.Sleep(30 * time.Second)
		scripts := counter.Load()
		fixture.Release(t, holds...)
		return scripts
	}
	kinds := fixture.EveryKind()
	kinds["permit"] = newPermit
	for _, kind := range []string{"plain", "read", "grouped", "permit"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				renewed, fixed := scriptsFor(t, kinds[kind]), scriptsFor(t, kinds[kind], forAnHour)
				require.Positive(t, fixed)
				require.LessOrEqual(t, fixed, renewed)
			})
		})
	}
}

func TestConfirmation_SkipsThrottlesOnceTheyAreCollected(t *testing.T) {
	eachHolder(t, func(t *testing.T, newLock fixture.MakeLock) {
		r := withDefaults(t)
		for i := range 5 {
			_, err := newLock(r.Client, fmt.Sprint("mail:", i)).TryLock(t.Context(), forAnHour)
			require.NoError(t, err)
		}
		time.Sleep(2 * confirmNotice)
		runtime.GC()
		scripts := countScriptsAt(r.Relay)
		time.Sleep(time.Minute)
		require.Zero(t, scripts.Load())
	})
}

func TestConfirmation_SkipsShortLeasesAndRenewedHolds(t *testing.T) {
	t.Parallel()
	for name, newLock := range map[string]fixture.MakeLock{"lock": fixture.EveryKind()["plain"], "permit": newPermit} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := withDefaults(t)
				r.Release(r.Take(newLock(r.Client, "first"))) // starts the rounds of permits
				time.Sleep(5 * time.Second)
				short := r.Take(newLock(r.Client, "short"), redlatch.WithLease(10*time.Second))
				scripts := countScriptsAt(r.Relay)
				time.Sleep(8 * time.Second)
				require.NoError(t, short.Err())
				require.Zero(t, scripts.Load())

				renewed := r.Take(newLock(r.Client, "renewed"))
				scripts.Store(0)
				time.Sleep(65 * time.Second)
				require.EqualValues(t, 6, scripts.Load())
				r.Release(renewed)
			})
		})
	}
}
