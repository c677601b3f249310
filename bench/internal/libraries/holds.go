package libraries

import (
	"context"
	"errors"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/bench/internal/jvm"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

const (
	// Holders is how many locks are taken at the same time.
	Holders = 64
	// waiters is how many calls wait for one lock.
	waiters = 5000
)

// Footprint is what a client needs for many locks that it holds, and renews. What was not measured
// is 0.
type Footprint struct {
	HoldBytes      int64   // of heap, for each hold
	WaiterBytes    int64   // of heap and stack, for each call that waits
	GoroutineBytes int64   // the same for a goroutine that waits without a lock
	Renewals       float64 // share of one processor core
}

// HoldAll takes all locks, many at a time. The holds are in the order of the names.
func HoldAll(ctx context.Context, client *redlatch.Client, names []string) ([]*redlatch.Hold, error) {
	holds := make([]*redlatch.Hold, len(names))
	var next atomic.Int64
	var failure atomic.Pointer[error]
	var all sync.WaitGroup
	for range Holders {
		all.Go(func() {
			for ctx.Err() == nil && failure.Load() == nil {
				i := int(next.Add(1)) - 1
				if i >= len(names) {
					return
				}
				hold, err := rlock.New(client, names[i]).Lock(context.WithoutCancel(ctx))
				if err != nil {
					failure.Store(&err)
					return
				}
				holds[i] = hold
			}
		})
	}
	all.Wait()
	if err := failure.Load(); err != nil {
		return holds, *err
	}
	return holds, context.Cause(ctx)
}

// LiveHeap is the size of what is reachable.
func LiveHeap() int64 { return liveMemory(func(m runtime.MemStats) uint64 { return m.HeapAlloc }) }

func liveMemory(size func(m runtime.MemStats) uint64) int64 {
	runtime.GC()
	runtime.GC() // the second collection frees what the first one has finalised
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(size(m)) //nolint:gosec // no memory is as large as that
}

// redlatchFootprint counts the CPU time for renewals over three rounds of them, one lease.
func redlatchFootprint(ctx context.Context, s Servers, holds int) (f Footprint, err error) {
	client, err := openRedlatch(ctx, s, config.Config{})
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	f.WaiterBytes, f.GoroutineBytes, err = waiterBytes(ctx, client)
	if err != nil {
		return f, err
	}
	names := make([]string, holds)
	for i := range names {
		names[i] = "order:" + strconv.Itoa(i)
	}
	before := LiveHeap()
	held, err := HoldAll(ctx, client, names)
	if err != nil {
		return f, err
	}
	f.HoldBytes = (LiveHeap() - before) / int64(holds)
	cpu := readUsage().cpu
	select {
	case <-time.After(lease):
	case <-ctx.Done():
		return f, context.Cause(ctx)
	}
	f.Renewals = (readUsage().cpu - cpu).Seconds() / lease.Seconds()
	for _, hold := range held {
		if err := hold.Err(); err != nil {
			return f, err
		}
	}
	return f, nil
}

// waiterBytes has many calls wait for one lock, and as many goroutines for a channel. None ends
// before both are measured, since the runtime would use its memory again.
func waiterBytes(ctx context.Context, client *redlatch.Client) (waiter, bare int64, err error) {
	lock := rlock.New(client, "order:one")
	hold, err := lock.Lock(ctx)
	if err != nil {
		return 0, 0, err
	}
	waiting, leave := context.WithCancel(ctx)
	var all sync.WaitGroup
	measure := func(wait func(), count func() int) int64 {
		size := func(m runtime.MemStats) uint64 { return m.HeapAlloc + m.StackInuse }
		before := liveMemory(size)
		for range waiters {
			all.Go(wait)
		}
		for count() < waiters && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		return (liveMemory(size) - before) / waiters
	}
	waiter = measure(func() { _, _ = lock.Lock(waiting) }, func() int { return client.Stats().Waiters })
	var started atomic.Int64
	bare = measure(func() {
		started.Add(1)
		select {
		case <-make(chan struct{}):
		case <-waiting.Done():
		}
	}, func() int { return int(started.Load()) })
	leave()
	all.Wait()
	return waiter, bare, errors.Join(hold.Unlock(ctx), context.Cause(ctx))
}

// redissonFootprint has the heap only: the JVM's threads have their stacks elsewhere.
func redissonFootprint(java *jvm.Lazy) func(ctx context.Context, s Servers, holds int) (Footprint, error) {
	return func(ctx context.Context, s Servers, holds int) (f Footprint, err error) {
		agent, err := java.Get(ctx)
		if err != nil {
			return f, err
		}
		clients, err := openRedisson(ctx, agent, s, 1)
		if err != nil {
			return f, err
		}
		held, err := clients[0].HoldMany(ctx, "order", holds, Holders)
		f.HoldBytes = held.HeapBytes / int64(holds)
		return f, errors.Join(err, clients[0].Close(ctx))
	}
}
