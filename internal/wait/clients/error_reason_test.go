package clients_test

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

const (
	behindAnyOwner   = "(another owner had the lock, or was ahead in the queue)"
	behindLocalOwner = "(another owner in this client had the lock)"
)

// requireOnlyContext checks that an error has these words, and matches only the end of a context.
func requireOnlyContext(t require.TestingT, err, end error, words string) {
	require.ErrorIs(t, err, end)
	require.ErrorContains(t, err, words)
	require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
	require.NotErrorIs(t, err, redlatch.ErrUnavailable)
}

func TestWaitThatItsContextEndsSaysWhoHadTheLock(t *testing.T) {
	kinds := maps.Clone(queueingKinds)
	delete(kinds, "permit")
	kinds["fair"] = func(c *redlatch.Client) redlatch.Locker { return fairlock.New(c, fixture.LockName) }
	for kind, lock := range kinds {
		for holder, words := range map[string]string{"here": behindLocalOwner, "elsewhere": behindAnyOwner} {
			onStage(t, kind+"/"+holder, func(s *stage) {
				redlatchtest.Hold(s, lock(map[string]*redlatch.Client{"here": s.client, "elsewhere": s.other}[holder]))
				first := &arrival{patience: patience{deadline: time.Second}}
				behind := &arrival{at: msec, patience: patience{deadline: 500 * msec}}
				cancelled := &arrival{at: 2 * time.Second, patience: patience{cancel: 10 * msec}}
				s.lock(lock(s.client), first, behind, cancelled)
				requireOnlyContext(s, first.err, context.DeadlineExceeded, words)
				requireOnlyContext(s, behind.err, context.DeadlineExceeded, words)
				requireOnlyContext(s, cancelled.err, context.Canceled, words)
			})
		}
	}
}

func TestEndedWaitForARedLockNamesTheBusyMembers(t *testing.T) {
	onStage(t, "deadline", func(s *stage) {
		red := func(c *redlatch.Client) redlatch.Locker {
			return multilock.NewRed(rlock.New(c, "a"), rlock.New(c, "b"), rlock.New(c, "c"))
		}
		redlatchtest.Hold(s, red(s.other))
		call := &arrival{patience: patience{deadline: time.Second}}
		s.lock(red(s.client), call)
		requireOnlyContext(s, call.err, context.DeadlineExceeded, `": lock not acquired`)
	})
}

func TestNestedRunThatWaitsForItsCallerSaysSo(t *testing.T) {
	onStage(t, "with the outer context", func(s *stage) {
		outer, cancel := context.WithTimeout(s.Context(), time.Minute)
		defer cancel()
		err := redlatch.Run(outer, plainLock(s.client), func(context.Context) error {
			return redlatch.Run(outer, plainLock(s.client), noWork)
		})
		require.EqualError(s, err, `redlatch: lock "order:1001": context deadline exceeded `+behindLocalOwner)
	})
}

// A holder in this client is named only if its hold excludes the call.
func TestEndedWaitNamesOnlyAHolderThatWasInItsWay(t *testing.T) {
	read := func(c *redlatch.Client) redlatch.Locker { return rwlock.New(c, fixture.LockName).Read() }
	write := queueingKinds["write"]
	wait := func(s *stage, l redlatch.Locker) error {
		call := &arrival{patience: patience{deadline: 500 * msec}}
		s.lock(l, call)
		return call.err
	}
	onStage(t, "a writer behind a reader", func(s *stage) {
		redlatchtest.Hold(s, read(s.client))
		requireOnlyContext(s, wait(s, write(s.client)), context.DeadlineExceeded, behindLocalOwner)
	})
	onStage(t, "a reader behind a writer", func(s *stage) {
		redlatchtest.Hold(s, write(s.client))
		requireOnlyContext(s, wait(s, read(s.client)), context.DeadlineExceeded, behindLocalOwner)
	})
	onStage(t, "a reader behind a writer that waits", func(s *stage) {
		redlatchtest.Hold(s, read(s.client))
		s.at(0, func() { _ = redlatch.Run(s.Context(), write(s.other), noWork, redlatch.WithWait(time.Second)) })
		time.Sleep(msec)
		requireOnlyContext(s, wait(s, read(s.client)), context.DeadlineExceeded, "a waiting writer held the read back")
	})
	onStage(t, "other values of a grouped lock", func(s *stage) {
		redlatchtest.Hold(s, grouped.New(s.client, fixture.LockName, "a"))
		redlatchtest.Hold(s, grouped.New(s.other, fixture.LockName, "b"))
		requireOnlyContext(s, wait(s, grouped.New(s.client, fixture.LockName, "b")), context.DeadlineExceeded, behindAnyOwner)
	})
}

