package promotion_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

const permitsChannel = "redisson_sc:{" + fixture.LockName + "}"

// deployment is a cluster or servers with Sentinel, and two clients.
type deployment struct {
	*fixture.Fixture
	redistest.FailoverServers
	cluster *redistest.Cluster // nil with Sentinel
	seen    fixture.Events     // of the first client
}

func newDeployment(t *testing.T, servers redistest.FailoverServers, changes ...func(*config.Config)) *deployment {
	t.Helper()
	d := &deployment{Fixture: &fixture.Fixture{T: t}, FailoverServers: servers, seen: make(fixture.Events, 100_000)}
	d.cluster, _ = servers.(*redistest.Cluster)
	cfg := config.Config{Servers: servers.Servers()}
	d.Client, d.Other = fixture.Client(t, cfg, changes, redlatch.WithObserver(d.seen)), fixture.Client(t, cfg, changes)
	return d
}

// newCluster is a cluster without replicas.
func newCluster(t *testing.T, change func(*config.Config)) *deployment {
	t.Helper()
	return newDeployment(t, redistest.StartCluster(t, redistest.WithReplicas(0)), change)
}

// eachFailing runs a test on each topology that replaces a dead master by itself.
func eachFailing(t *testing.T, test func(d *deployment), change func(*config.Config)) {
	t.Helper()
	t.Run("Cluster", func(t *testing.T) {
		t.Parallel()
		test(newDeployment(t, redistest.StartCluster(t), awaitsReplicas, change))
	})
	t.Run("Sentinel", func(t *testing.T) {
		t.Parallel()
		test(newDeployment(t, redistest.StartSentinel(t, redistest.WithReplicas(1)), awaitsReplicas, change))
	})
}

func awaitsReplicas(c *config.Config) { c.SlavesSyncTimeout = fixture.Patience }

func (d *deployment) master() *redistest.Node { return d.MasterOf(d, fixture.LockName) }

// elsewhere returns a master that does not have the lock.
func (d *deployment) elsewhere() *redistest.Node {
	masters := d.cluster.Masters(d)
	if masters[0] == d.master() {
		return masters[1]
	}
	return masters[0]
}

func (d *deployment) awaitListener(on *redistest.Node, channel string) {
	d.Helper()
	d.Until(func() bool { return on.Listeners(d, channel) > 0 }, "the subscription of a waiter")
}

func (d *deployment) requireNoLocks() {
	d.Helper()
	for _, n := range d.cluster.Masters(d) {
		require.Empty(d, fixture.Locks(n.Do(d, "KEYS", "*").Texts()))
	}
}

// renewedOften waits for renewals that were sent from now on.
func (d *deployment) renewedOften() {
	d.Helper()
	for len(d.seen) > 0 {
		<-d.seen
	}
	for range 3 {
		d.seen.Await(d, redlatch.EventRenewed)
	}
}

// An acknowledged lock survives the death of its master, its waiter listens at the new one, and
// gets it by the release.
func TestLockSurvivesItsMaster(t *testing.T) {
	t.Parallel()
	eachFailing(t, func(d *deployment) {
		hold := d.Take(d.Lock())
		waiter := d.Start(d.OtherLock())
		dead := d.master()
		d.awaitListener(dead, fixture.LockChannel)
		dead.Kill(d)
		newMaster := d.AwaitNewMaster(d, dead)
		d.awaitListener(newMaster, fixture.LockChannel)
		d.seen.Await(d, redlatch.EventLayoutChanged)
		require.NoError(d, hold.Err())
		d.Release(hold)
		d.Release(waiter.Succeeds())
		fixture.AwaitNothingLeft(d, newMaster.Server)
	}, fixture.NoFallbackPoll)
}

func TestPermitSurvivesItsMaster(t *testing.T) {
	t.Parallel()
	eachFailing(t, func(d *deployment) {
		own, other := semaphore.NewExpirable(d.Client, fixture.LockName), semaphore.NewExpirable(d.Other, fixture.LockName)
		_, err := own.TrySetPermits(d.Context(), 1)
		require.NoError(d, err)
		hold := d.Take(own)
		waiter, dead := d.Start(other), d.master()
		d.awaitListener(dead, permitsChannel)
		dead.Kill(d)
		newMaster := d.AwaitNewMaster(d, dead)
		d.awaitListener(newMaster, permitsChannel)
		d.seen.Await(d, redlatch.EventRenewed)
		waiter.Waits()
		d.Release(hold)
		d.Release(waiter.Succeeds())
		require.Equal(d, "1", newMaster.Do(d, "GET", fixture.LockName).Text())
	}, fixture.NoFallbackPoll)
}

// A release while there is no master waits for the new one, no longer, and frees the lock there.
func TestReleaseDuringAFailoverFreesTheLock(t *testing.T) {
	t.Parallel()
	eachFailing(t, func(d *deployment) {
		hold := d.Take(d.Lock())
		dead := d.master()
		dead.Kill(d)
		release := d.StartUnlock(hold)
		newMaster := d.AwaitNewMaster(d, dead)
		if err := release.Ends(); err != nil { // the failover took longer than Unlock waits
			require.ErrorIs(d, err, redlatch.ErrUnavailable)
		}
		fixture.AwaitNothingLeft(d, newMaster.Server)
	}, func(c *config.Config) { c.RetryDelay = config.Delay{Min: time.Hour, Max: time.Hour} })
}

// The slot of a held and awaited lock moves. It stays held and renewed, and its release wakes the
// waiter, who has no other way to find out before the TTL.
func TestWaiterIsWokenByTheReleaseAfterTheSlotHasMoved(t *testing.T) {
	t.Parallel()
	d := newCluster(t, fixture.NoFallbackPoll)
	hold := d.Take(d.Lock())
	waiter := d.Start(d.OtherLock())
	d.awaitListener(d.master(), fixture.LockChannel)
	d.cluster.MoveSlot(t, d.cluster.Slot(fixture.LockName), d.elsewhere())
	d.awaitListener(d.master(), fixture.LockChannel)
	d.Release(hold)
	d.Release(waiter.Succeeds())
	d.requireNoLocks()
}

// While a slot moves some of its keys are here and some are there. What is held is renewed all the
// time, wherever it is.
func TestHoldsAreRenewedWhileTheirSlotMoves(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t, fixture.Watchdog(fixture.ShortWatchdog()))
		const one, two = "{order:1001}:1", "{order:1001}:2"
		first := d.Take(rlock.New(d.Client, one))
		second := d.Take(rlock.New(d.Client, two))
		slot, to := d.cluster.Slot(one), d.elsewhere()
		d.cluster.BeginMove(t, slot, to)
		d.renewedOften()
		d.cluster.MoveKeys(t, slot, to, one)
		d.renewedOften()
		d.cluster.MoveKeys(t, slot, to)
		d.renewedOften()
		d.cluster.EndMove(t, slot, to)
		d.renewedOften()
		d.Release(first, second)
		d.requireNoLocks()
	})
}
