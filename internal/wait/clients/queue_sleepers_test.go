package clients_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// waitingKind is a call that waits, and what another client does to keep that call waiting.
type waitingKind struct {
	block func(r *fixture.Fixture)
	wait  func(ctx context.Context, c *redlatch.Client) error
	// grows says why more waiters send more scripts by design. It is empty for the other kinds.
	grows string
}

type makeLock = func(*redlatch.Client) redlatch.Locker

func behindHolder(held, wanted makeLock) waitingKind {
	return waitingKind{
		block: func(r *fixture.Fixture) { r.Take(held(r.Other), redlatch.WithLease(time.Hour)) },
		wait:  func(ctx context.Context, c *redlatch.Client) error { return redlatch.Run(ctx, wanted(c), noWork) },
	}
}

// behindLargeRequest lets a large request wait behind a small hold. It holds further small requests
// back in rounds, and block returns in the fourth round, from 14 to 30 s, after its open eighth.
func behindLargeRequest(small, large makeLock) waitingKind {
	kind := behindHolder(small, small)
	take := kind.block
	kind.block = func(r *fixture.Fixture) {
		take(r)
		fixture.Go(r, func() error { return redlatch.Run(r.Context(), large(r.Other), noWork) })
		time.Sleep(100 * msec)
		firstRound := fixture.Go(r, func() error { return kind.wait(r.Context(), r.Client) })
		time.Sleep(16200 * msec)
		require.NoError(r, firstRound.Ends())
	}
	return kind
}

func (k waitingKind) because(reason string) waitingKind {
	k.grows = reason
	return k
}

func waitingKinds() map[string]waitingKind {
	onePermit := func(c *redlatch.Client) redlatch.Locker { return permitsOf(c, 2) }
	bothPermits := func(c *redlatch.Client) redlatch.Locker {
		return semaphore.NewExpirable(c, fixture.LockName, semaphore.Total(2)).Permits(2)
	}
	red := func(c *redlatch.Client) redlatch.Locker { return multilock.NewRed(plainLock(c)) }
	var calls atomic.Int64
	ownValues := func(c *redlatch.Client) redlatch.Locker {
		return grouped.New(c, fixture.LockName, "a", strconv.FormatInt(calls.Add(1), 10))
	}
	ownSize := func(c *redlatch.Client) redlatch.Locker {
		return semaphore.NewExpirable(c, fixture.LockName, semaphore.Total(200)).Permits(1 + int(calls.Add(1)%200))
	}
	allPermits := func(c *redlatch.Client) redlatch.Locker {
		return semaphore.NewExpirable(c, fixture.LockName, semaphore.Total(200)).Permits(200)
	}
	stock := func(c *redlatch.Client) redlatch.Locker { return rlock.New(c, "stock") }
	kinds := map[string]waitingKind{
		"grouped, by different sets":     behindHolder(ownValues, ownValues),
		"permits, by different numbers":  behindHolder(allPermits, ownSize).because("each number of permits has its own queue"),
		"multi behind its second member": behindHolder(stock, queueingKinds["multi"]),
		"read":                           behindHolder(writeLock, readLock).because("each reader has its own view of the holder's lease"),
		"fair":                           behindHolder(fairLock, fairLock).because("each waiter keeps its own place in Redis' queue alive"),
		"red":                            behindHolder(plainLock, red),
		"write behind a reader":          behindHolder(readLock, writeLock),
		"read behind a waiting writer":   behindLargeRequest(readLock, writeLock),
		"permit behind a large request":  behindLargeRequest(onePermit, bothPermits),
		"semaphore": {
			block: func(r *fixture.Fixture) {
				_, err := semaphore.New(r.Other, fixture.LockName).TrySetPermits(r.Context(), 0)
				require.NoError(r, err)
			},
			wait: func(ctx context.Context, c *redlatch.Client) error {
				return semaphore.New(c, fixture.LockName).Acquire(ctx, 1)
			},
		},
		"latch": {
			block: func(r *fixture.Fixture) {
				_, err := countdown.New(r.Other, fixture.LockName).TrySetCount(r.Context(), 1)
				require.NoError(r, err)
			},
			wait: func(ctx context.Context, c *redlatch.Client) error {
				return countdown.New(c, fixture.LockName).Wait(ctx)
			},
		},
	}
	for name, lock := range queueingKinds {
		kinds[name] = behindHolder(lock, lock)
	}
	return kinds
}

// scriptsOfWaiters counts the scripts in 12 s, which include a poll, while n calls only wait.
func scriptsOfWaiters(t *testing.T, kind waitingKind, n int) (scripts int64) {
	fixture.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		r := &fixture.Fixture{T: t, Server: server, Client: fixture.Open(t, server.URL()), Other: fixture.Open(t, server.URL())}
		kind.block(r)
		ctx, cancel := context.WithCancel(t.Context())
		var calls sync.WaitGroup
		for range n {
			calls.Go(func() { assert.ErrorIs(t, kind.wait(ctx, r.Client), context.Canceled) })
			time.Sleep(msec)
		}
		time.Sleep(time.Second)
		server.ResetStats(t)
		time.Sleep(12 * time.Second)
		stats := server.CommandStats(t)
		scripts = stats["evalsha"] + stats["eval"] + stats["evalsha_ro"]
		cancel()
		calls.Wait()
	})
	return scripts
}

func TestManyWaitersSendAboutAsFewScriptsAsAFew(t *testing.T) {
	for name, kind := range size.Sample(waitingKinds()) {
		t.Run(name, func(t *testing.T) {
			few, many := scriptsOfWaiters(t, kind, 10), scriptsOfWaiters(t, kind, 200)
			t.Logf("%d scripts for 10 waiters, and %d for 200", few, many)
			require.Positive(t, few)
			if kind.grows == "" {
				require.LessOrEqual(t, many, few+few/2+2)
			} else {
				require.Greater(t, many, 2*few, "this is not true any more: %s", kind.grows)
			}
		})
	}
}
