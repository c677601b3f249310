package failover_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// followerLag is how late a follower acknowledges. A grant that takes less time has not waited.
const followerLag = 40 * time.Millisecond

// gossiping is a cluster in memory, in which the test decides what CLUSTER NODES says about the
// only replica of Fixture.Server, the lock's master.
type gossiping struct {
	*fixture.Fixture
	cluster     *redistest.Cluster
	masterID    string
	replicaLine atomic.Pointer[string]
	scans       atomic.Int32 // counts the queries of CLUSTER NODES at all nodes
}

// newGossiping returns a cluster without a client, and the replica that the cluster knows.
func newGossiping(t *testing.T) (*gossiping, *redistest.Server) {
	t.Helper()
	cluster := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays())
	master := cluster.MasterOf(t, fixture.LockName)
	g := &gossiping{Fixture: &fixture.Fixture{T: t, Server: master.Server}, cluster: cluster}
	for line := range strings.Lines(master.Do(t, "CLUSTER", "NODES").Text()) {
		if strings.Contains(line, "myself") {
			g.masterID = strings.Fields(line)[0]
		}
	}
	replica := g.startFollower(followerLag)
	g.announce(replica, "slave")
	for _, n := range cluster.Nodes() {
		masters := n.Do(t, "CLUSTER", "NODES").Text()
		n.Relay().OnRequest(func(cmd []string) redistest.Action {
			if !redistest.Sends("CLUSTER", "NODES")(cmd) {
				return redistest.Pass()
			}
			g.scans.Add(1)
			return redistest.AnswerText(masters + *g.replicaLine.Load())
		})
	}
	return g, replica
}

func (g *gossiping) open() {
	g.Client = fixture.Client(g, config.Config{Servers: g.cluster.Servers()}, nil)
}

func (g *gossiping) announce(replica *redistest.Server, flags string) {
	g.replicaLine.Store(new(fmt.Sprintf("%040d %s@1 %s %s 0 0 1 connected\n", 99, replica.Addr(), flags, g.masterID)))
}

// startFollower starts a server at a new address, and returns when the master lists that server.
func (g *gossiping) startFollower(lag time.Duration) *redistest.Server {
	follower := redistest.Start(g)
	follower.DelayAcks(lag)
	follow(g.T, follower, g.Server)
	time.Sleep(100 * time.Millisecond)
	return follower
}

// lose ends the replica, and returns just after a scan, when the fast scans of that loss are over.
func (g *gossiping) lose(replica *redistest.Server) {
	g.Helper()
	replica.Kill(g)
	g.announce(replica, "slave,fail")
	g.timeGrant()
	time.Sleep(30 * time.Second)
	before := g.scans.Load()
	g.Until(func() bool { return g.scans.Load() > before }, "a scan")
	time.Sleep(100 * time.Millisecond)
}

func (g *gossiping) timeGrant() time.Duration {
	g.Helper()
	began := time.Now()
	hold := g.Take(g.Lock())
	elapsed := time.Since(began)
	g.Release(hold)
	return elapsed
}

// A pod comes back with another address. A grant that skips WAIT is lost in the next failover.
func TestNewAddress_OnlyReplicaIsAwaitedBeforeAScanShowsIt(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		g, replica := newGossiping(t)
		g.open()
		g.timeGrant()
		for restart := range 3 {
			g.lose(replica)
			require.Less(t, g.timeGrant(), followerLag, "without a replica")
			replica = g.startFollower(followerLag)
			for range 5 {
				require.GreaterOrEqual(t, g.timeGrant(), followerLag, "restart %d", restart)
			}
			g.announce(replica, "slave")
			time.Sleep(2 * config.DefaultClusterScanInterval)
			require.GreaterOrEqual(t, g.timeGrant(), followerLag, "after the scan")
		}
	})
}

func TestNewAddress_NewClientAwaitsAReplicaThatItsFirstScanHasMissed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		g, replica := newGossiping(t)
		replica.Kill(t)
		g.announce(replica, "slave,fail")
		g.open()
		g.startFollower(followerLag)
		g.Server.ResetStats(t)
		g.Take(g.Lock())
		require.Positive(t, g.Server.CommandStats(t)["wait"])
	})
}

// Until the next scan, a backup looks like the replica at a new address.
func TestNewAddress_SilentBackupDelaysFewGrantsAndCausesNoScan(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		g, replica := newGossiping(t)
		g.open()
		g.timeGrant()
		g.lose(replica)
		g.startFollower(time.Hour)
		require.Less(t, g.timeGrant(), 150*time.Millisecond)
		require.Less(t, g.timeGrant(), followerLag, "the backup has just been late")
		time.Sleep(2 * time.Second)
		before := g.scans.Load() // the grants' polls of the voters are over
		time.Sleep(2 * time.Second)
		require.Equal(t, before, g.scans.Load())

		time.Sleep(config.DefaultClusterScanInterval)
		g.Server.ResetStats(t)
		for range 10 {
			g.timeGrant()
			time.Sleep(time.Second)
		}
		require.Zero(t, g.Server.CommandStats(t)["wait"])
	})
}
