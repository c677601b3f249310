package sim_test

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// guest describes one client of a cluster, and the trouble that it meets.
type guest struct {
	masters   int
	allSeeds  bool
	lockEvery time.Duration // 0: the client only holds a lock on each master
	fault     func(s *site)
	settle    time.Duration // from the fault until the counting begins
}

// queryRates has the CLUSTER NODES a second at all nodes and at the busiest node, and the INFO a
// second at all nodes. It also has the calls that ended meanwhile.
type queryRates struct {
	all, busiest, info float64
	locks, failures    int
}

func (g guest) measure(t *testing.T) (r queryRates) {
	t.Helper()
	const counted = 12 * time.Second
	sh := shape{mode: config.ModeCluster, voters: g.masters, replicas: 1, oneSeed: !g.allSeeds, downAfter: time.Minute, dropAfter: time.Minute}
	queries := make(map[*node]int)
	runSeed(t, 1, func(seed uint64) outcome {
		return partition(seed, func(*world) shape { return sh }, func(s *site) time.Duration {
			g.start(t, s)
			s.later(2*time.Second, func() { g.fault(s) })
			s.later(2*time.Second+g.settle, func() {
				s.locked(func() { clear(s.counts) })
				s.onCommand = func(n *node, command string) {
					switch command {
					case "CLUSTER":
						queries[n]++
						r.all += 1 / counted.Seconds()
					case "INFO":
						r.info += 1 / counted.Seconds()
					}
				}
			})
			s.later(2*time.Second+g.settle+counted, func() {
				s.onCommand = nil
				s.locked(func() { r.locks, r.failures = s.counts["locks on other shards"], s.counts["failures on other shards"] })
			})
			return 3*time.Second + g.settle + counted
		})
	})
	require.NotEmpty(t, queries)
	r.busiest = float64(slices.Max(slices.Collect(maps.Values(queries)))) / counted.Seconds()
	t.Logf("%d masters, a lock every %v: %+v", g.masters, g.lockEvery, r)
	return r
}

// start runs the client as a service whose holds the judge does not see.
func (g guest) start(t *testing.T, s *site) {
	t.Helper()
	v := &service{s: s, sight: newSight(), machine: &machine{name: "guest", hosts: s.routes}, running: true, unjudged: true}
	v.life, v.end = context.WithCancel(context.Background())
	s.services = append(s.services, v)
	cfg := config.Config{Servers: s.serversFor(v), Dialer: func(ctx context.Context, _, address string) (net.Conn, error) {
		return s.dial(ctx, v.machine, address)
	}}
	go func() {
		defer s.locked(func() { v.running = false })
		client, err := redlatch.Open(v.life, cfg, redlatch.WithLogger(slog.New(slog.DiscardHandler)))
		if !assert.NoError(t, err) {
			return
		}
		defer client.Close()
		if g.lockEvery > 0 {
			s.lockOnOtherShards(v.life, client, g.lockEvery)
			return
		}
		var holds []*redlatch.Hold
		for shard := range s.voters {
			if hold, err := rlock.New(client, s.tagOf(shard)).Lock(context.Background()); assert.NoError(t, err) {
				holds = append(holds, hold)
			}
		}
		<-v.life.Done()
		for _, hold := range holds {
			assert.NoError(t, hold.Err())
		}
	}()
}

// replicasDie stops the replicas of n shards.
func replicasDie(n int) func(*site) {
	return func(s *site) {
		for shard := range n {
			s.restart(s.replicaOf(1+shard), comeback{after: forGood})
		}
	}
}

func TestQueriesAtOneNodeGrowWithNeitherMastersNorMissingReplicasNorCalls(t *testing.T) {
	small := guest{masters: 3, lockEvery: tick, fault: replicasDie(1), settle: 6 * time.Second}.measure(t)
	require.LessOrEqual(t, small.busiest, 2.5)
	for _, g := range []guest{
		{masters: 3, lockEvery: tick / 5, fault: replicasDie(2)},
		{masters: 30, lockEvery: tick, fault: replicasDie(1)},
		{masters: 30, lockEvery: tick, fault: replicasDie(20)},
		{masters: 30, lockEvery: tick / 5, fault: replicasDie(20), allSeeds: true},
	} {
		g.settle = 6 * time.Second
		r := g.measure(t)
		require.Positive(t, r.locks)
		require.Zero(t, r.failures)
		require.LessOrEqual(t, r.all, 12.0)
		require.LessOrEqual(t, r.busiest, map[int]float64{3: 2.5, 30: small.busiest / 2}[g.masters])
	}
}

// On the side of a minority, further queries can't help.
func TestMastersThatLackVotesDoNotMultiplyQueries(t *testing.T) {
	r := guest{masters: 30, lockEvery: tick, settle: 8 * time.Second, fault: func(s *site) {
		s.cutOff(silently, forGood, append(s.largestMinority()[:12], s.services[0])...)
	}}.measure(t)
	require.Zero(t, r.locks)
	require.Positive(t, r.failures)
	require.LessOrEqual(t, r.busiest, 3.0)
}

// One INFO follows each grant. Another one each second belongs to the check of the releases.
func TestMasterWithoutItsReplicaGetsNoSeparateInfo(t *testing.T) {
	r := guest{masters: 3, lockEvery: 2 * time.Second, fault: replicasDie(2), settle: 6 * time.Second}.measure(t)
	require.LessOrEqual(t, r.info, 3.0)
}

func TestRenewalsWithSlowReplicasAndManySeedsCostOnlyTheScans(t *testing.T) {
	r := guest{masters: 12, allSeeds: true, settle: 4 * time.Second, fault: func(s *site) {
		for shard := range s.voters {
			s.replicaOf(shard).detour = 150 * time.Millisecond
		}
	}}.measure(t)
	require.LessOrEqual(t, r.all, 1.3, "five nodes in each of three scans")
}
