package overload_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// shortLease is renewed after a second, with a timeout of half a second.
var shortLease = config.Config{LockWatchdogTimeout: 3 * sec}

// openWith adds a client with further settings.
func (s *site) openWith(cfg config.Config) *redlatch.Client {
	cfg.Servers = s.servers
	c := fixture.Client(s.t, cfg, nil, s.log.Option())
	s.clients = append(s.clients, c)
	return c
}

func lost(holds []*redlatch.Hold) (count int) {
	for _, hold := range holds {
		if hold.Err() != nil {
			count++
		}
	}
	return count
}

// keepAsking sends a query every 50 ms until the test ends, so that replies keep arriving.
func keepAsking(t *testing.T, c *redlatch.Client) {
	var asking sync.WaitGroup
	t.Cleanup(asking.Wait)
	asking.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(50 * ms) {
			asking.Go(func() { _, _ = rlock.New(c, "asked").IsLocked(t.Context()) })
		}
	})
}

// queueUp fills the client's shared connection with queries, which the server answers one by one
// for the given time. Other connections stay quick.
func (s *site) queueUp(c *redlatch.Client, length time.Duration) {
	const pace = 50 * ms
	var asking sync.WaitGroup
	s.t.Cleanup(asking.Wait)
	for at := pace; at <= length; at += pace {
		answered := make(chan struct{})
		time.AfterFunc(at, func() { close(answered) })
		s.relay.Next(redistest.SendsScript("asked"), redistest.HoldReply(answered))
		asking.Go(func() { _, _ = rlock.New(c, "asked").Inspect(context.Background()) })
	}
}

func TestRenewalWaitsWhileItsConnectionDeliversReplies(t *testing.T) {
	t.Parallel()
	for name, kind := range kinds() {
		virtual(t, name, func(t *testing.T) {
			s := single(t)
			client := s.openWith(shortLease)
			hold := fixture.Take(t, kind(client, "long"))
			keepAsking(t, client)
			for trip := 100 * ms; trip <= sec; trip += 100 * ms { // one step would be a silence
				s.relay.RoundTrip(trip)
				time.Sleep(200 * ms)
			}
			for range 100 {
				time.Sleep(100 * ms)
				require.NoError(t, hold.Err())
				require.Less(t, time.Until(hold.ValidUntil()), 2*sec, "trust counts from before the request")
			}
			s.relay.RoundTrip(ms)
		})
	}
}

// awaitPing waits for the next PING on one connection.
func (s *site) awaitPing(on *redistest.Connection) {
	for pinged := false; !pinged; {
		pinged = s.relay.Next(redistest.Sends("PING"), redistest.Pass()).Connection(s.t) == on
	}
}

func TestWaitOfARenewalEndsWithItsHolds(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "permit"} {
		virtual(t, kind, func(t *testing.T) {
			s := single(t)
			client := s.openWith(shortLease)
			hold := fixture.Take(t, kinds()[kind](client, "long"))
			s.queueUp(client, 10*sec)
			end := hold.ValidUntil()
			shared := s.relay.Next(redistest.SendsScript("long"), redistest.Pass()).Connection(t)
			s.awaitPing(shared) // a busy connection is pinged only after a request has given up
			require.WithinDuration(t, end, time.Now(), 20*ms)
			time.Sleep(100 * ms)
			require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
			require.ErrorIs(t, hold.Err(), redlatch.ErrUnavailable)
			require.Equal(t, 1, s.log.Count("could not be renewed; retrying"))
		})
	}
}

func TestWaitingRenewalLeavesAConnectionThatFallsSilent(t *testing.T) {
	t.Parallel()
	for diesAt := 900 * ms; diesAt <= 1700*ms; diesAt += 100 * ms {
		virtual(t, diesAt.String(), func(t *testing.T) {
			s := single(t)
			client := s.openWith(shortLease)
			hold := fixture.Take(t, rlock.New(client, "long"))
			s.queueUp(client, 1800*ms)
			time.Sleep(ms)
			shared := s.relay.Next(redistest.SendsScript("asked"), redistest.Pass())
			fixture.Go(t, func() error { _, err := rlock.New(client, "asked").Inspect(t.Context()); return err })
			time.Sleep(diesAt)
			shared.Connection(t).Silence()
			time.Sleep(6 * sec)
			assert.NoError(t, hold.Err())
		})
	}
}

