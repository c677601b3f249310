package main

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestOneProcessSendsTheBillsAlsoAfterAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		ctx, end := context.WithCancel(t.Context())
		sent, ended := new(atomic.Int32), make(chan error)
		for range 3 {
			lock := rlock.New(server.Client(), "lock:billing:leader")
			go func() {
				ended <- leader.Run(ctx, lock, func(ctx context.Context) error { return bill(ctx, func() { sent.Add(1) }) })
			}()
		}
		minute := func() int32 {
			before := sent.Load()
			time.Sleep(time.Minute)
			return sent.Load() - before
		}
		require.InDelta(t, 60, minute(), 1)
		server.Down()
		time.Sleep(10 * time.Minute)
		require.Zero(t, minute())
		server.Up()
		time.Sleep(time.Minute)
		require.InDelta(t, 60, minute(), 1)
		end()
		for range 3 {
			require.ErrorIs(t, <-ended, context.Canceled)
		}
	})
}

func TestNoBillIsSentAfterAPauseInWhichAnotherProcessLeads(t *testing.T) {
	t.Parallel()
	for range 20 { // without the question before it, a bill is sent every second time
		synctest.Test(t, func(t *testing.T) {
			server := redlatchtest.New(t)
			ctx, end := context.WithCancel(t.Context())
			sent, ended := 0, make(chan error)
			go func() {
				ended <- leader.Run(ctx, rlock.New(server.Client(), "lock:billing:leader"), func(ctx context.Context) error {
					return bill(ctx, func() { sent++; time.Sleep(2 * time.Minute) })
				})
			}()
			time.Sleep(time.Minute)
			server.Lose()
			other := redlatchtest.Hold(t, rlock.New(server.Java(), "lock:billing:leader"))
			time.Sleep(5 * time.Minute)
			end()
			err := <-ended
			require.Equal(t, 1, sent)
			require.ErrorIs(t, err, context.Canceled)
			require.NoError(t, other.Unlock(t.Context()))
		})
	}
}

func TestFollowerPrintsTheAddressOfItsLeaderThroughAChange(t *testing.T) {
	server, client := fixture.StartServer(t)
	t.Setenv("REDIS_URL", server.URL())
	start := func(address string) (end func()) {
		ctx, cancel := context.WithCancel(t.Context())
		process := fixture.Go(t, func() error { return run(ctx, address, io.Discard) })
		return func() { cancel(); require.NoError(t, process.Ends()) }
	}
	var printed fixture.LogBuffer
	prints := func(line string) {
		fixture.Until(t, func() bool { return printed.Count(line) > 0 }, line)
	}
	ctx, cancel := context.WithCancel(t.Context())
	follower := fixture.Go(t, func() error { follow(ctx, rlock.New(client, "lock:billing:leader"), &printed); return nil })
	prints("nobody leads")
	endFirst := start("10.0.0.7:8080")
	prints("the leader is at 10.0.0.7:8080")
	endSecond := start("10.0.0.8:8080")
	endFirst()
	prints("the leader is at 10.0.0.8:8080")
	endSecond()
	cancel()
	require.NoError(t, follower.Ends())
	require.Regexp(t, "^nobody leads\n.*7:8080\n(nobody leads\n)?.*8:8080\n(nobody leads\n)?$", printed.String())
}
