package failover_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/memredis"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const toolAddress = "127.0.0.9:0"

// attachTool lets a tool copy the master. The tool announces no port, and acknowledges on a timer.
func attachTool(t *testing.T, master *redistest.Server, every time.Duration) (detach func()) {
	t.Helper()
	server, stop := master.InMemory(), make(chan struct{})
	tool := server.Attach(memredis.Link{
		Address: toolAddress, Send: func(memredis.Change) {}, Silence: func() time.Duration { return 0 },
	})
	tool.Acknowledge(server.Offset())
	var acking sync.WaitGroup
	acking.Go(func() {
		defer tool.Detach()
		for {
			select {
			case <-stop:
				return
			case <-time.After(every):
				tool.Acknowledge(server.Offset())
			}
		}
	})
	detach = sync.OnceFunc(func() { close(stop); acking.Wait() })
	t.Cleanup(detach)
	return detach
}

// The replica needs 20 ms, so the slow tool too is now and then the first to acknowledge.
func TestTool_BesideAReplicaDelaysNoLock(t *testing.T) {
	t.Parallel()
	for _, timers := range [][]time.Duration{{400 * time.Millisecond}, {3 * time.Millisecond}, {3 * time.Millisecond, 7 * time.Millisecond, time.Second}} {
		behindOneAddress(t, allModes, 1, func(f *fronted) {
			f.servers.Replicas()[0].DelayAcks(20 * time.Millisecond)
			for _, every := range timers {
				attachTool(f.T, f.Server, every)
			}
			f.open()
			for range 50 {
				f.locksWithin(50 * time.Millisecond)
			}
		})
	}
}

func TestTool_ThatLeavesBeginsNoPause(t *testing.T) {
	t.Parallel()
	for replicas := range 2 {
		behindOneAddress(t, allModes, replicas, func(f *fronted) {
			detach := attachTool(f.T, f.Server, 400*time.Millisecond)
			f.open()
			f.locksWithin(50 * time.Millisecond)
			detach()
			for range 20 {
				f.locksWithin(50 * time.Millisecond)
				time.Sleep(500 * time.Millisecond)
			}
		})
	}
}

func TestTool_ConfirmsNoLockInPlaceOfTheReplica(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		attachTool(f.T, f.Server, 3*time.Millisecond)
		f.open()
		f.locksWithin(50 * time.Millisecond)
		f.requireWaitsFor(f.servers.Replicas()[0].Server)
	})
}

func TestTool_FillsUpNoDemandedNumber(t *testing.T) {
	t.Parallel()
	for replicas := range 2 {
		behindOneAddress(t, "Primary", replicas, func(f *fronted) {
			attachTool(f.T, f.Server, 3*time.Millisecond)
			cfg := config.Config{Servers: f.describe(f.front.URL()), CheckLockSyncedSlaves: config.SyncedSlavesAtLeast(replicas + 1)}
			f.Client = fixture.Client(f, cfg, nil)
			_, err := f.Lock().TryLock(f.Context())
			require.ErrorIs(f, err, redlatch.ErrNotReplicated)
		})
	}
}

// The sentinels list a tool as a replica that is down. A missing replica would make locks depend
// on the sentinels.
func TestTool_ThatTheSentinelsListIsNoMissingReplica(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w := newWatched(t, 1)
		attachTool(t, w.Server, 400*time.Millisecond)
		w.change(func() {
			for i := range w.sentinels {
				w.sentinels[i].deleted = map[string][]any{"REPLICAS": {[]any{"ip", "127.0.0.9", "port", "0", "flags", "s_down,slave"}}}
			}
		})
		w.Client = w.open()
		w.change(func() {
			for i := range w.sentinels {
				w.sentinels[i].unreachable = true
			}
		})
		require.Less(t, took(func() { w.Release(w.Take(w.Lock())) }), 50*time.Millisecond)
	})
}
