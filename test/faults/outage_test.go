package faults_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// requireUnavailable checks that an error blames the server, and neither another holder nor a
// context that the caller does not know.
func requireUnavailable(t *testing.T, err error, of string) {
	t.Helper()
	require.ErrorIs(t, err, redlatch.ErrUnavailable, of)
	for _, wrong := range []error{redlatch.ErrNotAcquired, redlatch.ErrLost, context.DeadlineExceeded, context.Canceled} {
		require.NotErrorIs(t, err, wrong, of)
	}
}

// outages are ways in which a server is not there.
var outages = map[string]func(r *fixture.Fixture){
	"Silent":      func(r *fixture.Fixture) { r.Relay.Silence() },
	"Frozen":      func(r *fixture.Fixture) { r.Server.Stop(r); r.Cleanup(func() { r.Server.Cont(r) }) },
	"Unreachable": func(r *fixture.Fixture) { r.Relay.Down() },
}

// A user would take the end of a context for that of its own.
func TestEachCallReportsAnOutageAsSuch(t *testing.T) {
	t.Parallel()
	for name, begin := range outages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t)
				held := make(map[string]*redlatch.Hold)
				for call := range calls {
					held[call] = r.Take(rlock.New(r.Client, call))
				}
				begin(r)
				_, err := r.Lock().TryLock(context.Background()) // in doubt from now on
				requireUnavailable(t, err, "the first call")
				for call, do := range calls {
					ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
					err := fixture.Go(t, func() error { return do(ctx, rlock.New(r.Client, call), held[call]) }).Ends()
					cancel()
					requireUnavailable(t, err, call)
				}
			})
		})
	}
}

// The waiters of a lock stand in a queue, and the first one asks the server. Nobody behind it has
// to find out for itself that the server is away, and nobody is told that the lock is taken.
func TestAllWaitersOfALockHearOfAnOutageAtTheSameTime(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		r.Take(r.OtherLock())
		first := r.Start(r.Lock())
		r.AwaitListener()
		waiters := []*fixture.Call{first}
		for range 10 {
			waiters = append(waiters, r.Queue(r.Lock()))
		}
		// Its limit ends while the server is away, and before that is certain.
		limited := r.Queue(r.Lock(), redlatch.WithWait(fixture.PollBound()+fixture.CommandTimeout()*3/2))
		r.Relay.Silence()
		requireUnavailable(t, limited.Ends(), "with a limit")
		requireUnavailable(t, first.Ends(), "the first waiter")
		began := time.Now()
		for _, w := range waiters {
			requireUnavailable(t, w.Ends(), "a waiter")
		}
		require.Less(t, time.Since(began), fixture.CommandTimeout())
	})
}

// refusals are error replies to a release: words that nobody knows, and those that do not pass by
// themselves.
var refusals = []string{
	"ERR the proxy has a bad day", "NOPERM this user has no permissions to run the 'evalsha' command",
	"OOM command not allowed when used memory > 'maxmemory'.",
}

// A hold that was released is freed on the server as soon as that allows it, and each further
// Unlock says how that stands.
func TestRefusedReleaseIsRepeatedUntilItIsDone(t *testing.T) {
	t.Parallel()
	for _, words := range refusals {
		t.Run(words[:4], func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t)
				hold := r.Take(r.Lock(), redlatch.WithLease(time.Hour))
				r.Relay.OnRequest(func(cmd []string) redistest.Action {
					if fixture.RunsScript("release")(cmd) {
						return redistest.AnswerError(words)
					}
					return redistest.Pass()
				})
				for range 3 {
					err := hold.Unlock(context.Background())
					requireUnavailable(t, err, words)
					require.ErrorContains(t, err, "not confirm the release")
				}
				require.Len(t, r.LockEntries(), 1)
				r.Relay.OnRequest(nil)
				r.RequireNothingLeft()
				require.NoError(t, hold.Unlock(context.Background()))
				require.ErrorIs(t, hold.Unlock(context.Background()), redlatch.ErrNotHeld)
			})
		})
	}
}

