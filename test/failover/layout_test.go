package failover_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// answersLate has a server's answers take longer than a client waits for the last ones.
func answersLate(r *redistest.Relay) {
	r.OnRequest(func([]string) redistest.Action {
		answer := make(chan struct{})
		time.AfterFunc(400*time.Millisecond, func() { close(answer) })
		return redistest.HoldReply(answer)
	})
}

// looks counts the questions for the layout that a server gets.
func looks(r *redistest.Relay, words ...string) *atomic.Int32 {
	count := new(atomic.Int32)
	r.OnRequest(func(cmd []string) redistest.Action {
		if redistest.Sends(words[0], words[1:]...)(cmd) {
			count.Add(1)
		}
		return redistest.Pass()
	})
	return count
}

// keepsItsMaster checks that the lock stays held while the client looks for the master again and
// again.
func keepsItsMaster(r *fixture.Fixture, looks *atomic.Int32, former *redistest.Server) {
	r.Helper()
	hold := r.Take(r.Lock())
	for due := looks.Load() + 5; looks.Load() < due; {
		_, err := r.Lock().TryLock(context.Background())
		require.ErrorIs(r, err, redlatch.ErrNotAcquired)
	}
	require.NoError(r, hold.Err())
	r.Release(hold)
	require.Zero(r, former.CommandStats(r)["evalsha"])
}

// Two of three sentinels name the master, and answer late. The third one names another server.
func TestOneQuickSentinelChangesNothing(t *testing.T) {
	t.Parallel()
	s, former := redistest.StartSentinel(t, redistest.WithReplicas(0)), redistest.Start(t)
	host, port, err := net.SplitHostPort(former.Addr())
	require.NoError(t, err)
	cutOff := s.Sentinels()[2]
	cutOff.Do(t, "SENTINEL", "REMOVE", s.MasterName())
	cutOff.Do(t, "SENTINEL", "MONITOR", s.MasterName(), host, port, "1")
	quick := redistest.NewRelay(t, cutOff)
	one, two := redistest.NewRelay(t, s.Sentinels()[0]), redistest.NewRelay(t, s.Sentinels()[1])
	r := &fixture.Fixture{T: t}
	r.Client = fixture.Client(t, config.Config{Servers: config.Sentinel(s.MasterName(), one.URL(), two.URL(), quick.URL()), ScanInterval: 100 * time.Millisecond}, nil)
	answersLate(one)
	answersLate(two)
	keepsItsMaster(r, looks(quick, "SENTINEL", "MYID"), former)
}

// An operator replaces the master by hand, and has the sentinels forget all they knew: their epochs
// begin anew. The old master is a replica, so nobody has to wait until its leases have ended.
func TestMasterThatIsReplacedByHandIsFollowed(t *testing.T) {
	t.Parallel()
	s := redistest.StartSentinel(t, redistest.WithReplicas(1))
	r := &fixture.Fixture{T: t, Client: fixture.Client(t, config.Config{Servers: s.Servers(), SlavesSyncTimeout: fixture.Patience}, nil)}
	first := s.Master(t)
	r.Until(func() bool { // after a stall, the sentinel has no replica that it has heard lately
		_, err := s.Sentinels()[0].TryDo("SENTINEL", "FAILOVER", s.MasterName())
		return err == nil
	}, "the sentinel begins no failover")
	old := s.AwaitNewMaster(t, first)
	s.WaitOK(t)
	hold := r.Take(r.Lock()) // so the client knows the new epoch

	host, port, err := net.SplitHostPort(first.Addr())
	require.NoError(t, err)
	for _, sentinel := range s.Sentinels() {
		sentinel.Do(t, "SENTINEL", "REMOVE", s.MasterName())
	}
	first.Do(t, "REPLICAOF", "NO", "ONE")
	old.Do(t, "REPLICAOF", host, port)
	for _, sentinel := range s.Sentinels() {
		sentinel.Do(t, "SENTINEL", "MONITOR", s.MasterName(), host, port, "2")
	}
	r.Until(func() bool { return hold.Extend(t.Context(), time.Minute) == nil }, "the new master is not used")
	r.Release(hold)
}

