package failover_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// afterFailover runs test when the client's master has just died. The first replica is promoted,
// and is the fixture's server. No other replica follows it yet.
func afterFailover(t *testing.T, replicas int, test func(*fixture.Fixture, *fixture.LogBuffer, *redistest.Replicated)) {
	t.Helper()
	behindOneAddress(t, allModes, replicas, func(f *fronted) {
		logs := &fixture.LogBuffer{}
		f.open(logs.Option())
		lockFor(f.Fixture, 10*time.Second)
		f.Server.Kill(f)
		f.promote(0)
		test(f.Fixture, logs, f.servers)
	})
	virtually(t, "Sentinel", func(t *testing.T) {
		w, logs := newWatched(t, replicas), &fixture.LogBuffer{}
		w.Client = fixture.Client(t, config.Config{Servers: config.Sentinel("locks", w.urls...)}, nil, logs.Option())
		lockFor(w.Fixture, 10*time.Second)
		w.old.Kill(t)
		w.change(func() { w.down[w.old] = true })
		w.promote()
		w.nameAfter(0)
		test(w.Fixture, logs, w.servers)
	})
}

func TestPromotedMasterWithoutReplicaIsReportedOnce(t *testing.T) {
	t.Parallel()
	afterFailover(t, 1, func(f *fixture.Fixture, logs *fixture.LogBuffer, _ *redistest.Replicated) {
		lockFor(f, 25*time.Second)
		fixture.IsFree(f, f.Lock())
		require.Zero(f, logs.Count(withoutReplica), "a replica may still follow")
		require.Empty(f, f.Client.Unprotected())

		lockFor(f, 20*time.Second)
		require.Equal(f, 1, logs.Count(withoutReplica))
		require.Len(f, f.Client.Unprotected(), 1)

		follow(f.T, redistest.Start(f), f.Server)
		lockFor(f, 10*time.Second)
		require.Equal(f, 1, logs.Count(withReplicaAgain))
		require.Empty(f, f.Client.Unprotected())
	})
}

func TestFailoverWhoseOtherReplicaFollowsIsNotReported(t *testing.T) {
	t.Parallel()
	afterFailover(t, 2, func(f *fixture.Fixture, logs *fixture.LogBuffer, servers *redistest.Replicated) {
		lockFor(f, 20*time.Second)
		fixture.IsFree(f, f.Lock())
		follow(f.T, servers.Replicas()[1].Server, f.Server)
		lockFor(f, time.Minute)
		fixture.IsFree(f, f.Lock())
		require.Zero(f, logs.Count(withoutReplica))
		require.Empty(f, f.Client.Unprotected())
	})
}

// The client has taken no lock at the old master, so only the cluster's view shows its replica.
func TestPromotedClusterMasterWithoutReplicaIsReported(t *testing.T) {
	t.Parallel()
	cluster, logs := redistest.StartCluster(t), &fixture.LogBuffer{}
	f := &fixture.Fixture{T: t, Client: fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil, logs.Option())}
	old := cluster.MasterOf(t, fixture.LockName)
	old.Kill(t)
	next := cluster.AwaitNewMaster(t, old)
	for end := time.Now().Add(90 * time.Second); logs.Count(withoutReplica) == 0 && time.Now().Before(end); {
		lockFor(f, time.Second)
	}
	require.Equal(t, 1, logs.Count(withoutReplica), logs)
	require.Equal(t, []string{next.Addr()}, f.Client.Unprotected())
}

// After a backup, a restarted server has the replication ids of a promoted replica.
func TestRestartedServerThatNeverHadReplicasIsNotReported(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, "Single Primary", 1, func(f *fronted) {
		f.servers.Replicas()[0].Kill(f) // the backup is over
		time.Sleep(2 * time.Minute)
		logs := &fixture.LogBuffer{}
		f.open(logs.Option())
		lockFor(f.Fixture, 10*time.Second)
		f.servers.Master().RestartAsMaster(f)
		lockFor(f.Fixture, 90*time.Second)
		fixture.IsFree(f, f.Lock())
		require.Zero(f, logs.Count(withoutReplica))
	})
}

func TestReshardOfAClusterWithoutReplicasIsNotReported(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster, logs := redistest.StartCluster(t, redistest.WithReplicas(0)), &fixture.LogBuffer{}
		f := &fixture.Fixture{T: t, Client: fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil, logs.Option())}
		lockFor(f, 5*time.Second)
		target := cluster.MasterOf(t, "{a}")
		if target == cluster.MasterOf(t, fixture.LockName) {
			target = cluster.MasterOf(t, "{b}")
		}
		cluster.MoveSlot(t, cluster.Slot(fixture.LockName), target)
		lockFor(f, time.Minute)
		fixture.IsFree(t, f.Lock())
		require.Zero(t, logs.Count(withoutReplica))
	})
}