// clusterWithRelay returns a site whose relay is before the master of the queries, and another
// master. The site has one client.
func clusterWithRelay(t *testing.T, cfg config.Config) (s *site, cluster *redistest.Cluster, other *redistest.Node) {
	cluster = redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0))
	asked, other := cluster.MasterOf(t, "asked"), cluster.MasterOf(t, "other")
	require.NotEqual(t, asked.Addr(), other.Addr())
	s = newSite(t, asked.Server, redistest.NewRelay(t, asked), config.Cluster(other.URL()))
	cfg.NATMapper = strings.NewReplacer(asked.Addr(), s.relay.Addr()).Replace
	s.openWith(cfg)
	return s, cluster, other
}

func TestWaitingRenewalFollowsItsKeyToAnotherMaster(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s, cluster, other := clusterWithRelay(t, shortLease)
		hold := fixture.Take(t, rlock.New(s.clients[0], "{asked}long"))
		s.queueUp(s.clients[0], 10*sec)
		time.Sleep(1600 * ms)
		cluster.MoveSlot(t, cluster.Slot("asked"), other)
		time.Sleep(6 * sec)
		assert.NoError(t, hold.Err())
	})
}

func TestRedirectedRenewalCostsNoHoldAtAHealthyMaster(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s, cluster, other := clusterWithRelay(t, config.Config{LockWatchdogTimeout: 12 * sec, ScanInterval: time.Hour})
		moving := "moving"
		for cluster.MasterOf(t, moving) != other {
			moving += "x"
		}
		staying := fixture.Take(t, rlock.New(s.clients[0], "other"))
		fixture.Take(t, rlock.New(s.clients[0], moving))
		time.Sleep(3500 * ms)
		s.queueUp(s.clients[0], 15*sec)
		cluster.MoveSlot(t, cluster.Slot(moving), cluster.MasterOf(t, "asked"))
		time.Sleep(15 * sec)
		assert.NoError(t, staying.Err())
	})
}

// The connection stalls until it is replaced, and then delivers its backlog slowly.
func TestWaitingRenewalLeavesAReplacedConnection(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t)
		client := s.openWith(shortLease)
		hold := fixture.Take(t, rlock.New(client, "long"))
		time.Sleep(900 * ms)
		stall := make(chan struct{})
		for range 2 { // one query takes the synchronous connection
			s.relay.Next(redistest.SendsScript("asked"), redistest.HoldReply(stall))
		}
		s.queueUp(client, 10*sec)
		time.Sleep(450 * ms)
		fixture.IsFree(t, rlock.New(client, "reconnects"))
		close(stall)
		time.Sleep(10 * sec)
		assert.NoError(t, hold.Err())
	})
}

// Four pipelines renew the holds. The last one gets behind a queue that outlasts the lease.
func TestWaitingRenewalCostsNoHoldOfAnEarlierPipeline(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s, _ := withReplica(t)
		client := s.openWith(shortLease)
		s.relay.RoundTrip(0) // so that all holds are due together
		holds := make([]*redlatch.Hold, 2000)
		var taking sync.WaitGroup
		for i := range holds {
			taking.Go(func() { holds[i] = fixture.Take(t, rlock.New(client, fmt.Sprint("long:", i))) })
		}
		taking.Wait()
		s.relay.RoundTrip(ms)
		renewals, third := 0, make(chan struct{})
		s.relay.OnRequest(func(cmd []string) redistest.Action {
			if fixture.RunsScript("renew", "long:")(cmd) {
				renewals++
				if renewals == 15 {
					close(third)
				}
			}
			return redistest.Pass()
		})
		<-third
		s.queueUp(client, 2200*ms)
		time.Sleep(6 * sec)
		assert.Equal(t, 500, lost(holds))
	})
}

func TestHoldThatAwaitsAReplicaDoesNotBlameTheMaster(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "permit"} {
		virtual(t, kind, func(t *testing.T) {
			s, servers := withReplica(t)
			client := s.openWith(config.Config{LockWatchdogTimeout: sec, CheckLockSyncedSlaves: config.SyncedSlavesAtLeast(1)})
			hold := fixture.Take(t, kinds()[kind](client, "long"))
			servers.Replicas()[0].Stop(t)
			defer servers.Replicas()[0].Cont(t)
			<-hold.Lost()
			assert.NotErrorIs(t, hold.Err(), redlatch.ErrUnavailable)
		})
	}
}