// The master and its replica are two of three servers, and the master answers late. The third one
// was a master once, and says so again since it restarted.
func TestFormerMasterThatAnswersFirstIsNotFollowed(t *testing.T) {
	t.Parallel()
	servers, former := redistest.StartReplicated(t, 1), redistest.Start(t)
	master, quick := redistest.NewRelay(t, servers.Master()), redistest.NewRelay(t, former)
	r := &fixture.Fixture{T: t}
	r.Client = fixture.Client(t, config.Config{
		Servers:      config.Replicated(master.URL(), servers.Replicas()[0].URL(), quick.URL()),
		ScanInterval: 100 * time.Millisecond, SlavesSyncTimeout: fixture.Patience,
	}, nil)
	answersLate(master)
	keepsItsMaster(r, looks(quick, "INFO"), former)
}

// startForeign starts a cluster of one node, which has all slots in a high epoch.
func startForeign(t *testing.T) *redistest.Server {
	t.Helper()
	s, _ := startNode(t, redistest.WithConfig("cluster-announce-ip", "127.0.0.1"))
	s.Do(t, "CLUSTER", "SET-CONFIG-EPOCH", "100")
	return s
}

// reuse gives the address of a line to another server. It returns when the client knows that, as
// its logs say, and lets no script through before. It counts the questions that follow.
func reuse(t *testing.T, logs *fixture.LogBuffer, line *redistest.Relay, by *redistest.Server) (asked *atomic.Int32) {
	t.Helper()
	line.Down()
	asked = new(atomic.Int32)
	var known atomic.Bool
	redistest.NewRelayAt(t, line.Addr(), by).OnRequest(func(cmd []string) redistest.Action {
		if redistest.Sends("CLUSTER", "NODES")(cmd) {
			asked.Add(1)
		}
		if redistest.SendsScript()(cmd) && !known.Load() {
			return redistest.CutRequest()
		}
		return redistest.Pass()
	})
	fixture.Until(t, func() bool { return logs.Count("the masters have changed") > 0 }, "the client does not look who is there")
	known.Store(true)
	return asked
}

// A master dies, and its address is given to a node of another cluster. That one gets no lock:
// neither those of the dead master, which can't be had, nor those of the others.
func TestNodeOfAnotherClusterAtAReusedAddressGetsNoLock(t *testing.T) {
	t.Parallel()
	f := newDeployment(t, redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithConfig("cluster-require-full-coverage", "no")))
	relays, through := f.relays()
	dead, foreign := f.master(), startForeign(t)
	logs := &fixture.LogBuffer{}
	f.Client = fixture.Client(t, config.Config{Servers: f.cluster.Servers(), ScanInterval: 100 * time.Millisecond},
		[]func(*config.Config){through, fixture.Hasty, fixture.Patient}, logs.Option())
	healthy := rlock.New(f.Client, f.nameOn(f.elsewhere()))
	hold := f.Take(healthy)
	dead.Kill(t)
	asked := reuse(t, logs, relays[dead], foreign)
	for due := asked.Load() + 5; asked.Load() < due; {
		_, err := f.Lock().TryLock(t.Context())
		require.Error(t, err)
		require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
		_, err = healthy.TryLock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
	}
	require.NoError(t, hold.Err())
	f.Release(hold)
	require.Empty(t, foreign.Do(t, "KEYS", "*").Texts())
}

