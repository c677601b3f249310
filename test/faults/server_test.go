package faults_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// A server that stands still for longer than the lease: the holder stops believing when its trust
// ends, whatever the server says when it goes on.
func TestHolderDoesNotBelieveInAFrozenServer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r, _ := fixture.NewWatched(t)
		hold := r.Take(r.Lock())
		fixed := r.Take(rlock.New(r.Client, "order:1002"), redlatch.WithLease(fixture.ShortWatchdog()))
		r.Server.Stop(t)
		until := hold.ValidUntil()
		r.RequireLost(hold, "could not be renewed")
		require.False(t, time.Now().Before(until))
		r.RequireLost(fixed, "lease expired")
		began := time.Now()
		require.ErrorIs(t, hold.Unlock(context.Background()), redlatch.ErrLost)
		require.ErrorIs(t, fixed.Unlock(context.Background()), redlatch.ErrLost)
		require.Less(t, time.Since(began), 10*fixture.CommandTimeout())
		r.Server.Cont(t)
		r.RequireNothingLeft()
		r.Until(func() bool {
			h, err := r.Lock().TryLock(context.Background())
			return err == nil && h.Unlock(context.Background()) == nil
		}, "it does not work again")
	})
}

// A server that stands still for less than the trust loses nothing.
func TestShortFreezeLosesNothing(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r, seen := fixture.NewWatched(t)
		hold := r.Take(r.Lock())
		seen.Await(r, redlatch.EventRenewed)
		r.Server.Stop(t)
		<-time.After(fixture.ShortWatchdog() / 3) // a renewal is due meanwhile
		r.Server.Cont(t)
		fixture.AwaitRenewals(r, seen, fixture.ShortWatchdog())
		r.RequireSoleHolder(hold, 1)
		r.Release(hold)
		r.RequireNothingLeft()
	})
}

// Everybody asks a server that is frozen: all calls end in time, and nothing is left when it goes
// on with what it had received.
func TestCallsIntoAFrozenServerEndAndLeaveNothing(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoRetry)
		held := r.Take(rlock.New(r.Client, "order:1002"))
		r.Server.Stop(t)
		var calls []*fixture.Call
		for range 8 {
			calls = append(calls, r.Start(r.Lock(), redlatch.WithWait(0)))
		}
		unlock := r.StartUnlock(held)
		for _, c := range calls {
			require.Error(t, c.Ends())
			require.Nil(t, c.Hold)
			require.Less(t, c.Took, 2*fixture.CommandTimeout()+fixture.Span(500*time.Millisecond))
		}
		_ = unlock.Ends() // done in the background
		r.Server.Cont(t)
		r.RequireNothingLeft()
	})
}

// frozenBeyondTheLease leaves an acquisition in the input buffer of a frozen server, until its
// lease would be over.
func frozenBeyondTheLease(t *testing.T) *fixture.Fixture {
	t.Helper()
	r := fixture.New(t, fixture.NoRetry, fixture.Watchdog(fixture.ShortWatchdog()))
	r.Release(r.Take(r.Lock())) // the server knows the script
	r.Server.Stop(t)
	require.Error(t, r.Start(r.Lock(), redlatch.WithWait(0)).Ends())
	require.Never(t, func() bool { return r.Client.Stats().InDoubt == 0 },
		fixture.ShortWatchdog()+3*fixture.CommandTimeout()+2*time.Second, 10*time.Millisecond, "the client gives up")
	return r
}

// The lease of such a request begins only when the server runs it. One refusal is no reason to
// give up then.
func TestAcquireInAServerFrozenBeyondTheLeaseLeavesNothing(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := frozenBeyondTheLease(t)
		r.Relay.Next(fixture.RunsScript("release"), redistest.AnswerError("BUSY Redis is busy running a script."))
		r.Server.Cont(t)
		r.Until(func() bool { return r.Client.Stats().InDoubt == 0 })
		require.Zero(t, r.Server.Do(t, "EXISTS", fixture.LockName).Int())
	})
}

