package semaphore_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/locktest"
	"github.com/redlatch/redlatch/semaphore"
)

// Two clients with a name mapper, whose waiters depend on messages, use all three objects.
func TestEveryTopology(t *testing.T) {
	t.Parallel()
	for _, topology := range []locktest.Topology{
		locktest.RedisServer, locktest.ManagedReading, locktest.Cluster, locktest.Sentinel, locktest.MasterSlave, locktest.Replicated,
	} {
		t.Run(topology.Name, func(t *testing.T) {
			t.Parallel()
			d := topology.Start(t)
			open := func() *redlatch.Client {
				cfg := config.Config{Servers: d.Servers[0], NameMapper: config.PrefixMapper("shop:")}
				return fixture.Client(t, cfg, []func(*config.Config){fixture.Patient, fixture.NoFallbackPoll})
			}
			clients := []*redlatch.Client{open(), open()}
			s := semaphore.NewExpirable(clients[0], name)
			require.True(t, must(s.TrySetPermits(t.Context(), 3))(t))
			for _, of := range sections {
				contend(t, clients, of)
				require.Equal(t, 3, must(s.AvailablePermits(t.Context()))(t))
			}
			ticket := must(fixture.Take(t, s.Permits(2)).Detach(t.Context(), time.Hour))(t)
			require.ElementsMatch(t, []string{"shop:exports", "{shop:exports}:timeout"}, fixture.Locks(d.Keys(t)))
			fixture.Release(t, must(semaphore.NewExpirable(clients[1], name).Resume(t.Context(), ticket))(t))
			require.True(t, must(s.Delete(t.Context()))(t))
			require.Empty(t, fixture.Locks(d.Keys(t)))
		})
	}
}

// contend lets callers take 1 or 2 of 3 permits, and waits for them with a latch.
func contend(t *testing.T, clients []*redlatch.Client, of func(*redlatch.Client) section) {
	const callers = 8
	finished := countdown.New(clients[0], "finished")
	require.True(t, must(finished.TrySetCount(t.Context(), callers))(t))
	var inside, done atomic.Int32
	var all sync.WaitGroup
	for i := range int32(callers) {
		all.Go(func() {
			permits, client := 1+i/6, clients[i%2]
			for range 5 {
				err := of(client)(t.Context(), int(permits), func() {
					assert.LessOrEqual(t, inside.Add(permits), int32(3))
					time.Sleep(ms)
					inside.Add(-permits)
				})
				assert.NoError(t, err) //nolint:testifylint // it is not the test's goroutine
			}
			done.Add(1)
			assert.NoError(t, countdown.New(client, "finished").CountDown(t.Context()))
		})
	}
	defer all.Wait()
	require.NoError(t, finished.Wait(t.Context()))
	require.EqualValues(t, callers, done.Load())
}
