package faults_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// patient makes a client wait for answers for much longer than callers do.
func patient(c *config.Config) {
	c.Timeout, c.SlavesSyncTimeout = fixture.Patience, fixture.Patience
}

// calls are the calls on a lock that can wait for a server. held is a hold of the lock.
var calls = map[string]func(ctx context.Context, l *rlock.Lock, held *redlatch.Hold) error{
	"Lock": func(ctx context.Context, l *rlock.Lock, _ *redlatch.Hold) error { _, err := l.Lock(ctx); return err },
	"TryLock": func(ctx context.Context, l *rlock.Lock, _ *redlatch.Hold) error {
		_, err := l.TryLock(ctx)
		return err
	},
	"Reentry": func(ctx context.Context, l *rlock.Lock, held *redlatch.Hold) error {
		_, err := l.Lock(redlatch.WithOwner(ctx, held.Owner()))
		return err
	},
	"Extend": func(ctx context.Context, _ *rlock.Lock, held *redlatch.Hold) error {
		return held.Extend(ctx, time.Hour)
	},
	"Unlock": func(ctx context.Context, _ *rlock.Lock, held *redlatch.Hold) error { return held.Unlock(ctx) },
	"IsLocked": func(ctx context.Context, l *rlock.Lock, _ *redlatch.Hold) error {
		_, err := l.IsLocked(ctx)
		return err
	},
	"ForceUnlock": func(ctx context.Context, l *rlock.Lock, _ *redlatch.Hold) error {
		_, err := l.ForceUnlock(ctx)
		return err
	},
}

// A frozen server gets 50 ms more after the end of a call's context, and no command timeout.
func TestCallIntoAFrozenServerEndsWithItsContext(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, patient)
		locks, holds := make(map[string]*rlock.Lock), make(map[string]*redlatch.Hold)
		for name := range calls {
			locks[name] = rlock.New(r.Client, name)
			holds[name] = r.Take(locks[name])
		}
		waiting := make(map[string]*fixture.Call)
		kinds := fixture.EveryKind()
		delete(kinds, "read") // readers would not wait for each other
		for kind, lock := range kinds {
			r.Take(lock(r.Other, "held:"+kind))
			waiting[kind] = r.Start(lock(r.Client, "held:"+kind))
		}
		r.Until(func() bool { return len(r.Server.Channels(t)) == len(kinds) }, "not all wait")
		r.Server.Stop(t)
		t.Cleanup(func() { r.Server.Cont(t) })
		ctx, cancel := context.WithTimeout(context.Background(), fixture.Span(100*time.Millisecond))
		defer cancel()
		for name, call := range calls {
			waiting[name] = fixture.Go(t, func() error { return call(ctx, locks[name], holds[name]) })
		}
		<-ctx.Done()
		for kind := range kinds {
			waiting[kind].GiveUp(fixture.ErrCallerLeft)
		}
		ended := time.Now()
		for name, call := range waiting {
			require.Error(t, call.Ends(), name)
			require.Less(t, time.Since(ended), 50*time.Millisecond+fixture.Span(400*time.Millisecond), name)
		}
	})
}

// The work is done, and the caller must not wait long for a server that does not answer.
func TestDoReturnsOneCommandTimeoutAfterItsFunctionAtTheLatest(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		timeout := fixture.CommandTimeout()
		for kind, lock := range fixture.EveryKind() {
			var ended time.Time
			err := redlatch.Do(context.Background(), lock(r.Client, kind), func(context.Context) error {
				r.Server.Stop(t)
				ended = time.Now()
				return nil
			})
			took := time.Since(ended)
			r.Server.Cont(t)
			require.ErrorIs(t, err, redlatch.ErrUnavailable, kind)
			require.ErrorContains(t, err, "not confirm the release", kind)
			require.Less(t, took, timeout+fixture.Span(200*time.Millisecond), kind)
			r.Release(r.Take(lock(r.Other, kind)))
			r.Until(func() bool { _, err := r.Lock().IsLocked(context.Background()); return err == nil }, "it does not work again")
		}
	})
}

// backOff is a caller's back-off.
type backOff func() time.Duration

func (b backOff) NextBackOff() time.Duration { return b() }
func (backOff) Reset()                       {}