func TestShutdownDoesNotWaitForAFrozenServerBeyondTheLease(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := frozenBeyondTheLease(t)
		defer r.Server.Cont(t)
		ctx, cancel := context.WithTimeout(t.Context(), fixture.Span(10*time.Second))
		defer cancel()
		require.NoError(t, r.Client.Shutdown(ctx))
	})
}

// A server that comes back without its data.
func TestServerThatForgotEverything(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r, seen := fixture.NewWatched(t)
		hold := r.Take(r.Lock())
		later := r.Take(rlock.New(r.Client, "order:1002"))
		r.Server.Restart(t)
		settled(r) // over a new connection: of a release that meets a broken one, nobody can tell what became of it
		require.ErrorIs(t, hold.Unlock(context.Background()), redlatch.ErrLost)
		r.RequireLost(later, "no such holder") // by its renewal
		require.ErrorIs(t, later.Unlock(context.Background()), redlatch.ErrLost)

		next := r.Take(r.Lock())
		for len(seen) > 0 {
			<-seen
		}
		fixture.AwaitRenewals(r, seen, fixture.ShortWatchdog())
		r.RequireSoleHolder(next, 1)
		r.Release(next)
		r.RequireNothingLeft()
	})
}

// All connections are killed again and again while everybody works: nobody notices but by the time
// it takes.
func TestKilledConnectionsCostNothingButTime(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, patient, func(c *config.Config) { c.RetryAttempts = 1000 })
		stop, killed := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(killed)
			for {
				select {
				case <-stop:
					return
				case <-time.After(fixture.Span(40 * time.Millisecond)): // time enough to connect and ask once or twice
					r.Relay.Cut()
				}
			}
		}()
		const workers, rounds = 4, 8
		var inside, overlaps, entered int64
		var calls []*fixture.Call
		lock := r.Lock()
		for range workers {
			calls = append(calls, fixture.Go(t, func() error {
				for range rounds {
					err := redlatch.Do(context.Background(), lock, func(ctx context.Context) error {
						// The lock is what keeps these from a race.
						inside++
						if inside > 1 {
							overlaps++
						}
						entered++
						inside--
						return ctx.Err()
					})
					if err != nil {
						return err
					}
				}
				return nil
			}))
		}
		for _, c := range calls {
			require.NoError(t, c.Ends())
		}
		close(stop)
		<-killed
		require.Zero(t, overlaps)
		require.EqualValues(t, workers*rounds, entered)
		r.RequireNothingLeft()
	})
}

// refuses answers every acquisition with these words, and counts them.
func refuses(r *fixture.Fixture, words string) (asked *int) {
	r.Helper()
	asked = new(int)
	r.Relay.OnRequest(func(cmd []string) redistest.Action {
		if !fixture.RunsScript("acquire")(cmd) {
			return redistest.Pass()
		}
		*asked++
		return redistest.AnswerError(words)
	})
	return asked
}

// A refusal that can pass is tried again as often as configured, then the server's words are
// returned. A server that has become a replica is asked for as long as a failover can take: its
// address may lead to another one by then.
func TestRefusalIsTriedAgainWhereThatCanHelp(t *testing.T) {
	t.Parallel()
	const once, retries, longer = 1, 1 + 3, 1000
	for words, limit := range map[string]int{
		"LOADING Redis is loading the dataset in memory":                                                   retries,
		"MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk.": retries,
		"READONLY You can't write against a read only replica.":                                            longer,
		"NOPERM this user has no permissions to run the 'evalsha' command":                                 once,
		"ERR unknown command 'EVALSHA'":                                                                    once,
		"OOM command not allowed when used memory > 'maxmemory'.":                                          once,
	} {
		t.Run(words[:6], func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t)
				asked := refuses(r, words)
				_, err := r.Lock().Lock(context.Background())
				require.ErrorContains(t, err, strings.TrimPrefix(words, "ERR ")[:8])
				require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
				r.Relay.OnRequest(nil)
				if limit == longer {
					require.Greater(t, *asked, retries)
				} else {
					require.Equal(t, limit, *asked)
				}
				r.Release(r.Take(r.Lock()))
			})
		})
	}
}