// A cluster is built anew at the same addresses. Its locks can be had, but not before those of the
// old one are lost.
func TestRebuiltClusterIsUsedWhenTheOldLeasesHaveEnded(t *testing.T) {
	t.Parallel()
	old, rebuilt := startForeign(t), startForeign(t)
	line := redistest.NewRelay(t, old)
	r, logs := &fixture.Fixture{T: t, Server: rebuilt}, &fixture.LogBuffer{}
	r.Client = fixture.Client(t, config.Config{Servers: config.Cluster(line.URL())}, []func(*config.Config){
		fixture.Hasty, fixture.Patient, fixture.Watchdog(fixture.PatientWatchdog / 2), // the test waits for its end
		func(c *config.Config) { c.NATMapper = func(string) string { return line.Addr() } },
	}, logs.Option())
	hold := r.Take(r.Lock())
	reuse(t, logs, line, rebuilt)
	var second *redlatch.Hold
	require.Eventually(t, func() (got bool) {
		var err error
		second, err = r.Lock().TryLock(t.Context())
		return err == nil
	}, 4*fixture.Patience, 10*time.Millisecond, "the new cluster is not used")
	require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
	r.RequireSoleHolder(second, 1)
	r.Release(second)
}

// One node of a cluster is older than the others, and knows no sharded messages. Its locks wake
// their waiters by plain ones, and those of the others by sharded ones. A node whose answer is late
// counts as old at first, so its waiter's subscription may have to change.
func TestMessagesTravelAsEachNodeOfAMixedClusterCan(t *testing.T) {
	t.Parallel()
	f := newCluster(t)
	relays, through := f.relays()
	older, newer := f.master(), f.elsewhere()
	relays[older].OnRequest(func(cmd []string) redistest.Action {
		if redistest.Sends("PUBSUB", "SHARDNUMSUB")(cmd) {
			return redistest.AnswerError("ERR Unknown PUBSUB subcommand or wrong number of arguments for 'SHARDNUMSUB'")
		}
		return redistest.Pass()
	})
	late := make(chan struct{})
	relays[newer].Next(redistest.Sends("PUBSUB", "SHARDNUMSUB"), redistest.HoldReply(late))
	fixture.After(t, 500*time.Millisecond, func() { close(late) })
	f.Client = f.open(nil, through, fixture.NoFallbackPoll, func(c *config.Config) {
		c.ScanInterval, c.SubscriptionLinger = time.Second, config.NoLinger
	})
	for node, sharded := range map[*redistest.Node]bool{older: false, newer: true} {
		name := f.nameOn(node)
		channel := "redisson_lock__channel:{" + name + "}"
		hold := f.Take(rlock.New(f.Client, name))
		waiter := f.Start(rlock.New(f.Client, name))
		count := map[bool]string{false: "NUMSUB", true: "SHARDNUMSUB"}[sharded]
		f.Until(func() bool {
			return node.Do(t, "PUBSUB", count, channel).List()[1].Int() == 1 && node.Listeners(t, channel) == 1
		}, "the waiter's only subscription, counted by "+count)
		f.Release(hold)
		f.Release(waiter.Succeeds())
	}
}

// A new master may not have the lock. Its holder is told as soon as the client knows that master,
// long before a renewal is due.
func TestHoldIsCheckedAtItsNewMaster(t *testing.T) {
	t.Parallel()
	d := newCluster(t, fixture.Watchdog(time.Hour))
	take := func(suffix string, lease ...redlatch.AcquireOption) *redlatch.Hold {
		return d.Take(rlock.New(d.Client, "{"+fixture.LockName+"}"+suffix), lease...)
	}
	fixed := redlatch.WithLease(2 * time.Hour)
	lost, lostFixed, kept, keptFixed := take(":1"), take(":2", fixed), take(":3"), take(":4", fixed)
	d.master().Do(t, "DEL", "{"+fixture.LockName+"}:1", "{"+fixture.LockName+"}:2")
	d.cluster.MoveSlot(t, d.cluster.Slot(fixture.LockName), d.elsewhere())
	d.RequireLost(lost, "the server has no such holder")
	d.RequireLost(lostFixed, "the server has no such holder")
	require.NoError(t, kept.Err())
	require.NoError(t, keptFixed.Err())
	require.Greater(t, time.Until(keptFixed.ValidUntil()), 90*time.Minute, "its lease stays")
	d.Release(kept)
	d.Release(keptFixed)
}
