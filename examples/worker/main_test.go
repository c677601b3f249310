//go:build unix

package main

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/semaphore"
)

func TestWorkersStopWaitingAtSIGTERMButFinishTheirWork(t *testing.T) {
	server, client := fixture.StartServer(t)
	t.Setenv("REDIS_URL", server.URL())
	jobs, err := openQueue(server.URL())
	require.NoError(t, err)
	defer jobs.redis.Close()
	queued := func() int64 { return server.Do(t, "LLEN", queueKey).Int() }
	orders := []string{"1", "2", "3"}
	batch := fixture.Go(t, func() error { return front(t.Context(), client, jobs, orders) })
	fixture.Until(t, func() bool { return queued() == 3 })

	begun, shipped, proceed := make(chan int64, 9), make(chan string, 9), make(chan struct{})
	ship := func(ctx context.Context, order string, token int64) error {
		begun <- token
		<-proceed
		if ctx.Err() == nil {
			shipped <- order
		}
		return ctx.Err()
	}
	started := time.Now().UnixMicro()
	first := fixture.Go(t, func() error { return run(t.Context(), nil, ship) })
	require.Greater(t, min(<-begun, <-begun), started, "workers draw tokens of their own")
	fixture.Until(t, func() bool { return server.Listeners(t, "redisson_sc:{lock:shipping}") > 0 }, "the third waits for a permit")

	require.NoError(t, syscall.Kill(syscall.Getpid(), syscall.SIGTERM))
	fixture.Until(t, func() bool { return queued() == 1 }, "the third is put back")
	for _, order := range orders {
		fixture.IsHeld(t, fencedlock.New(client, "lock:order:"+order))
	}
	close(proceed)
	require.NoError(t, first.Ends())
	require.Len(t, shipped, 2)
	require.Equal(t, "1", server.Do(t, "GET", server.Do(t, "KEYS", "lock:batch:*").Texts()[0]).Text())

	stop, cancel := context.WithCancel(t.Context())
	second := fixture.Go(t, func() error { return run(stop, nil, ship) })
	require.NoError(t, batch.Ends())
	cancel()
	require.NoError(t, second.Ends())
	require.ElementsMatch(t, orders, []string{<-shipped, <-shipped, <-shipped})
	for _, order := range orders {
		fixture.IsFree(t, fencedlock.New(client, "lock:order:"+order))
	}
	require.Equal(t, "2", server.Do(t, "GET", "lock:shipping").Text())
}

// queueBehindRelay is a queue whose requests a test can disturb.
func queueBehindRelay(t *testing.T, server *redistest.Server) (queue, *redistest.Relay) {
	relay := redistest.NewRelay(t, server)
	jobs, err := openQueue(relay.URL())
	require.NoError(t, err)
	t.Cleanup(jobs.redis.Close)
	return jobs, relay
}

func TestWorkerKeepsAJobUntilTheQueueHasItBack(t *testing.T) {
	server, client := fixture.StartServer(t)
	jobs, relay := queueBehindRelay(t, server)
	permit := semaphore.NewExpirable(client, "lock:shipping", semaphore.Total(1))
	fixture.Take(t, permit)
	require.NoError(t, jobs.add(t.Context(), job{Order: "1"}))
	stop, cancel := context.WithCancel(t.Context())
	defer cancel()
	waiting := fixture.Go(t, func() error { return worker{client, jobs, permit, ship}.next(stop) })
	fixture.Until(t, func() bool { return server.Listeners(t, "redisson_sc:{lock:shipping}") > 0 })

	cut := relay.Next(func(cmd []string) bool { return cmd[0] == "LPUSH" }, redistest.CutRequest())
	cancel()
	cut.AwaitRequest(t)
	require.NoError(t, waiting.Ends())
	require.EqualValues(t, 1, server.Do(t, "LLEN", queueKey).Int())
}

func TestFrontFreesAnOrderThatItCouldNotQueueAlsoAfterASignal(t *testing.T) {
	server, client := fixture.StartServer(t)
	jobs, relay := queueBehindRelay(t, server)
	lock := fencedlock.New(fixture.Open(t, relay.URL()), "lock:order:1")
	ctx, signal := context.WithCancel(t.Context())
	defer signal()
	var upAt atomic.Int64
	relay.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "RPUSH" { // a short outage begins
			signal()
			upAt.Store(time.Now().Add(300 * time.Millisecond).UnixNano())
		} else if time.Now().UnixNano() > upAt.Load() {
			return redistest.Pass()
		}
		return redistest.CutRequest()
	})
	require.Error(t, handOver(ctx, lock, jobs, job{Order: "1"}))
	fixture.IsFree(t, fencedlock.New(client, "lock:order:1"))
}