// A hold is lost, and the server does not answer its release either. Each Unlock reports the loss.
func TestUnconfirmedReleaseOfALostHoldStaysALoss(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t)
		hold := r.Take(r.Lock(), redlatch.WithLease(100*time.Millisecond))
		r.Server.Stop(t)
		<-hold.Lost()
		for range 2 {
			err := hold.Unlock(context.Background())
			require.ErrorIs(t, err, redlatch.ErrLost)
			require.ErrorIs(t, err, redlatch.ErrUnavailable)
		}
		r.Server.Cont(t)
		r.RequireNothingLeft()
		require.ErrorIs(t, hold.Unlock(context.Background()), redlatch.ErrLost)
	})
}

// A server can be busy in words that are newer than this client.
func TestRefusalInUnknownWordsIsTriedAgain(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, patient)
		hold := r.Take(rlock.New(r.Client, "held"))
		// TryLock and ForceUnlock ask once. The hold is released last.
		for _, name := range []string{"Lock", "IsLocked", "Reentry", "Extend", "Unlock"} {
			trap := r.Relay.Next(redistest.SendsScript(), redistest.AnswerError(refusals[0]))
			lock := rlock.New(r.Client, name)
			if name == "Reentry" {
				lock = rlock.New(r.Client, "held")
			}
			require.NoError(t, calls[name](context.Background(), lock, hold), name)
			trap.AwaitRequest(t)
		}
	})
}

// What was sent to a server that never answers is given up when all that it can have locked is
// over. What was not sent is not in doubt.
func TestSilentServerLeavesLittleInDoubtAndNotForEver(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const callers, calls = 50, 50
		short := fixture.Watchdog(time.Second)
		r := fixture.New(t, fixture.NoRetry, short)
		other := fixture.Open(t, r.Relay.URL(), fixture.Hasty, fixture.NoRetry, short)
		outages["Frozen"](r)
		var all []*fixture.Call
		for range callers {
			all = append(all, fixture.Go(t, func() error {
				for range calls {
					for _, c := range []*redlatch.Client{r.Client, other} {
						if _, err := rlock.New(c, fixture.LockName).TryLock(context.Background()); !errors.Is(err, redlatch.ErrUnavailable) {
							return err
						}
					}
				}
				return nil
			}))
		}
		for _, c := range all {
			require.NoError(t, c.Ends())
		}
		now, cancel := context.WithCancel(context.Background())
		cancel()
		if err := other.Shutdown(now); err != nil { // or all is over on a slow machine
			var inDoubt int
			_, left, _ := strings.Cut(err.Error(), "0 holds and ")
			_, err = fmt.Sscan(left, &inDoubt)
			require.NoError(t, err, left)
			require.LessOrEqual(t, inDoubt, 2*callers, "of %d calls", callers*calls)
		}
		require.NoError(t, fixture.Go(t, func() error { return r.Client.Shutdown(context.Background()) }).Ends())
		r.Server.Cont(t)
		r.RequireNothingLeft()
		require.LessOrEqual(t, len(r.Server.Snapshot(t).Keys()), 2*callers, "latches")
	})
}

// The request goes out on a connection whose end the client has not noticed yet.
func TestErrorAfterALostRequestDoesNotSayThatNothingWasSent(t *testing.T) {
	t.Parallel()
	kinds := fixture.EveryKind()
	kinds["permit"] = func(c *redlatch.Client, name string) redlatch.Locker { return semaphore.NewExpirable(c, name) }
	for kind, newLock := range kinds {
		fixture.Virtual(t, func(t *testing.T) {
			r := fixture.New(t)
			sent := r.Relay.Next(redistest.SendsScript(fixture.LockName), redistest.SwallowRequest())
			call := r.Start(newLock(r.Client, fixture.LockName))
			sent.AwaitRequest(t)
			r.Relay.Down()
			err := call.Fails()
			require.ErrorIs(t, err, redlatch.ErrUnavailable, kind)
			require.ErrorContains(t, err, "no connection to "+r.Relay.Addr(), kind)
			require.NotContains(t, err.Error(), "nothing was sent", kind)
			require.NotContains(t, err.Error(), "earlier request", kind)
		})
	}
}