// Callers can recover from a panic in their own code, as an HTTP server does. Then nobody stands in
// front of the other waiters, and nobody holds the lock.
func TestPanicInACallersCodeLeavesNothing(t *testing.T) {
	t.Parallel()
	const bug = "a bug in the caller's code"
	for name, spin := range map[string]func(release func()) backoff.BackOff{
		"NewBackOff": func(func()) backoff.BackOff { panic(bug) },
		"BackOff":    func(func()) backoff.BackOff { return backOff(func() time.Duration { panic(bug) }) },
		"BackOffDuringAHandOff": func(release func()) backoff.BackOff {
			return backOff(func() time.Duration { release(); panic(bug) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t, fixture.LongHandOff)
				hold := r.Take(r.Lock())
				release := func() { r.Release(hold) }
				l := rlock.New(r.Client, fixture.LockName, rlock.Spin(func() backoff.BackOff { return spin(release) }))
				require.PanicsWithValue(t, bug, func() { _, _ = l.Lock(context.Background()) })
				if hold.Err() == nil {
					release()
				}
				r.Release(r.Take(r.OtherLock()), r.Take(rlock.New(r.Client, "order:1002")))
				require.NoError(t, r.Client.Shutdown(t.Context()), "a call or a hold is left")
				r.RequireNothingLeft()
			})
		})
	}
}

// The same for locks of several members, which are asked in goroutines.
func TestPanicWhileAMemberIsAwaitedLeavesNothing(t *testing.T) {
	t.Parallel()
	for name, combine := range map[string]func(...redlatch.Locker) *multilock.Lock{"All": multilock.New, "Majority": multilock.NewRed} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				const bug = "a bug in the back-off"
				r := fixture.New(t)
				var members []redlatch.Locker
				var holds []*redlatch.Hold
				for i, member := range []string{"order:1", "order:2", "order:3"} {
					if i > 0 {
						holds = append(holds, r.Take(rlock.New(r.Client, member)))
					}
					members = append(members, rlock.New(r.Client, member, rlock.Spin(func() backoff.BackOff { panic(bug) })))
				}
				require.PanicsWithValue(t, bug, func() { _, _ = combine(members...).Lock(t.Context()) })
				r.Release(holds...)
				require.NoError(t, r.Client.Shutdown(t.Context()), "a call or a hold is left")
				r.RequireNothingLeft()
			})
		})
	}
}

// The same for code that the client calls at other times.
func TestPanicInAMapperOrObserverLeavesNothing(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		client := fixture.Observed(t, r.Server.URL(), observer(func(redlatch.Event) { panic("a bug in the observer") }), func(c *config.Config) {
			c.NameMapper = func(name string) string {
				if name == "bug" {
					panic("a bug in the mapper")
				}
				return name
			}
		})
		require.PanicsWithValue(t, "a bug in the mapper", func() { rlock.New(client, "bug") })
		r.Release(r.Take(rlock.New(client, fixture.LockName)))
		r.Release(r.Take(rlock.New(client, fixture.LockName)))
		require.NoError(t, client.Shutdown(t.Context()))
		r.RequireNothingLeft()
	})
}

// The work's context ends with the release, which must have its time nevertheless.
func TestUnlockWithTheContextOfTheHoldWaitsForTheServer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		for _, lock := range []redlatch.Locker{rlock.New(client, "a"), multilock.New(rlock.New(client, "a"), rlock.New(client, "b"))} {
			hold, err := lock.Lock(t.Context())
			require.NoError(t, err)
			server.Delay(200 * time.Millisecond)
			require.NoError(t, hold.Unlock(hold.Context()))
			require.Empty(t, server.Keys())
			server.Delay(0)
		}
	})
}

// The context ends with the hold, and still says how long the caller wants to wait.
func TestUnlockOnAFrozenServerEndsWithAContextOfTheWork(t *testing.T) {
	t.Parallel()
	const limit = time.Second / 2
	for name, below := range map[string]func(work context.Context, cancel func()) (context.Context, context.CancelFunc){
		"Deadline": func(work context.Context, _ func()) (context.Context, context.CancelFunc) {
			return context.WithTimeout(work, limit)
		},
		"Caller": func(work context.Context, cancel func()) (context.Context, context.CancelFunc) {
			time.AfterFunc(limit, cancel)
			return work, cancel
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				client := server.Client()
				for _, lock := range []redlatch.Locker{rlock.New(client, "a"), multilock.New(rlock.New(client, "a"), rlock.New(client, "b"))} {
					caller, cancel := context.WithCancel(t.Context())
					hold, err := lock.Lock(caller)
					require.NoError(t, err)
					server.Freeze()
					ctx, end := below(hold.Context(), cancel)
					began := time.Now()
					require.ErrorIs(t, hold.Unlock(ctx), redlatch.ErrUnavailable)
					require.Less(t, time.Since(began), limit+100*time.Millisecond)
					end()
					cancel()
					server.Thaw()
					time.Sleep(time.Second)
					require.Empty(t, fixture.Locks(server.Keys()))
				}
			})
		})
	}
}
