package failover_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// lossyRoute is an address at which some dials never get an answer.
type lossyRoute struct {
	address string
	relay   *redistest.Relay
	dead    atomic.Int32 // so many of the next dials get no answer
	spares  atomic.Int32 // counts the dials that have at most a second
}

const allDials = 1 << 20

func newLossyRoute(t *testing.T, server interface{ Addr() string }) *lossyRoute {
	r := &lossyRoute{address: fmt.Sprintf("127.113.0.1:%d", 1+sentinelPorts.Add(1)), relay: redistest.NewRelay(t, server)}
	conn.ConnectTo(r.address, r.dial)
	return r
}

func (r *lossyRoute) dial(ctx context.Context) (net.Conn, error) {
	if end, _ := ctx.Deadline(); time.Until(end) <= time.Second {
		r.spares.Add(1)
	}
	if r.dead.Add(-1) >= 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return conn.DialNet(ctx, new(net.Dialer), "tcp", r.relay.Addr())
}

// eachLossyMaster runs a test on each topology, with a lossy route to the master of LockName.
func eachLossyMaster(t *testing.T, test func(*testing.T, *lossyRoute, config.Config)) {
	for name, start := range map[string]func(*testing.T) (*lossyRoute, config.Config){
		"Single": func(t *testing.T) (*lossyRoute, config.Config) {
			r := newLossyRoute(t, redistest.Start(t))
			return r, config.Config{Servers: config.Single(r.address)}
		},
		"Primary": func(t *testing.T) (*lossyRoute, config.Config) {
			r := newLossyRoute(t, redistest.StartReplicated(t, 1).Master())
			return r, config.Config{Servers: config.Primary(r.address)}
		},
		"Sentinel": func(t *testing.T) (*lossyRoute, config.Config) {
			w := newWatched(t, 1)
			r := newLossyRoute(t, w.old)
			return r, config.Config{Servers: config.Sentinel("locks", w.urls...), NATMapper: strings.NewReplacer(w.old.Addr(), r.address).Replace}
		},
		"Cluster": func(t *testing.T) (*lossyRoute, config.Config) {
			master := redistest.StartCluster(t, redistest.WithReplicas(0)).MasterOf(t, fixture.LockName)
			r := newLossyRoute(t, master)
			return r, config.Config{Servers: config.Cluster(r.address), NATMapper: strings.NewReplacer(master.Addr(), r.address).Replace}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				r, cfg := start(t)
				test(t, r, cfg)
			})
		})
	}
}

func TestSpareDial_ServesOpenAndEachReconnect(t *testing.T) {
	t.Parallel()
	eachLossyMaster(t, func(t *testing.T, r *lossyRoute, cfg config.Config) {
		r.dead.Store(1)
		began := time.Now()
		lock := rlock.New(fixture.Client(t, cfg, nil), fixture.LockName)
		for range 4 {
			fixture.Release(t, fixture.Take(t, lock))
			require.Less(t, time.Since(began), 2*time.Second)
			time.Sleep(5 * time.Second)
			r.dead.Store(1)
			r.relay.Cut()
			began = time.Now()
		}
	})
}

func TestSpareDial_SavesHoldsWhenTheNetworkComesBack(t *testing.T) {
	t.Parallel()
	eachLossyMaster(t, func(t *testing.T, r *lossyRoute, cfg config.Config) {
		hold := fixture.Take(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
		time.Sleep(9 * time.Second)
		require.Zero(t, r.spares.Load())
		r.dead.Store(allDials)
		r.relay.Cut()
		time.Sleep(13 * time.Second)
		r.dead.Store(0)
		time.Sleep(20 * time.Second)
		fixture.Release(t, hold)
	})
}

func TestSpareDial_ServesTheWaitersConnection(t *testing.T) {
	t.Parallel()
	eachLossyMaster(t, func(t *testing.T, r *lossyRoute, cfg config.Config) {
		fixture.NoFallbackPoll(&cfg)
		lock := rlock.New(fixture.Client(t, cfg, nil), fixture.LockName)
		hold := fixture.Take(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
		_, err := lock.TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		time.Sleep(time.Second)
		r.dead.Store(1)
		waiter := fixture.Start(t, lock)
		time.Sleep(1500 * time.Millisecond)
		fixture.Release(t, hold)
		fixture.Release(t, waiter.Succeeds())
		require.EqualValues(t, 1, r.spares.Load())
		require.Less(t, waiter.Took, 1510*time.Millisecond, "a message has woken the waiter")
	})
}

func TestSpareDial_IsNotForACustomDialer(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		r := newLossyRoute(t, redistest.Start(t))
		r.dead.Store(allDials)
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return r.dial(ctx) }
		require.Error(t, fixture.OpenRefused(t, config.Config{Servers: config.Single(r.address), Dialer: dial}))
		require.Less(t, r.dead.Load(), int32(allDials))
		require.Zero(t, r.spares.Load())
	})
}

func TestSpareDial_IsNotForReplicasOrSentinels(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 2)
		r := newLossyRoute(t, w.next)
		c := w.open(func(c *config.Config) {
			c.NATMapper = strings.NewReplacer(w.next.Addr(), r.address).Replace
		})
		r.dead.Store(allDials)
		r.relay.Cut()
		w.next.Kill(t)
		sentinel := newLossyRoute(t, w.next)
		sentinel.dead.Store(allDials)
		w.open(func(c *config.Config) { c.Servers = config.Sentinel("locks", w.urls[0], w.urls[1], sentinel.address) })
		sentinel.spares.Store(0) // Open may use spares
		fixture.Release(t, fixture.Take(t, rlock.New(c, fixture.LockName)))
		time.Sleep(30 * time.Second)
		for name, route := range map[string]*lossyRoute{"replica": r, "sentinel": sentinel} {
			require.Less(t, route.dead.Load(), int32(allDials), name)
			require.Zero(t, route.spares.Load(), name)
		}
	})
}