func TestEndedWaitForPermitsOrALatchSaysWhy(t *testing.T) {
	onStage(t, "deadline", func(s *stage) {
		redlatchtest.Hold(s, queueingKinds["permit"](s.other))
		_, err := countdown.New(s.other, "ready").TrySetCount(s.Context(), 1)
		require.NoError(s, err)
		for words, wait := range map[string]func(context.Context, ...redlatch.AcquireOption) error{
			"(too few permits were free, or other calls were ahead in the queue)": func(ctx context.Context, _ ...redlatch.AcquireOption) error {
				return redlatch.Run(ctx, queueingKinds["permit"](s.client), noWork)
			},
			"call TrySetPermits": func(ctx context.Context, _ ...redlatch.AcquireOption) error {
				return semaphore.New(s.client, "never set").Acquire(ctx, 1)
			},
			"(the latch was not open yet)": func(ctx context.Context, _ ...redlatch.AcquireOption) error {
				return countdown.New(s.client, "ready").Wait(ctx)
			},
		} {
			requireOnlyContext(s, patience{deadline: time.Second}.call(wait), context.DeadlineExceeded, words)
		}
	})
}

// Most of these waiters are shed, and leave their queue long before they return.
func TestEndedWaitAtAHotLockSaysWhy(t *testing.T) {
	onStage(t, "deadlines", func(s *stage) {
		calls := steadily(20*msec, 6*time.Second, patience{deadline: time.Second})
		s.play(calls, func(ctx context.Context, c *arrival, _ ...redlatch.AcquireOption) error {
			return redlatch.Run(ctx, plainLock(s.client), func(ctx context.Context) error {
				c.got = time.Since(s.began)
				select {
				case <-time.After(53 * msec):
				case <-ctx.Done():
				}
				return nil
			})
		})
		require.Less(s, len(inOrderOfService(calls)), len(calls)*2/3)
		for _, c := range calls {
			if c.got == 0 {
				requireOnlyContext(s, c.err, context.DeadlineExceeded, "(another owner ")
			}
		}
	})
}

func TestEndedWaitNamesNoOwnerWithoutEvidence(t *testing.T) {
	kinds := maps.Clone(queueingKinds)
	kinds["permit"] = func(c *redlatch.Client) redlatch.Locker { // all three calls ask at once
		return semaphore.NewExpirable(c, fixture.LockName, semaphore.Total(3))
	}
	for _, trip := range []time.Duration{nextRegion, time.Second} { // the grant is too late, or does not come
		for kind, lock := range kinds {
			onStage(t, fmt.Sprint(kind, " is free ", trip, " away"), func(s *stage) {
				require.NoError(s, redlatch.Run(s.Context(), lock(s.client), noWork))
				s.server.Delay(trip)
				calls := steadily(msec, 4*msec, patience{deadline: 10 * msec})
				s.lock(lock(s.client), calls...)
				for _, c := range calls {
					require.ErrorIs(s, c.err, context.DeadlineExceeded)
					require.NotRegexp(s, "another owner|too few permits", c.err.Error())
				}
			})
		}
	}
	onStage(t, "a multi-lock behind a waiter without a reply", func(s *stage) {
		require.NoError(s, redlatch.Run(s.Context(), queueingKinds["multi"](s.client), noWork))
		fixture.AwaitColocation(s, s.client)
		s.server.Freeze()
		defer s.server.Thaw()
		waiter := fixture.Start(s, plainLock(s.client), redlatch.WithWait(time.Second))
		call := &arrival{at: time.Since(s.began) + 100*msec, patience: patience{cancel: 10 * msec}}
		s.lock(queueingKinds["multi"](s.client), call)
		require.ErrorIs(s, call.err, context.Canceled)
		require.NotContains(s, call.err.Error(), "another owner")
		require.ErrorIs(s, waiter.Fails(), redlatch.ErrUnavailable)
	})
	onStage(t, "a re-entry beside a waiter", func(s *stage) {
		hold := redlatchtest.Hold(s, plainLock(s.client))
		require.NoError(s, redlatch.Run(hold.Context(), plainLock(s.client), noWork)) // loads the script
		s.at(0, func() { _ = redlatch.Run(s.Context(), plainLock(s.client), noWork, redlatch.WithWait(time.Second)) })
		time.Sleep(100 * msec)
		s.server.Delay(nextRegion)
		ctx, cancel := context.WithTimeout(hold.Context(), 10*msec)
		defer cancel()
		require.EqualError(s, redlatch.Run(ctx, plainLock(s.client), noWork), `redlatch: lock "order:1001": context deadline exceeded`)
	})
}
