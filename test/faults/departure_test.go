package faults_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// lastWait is too short for a fallback or deadline poll, so only the leaving can find the lock
// free.
const lastWait = 400 * time.Millisecond

// missesItsTurn returns a fair waiter for which the lock is free, but that has got no message.
func missesItsTurn(r *fixture.Fixture, opts ...redlatch.AcquireOption) *fixture.Call {
	holder := r.Take(fairlock.New(r.Other, fixture.LockName))
	r.Relay.OnMessage(func(redistest.Message) bool { return false })
	waiter := r.Start(fairlock.New(r.Client, fixture.LockName), append(opts, redlatch.WithWait(lastWait))...)
	time.Sleep(lastWait / 4)
	r.Release(holder)
	return waiter
}

func TestFairWaiterThatGivesUpTakesAFreeLock(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.NewReplicated(t, fixture.NoFallbackPoll)
		for _, note := range []string{"", "export", ""} {
			hold := missesItsTurn(r, redlatch.WithNote(note)).Succeeds()
			r.RequireSoleHolder(hold, 1)
			r.RequireTrustWithinTTL(hold)
			r.Release(hold)
		}
		r.RequireNothingLeft()
	})
}

func TestFairWaiterWhoseLastRequestFailsHoldsNothing(t *testing.T) {
	t.Parallel()
	for _, f := range fixture.Faults {
		t.Run(f.Name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r := fixture.New(t, fixture.NoFallbackPoll)
				fixture.LoadScripts(t, &r.Server.Endpoint)
				late := make(chan struct{})
				r.Relay.Next(fixture.RunsScript("fair_take_or_leave"), f.Action(late))
				waiter := missesItsTurn(r)
				next := r.Start(fairlock.New(fixture.Open(t, r.Server.URL(), fixture.NoFallbackPoll), fixture.LockName))
				require.ErrorIs(t, waiter.Fails(), redlatch.ErrNotAcquired)
				r.Release(next.Succeeds())
				close(late)
				time.Sleep(time.Second)
				r.RequireNothingLeft()
			})
		})
	}
}

func TestFairWaiterThatGivesUpTakesNothingAtAReplacedMaster(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		servers := redistest.StartReplicated(t, 1)
		r := fixture.NewOfMaster(t, servers, fixture.NoFallbackPoll)
		waiter := missesItsTurn(r)
		take := r.Relay.Next(fixture.RunsScript("fair_take_or_leave"), redistest.Pass())
		servers.Replicas()[0].Do(t, "REPLICAOF", "NO", "ONE")
		require.Error(t, waiter.Fails())
		take.AwaitReply(t)
		require.Empty(t, r.Client.Holds())
	})
}

// The restarted server has the queue from its snapshot, but may have lost a later holder.
func TestFairWaiterThatGivesUpWaitsForRestartDelay(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := fixture.New(t, fixture.NoFallbackPoll, func(c *config.Config) { c.RestartDelay = 10 * time.Second })
		time.Sleep(12 * time.Second)
		fixture.LoadScripts(t, &r.Server.Endpoint)
		r.Take(fairlock.New(r.Other, fixture.LockName))
		// A restart wakes each waiter. So it comes when the second waiter has given up, and waits for
		// the pause after the first waiter's request.
		lock := fairlock.New(r.Client, fixture.LockName)
		first := r.Start(lock, redlatch.WithWait(lastWait))
		time.Sleep(2 * time.Millisecond)
		waiter := r.Start(lock, redlatch.WithWait(lastWait))
		require.ErrorIs(t, first.Fails(), redlatch.ErrNotAcquired)
		time.Sleep(3 * time.Millisecond)
		queue := config.Prefixed(config.QueuePrefix, fixture.LockName)
		head := r.Server.Do(t, "LINDEX", queue, "0").Text()
		require.NotEmpty(t, head)
		r.Relay.Delay(0, 3*time.Millisecond) // the queue is back before the client notices the restart
		r.Server.Restart(t)
		r.Server.Do(t, "RPUSH", queue, head)
		r.Server.Do(t, "ZADD", config.Prefixed(config.TimeoutPrefix, fixture.LockName), "9000000000000", head)
		require.Error(t, waiter.Fails())
		time.Sleep(time.Second)
		r.RequireNothingLeft()
	})
}
