package faults_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// The server is well, and nothing tells the client that its connections are dead. It is back within
// two times of patience, and no hold is lost, also with replicas, which are asked over a connection
// of their own.
func TestHoldsSurviveConnectionsThatSilentlyDie(t *testing.T) {
	t.Parallel()
	for name, replicas := range map[string]int{"Single": 0, "Replicated": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				line := redistest.NewRelay(t, redistest.StartReplicated(t, replicas).Master())
				watchdog := 4 * fixture.ShortWatchdog()
				patience := watchdog / 6
				seen := make(fixture.Events, 1000)
				client := fixture.Observed(t, line.URL(), seen, fixture.Watchdog(watchdog), func(c *config.Config) {
					c.Timeout = watchdog
					if replicas > 0 {
						c.Servers = config.MasterSlave(line.URL())
					}
				})
				acquire := line.Next(fixture.RunsScript("acquire"), redistest.Pass())
				release := line.Next(fixture.RunsScript("release"), redistest.Pass())
				fixture.Release(t, fixture.Take(t, rlock.New(client, "order:1002")))
				hold := fixture.Take(t, rlock.New(client, fixture.LockName))
				for _, sent := range []*redistest.Trap{acquire, release} {
					sent.Connection(t).Silence()
				}
				began := time.Now()
				back := make(chan struct{}, 1000)
				for i := 0; len(back) == 0; i++ { // the calls that are on their way when it happens end with their timeouts
					go func() {
						if next, err := rlock.New(client, strconv.Itoa(i)).TryLock(context.Background()); err == nil {
							back <- struct{}{}
							_ = next.Unlock(context.Background())
						}
					}()
					time.Sleep(patience / 8)
				}
				require.Less(t, time.Since(began), 2*patience+fixture.Span(500*time.Millisecond))
				fixture.AwaitRenewals(t, seen, watchdog, fixture.LockName)
				fixture.Release(t, hold)
			})
		})
	}
}

// More requests are open than the connection has room for. Each call ends when its own time is
// over, and so does a release.
func TestCallsIntoAFrozenServerEndInTimeHoweverManyThereAre(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		tooLong := fixture.Span(4 * time.Second) // ten command timeouts
		r := fixture.New(t, fixture.NoRetry)
		held := r.Take(rlock.New(r.Client, "held"))
		r.Server.Stop(t)
		t.Cleanup(func() { r.Server.Cont(t) })
		var calls []*fixture.Call
		for i := range 1500 {
			calls = append(calls, r.Start(rlock.New(r.Client, strconv.Itoa(i)), redlatch.WithWait(0)))
		}
		unlock := r.StartUnlock(held)
		for _, c := range calls {
			require.Error(t, c.Ends())
			require.Less(t, c.Took, tooLong)
		}
		_ = unlock.Ends() // done in the background
		require.Less(t, unlock.Took, tooLong)
		began := time.Now()
		require.NoError(t, r.Client.Close())
		require.Less(t, time.Since(began), tooLong)
	})
}

// The client sends no UNSUBSCRIBE to a server that refuses PING, but the server can begin to refuse
// it when that command is under way. rueidis would then end the whole program.
func TestServerThatCanNotSaveAnyMoreEndsNoProgram(t *testing.T) {
	t.Parallel()
	r := fixture.New(t, fixture.Patient, fixture.NoFallbackPoll, fixture.Watchdog(time.Second), // for frequent pings
		func(c *config.Config) { c.SubscriptionLinger = time.Millisecond })
	arrived := make(chan struct{})
	unsubscribe := r.Relay.Next(redistest.Sends("UNSUBSCRIBE"), redistest.HoldRequest(arrived))
	hold := r.Take(r.OtherLock())
	ctx, leave := context.WithCancel(t.Context())
	leaving := r.StartAs(ctx, r.Lock())
	r.AwaitListener()
	leave()
	require.ErrorIs(t, leaving.Fails(), context.Canceled)
	unsubscribe.AwaitRequest(t)
	mend := r.Server.FailToSave(t)
	close(arrived)
	for range 10 { // behind UNSUBSCRIBE, and those by which each connection is tried
		r.Relay.Next(redistest.Sends("PING"), redistest.Pass()).AwaitReply(t)
	}
	mend()
	waiter := r.Start(r.Lock(), redlatch.WithLease(time.Hour))
	r.AwaitListener()
	r.Release(hold)
	r.Release(waiter.Succeeds())
}
