package cost_test

import (
	"context"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// A call that sends a request grows its stack to 16 KB in advance. A queued Run has 8 KB.
func TestCallThatOnlyQueuesKeepsASmallStack(t *testing.T) {
	const waiters = 1000
	r := &fixture.Fixture{T: t, Server: redistest.Start(t)}
	client := fixture.Open(t, r.Server.URL())
	lock := rlock.New(client, fixture.LockName)
	r.Take(lock)
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	wait := func() { _ = redlatch.Run(ctx, lock, func(context.Context) error { return nil }) }
	calls.Go(wait)
	r.AwaitListener()

	before := live()
	percent := debug.SetGCPercent(-1) // a collection would shrink the stacks
	defer debug.SetGCPercent(percent)
	for range waiters {
		calls.Go(wait)
	}
	r.Until(func() bool { return client.Stats().Waiters == 1+waiters }, "not everybody waits")
	var after runtime.MemStats
	runtime.ReadMemStats(&after)
	require.Less(t, after.StackInuse, before.StackInuse+waiters*12<<10)
}
