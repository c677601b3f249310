package failover_test

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// laggingReplica is a replica that becomes the new master without the last changes of the old one.
type laggingReplica struct {
	*replicated
	master, newMaster *redistest.Node
}

// replacesSoon is for a client whose master dies: it follows a replica when that one has been
// silent for Timeout, and a patient client has a longer one than a test waits.
func replacesSoon(c *config.Config) { c.Timeout = config.DefaultTimeout }

func newLaggingReplica(t *testing.T) *laggingReplica {
	t.Helper()
	p := newReplicated(t, 1, replacesSoon)
	p.Other = p.open(synced(config.SyncedSlavesOff), replacesSoon)
	return &laggingReplica{p, p.servers.Master(), p.servers.Replicas()[0]}
}

// stopCopying cuts the replica off from its master.
func (b *laggingReplica) stopCopying() {
	b.Helper()
	b.newMaster.Do(b, "REPLICAOF", "127.0.0.1", "1")
}

func (b *laggingReplica) takeOver() {
	b.Helper()
	b.master.Kill(b)
	b.newMaster.Do(b, "REPLICAOF", "NO", "ONE")
	b.Server = b.newMaster.Server
}

// A new master has no replicas for a moment. A client that has counted them then must not take it
// for one that nobody can replace, whether or not it knows the old master.
func TestReleaseIsRepeatedWhenNewMasterFailsToo(t *testing.T) {
	t.Parallel()
	for _, knowsOld := range []bool{true, false} {
		t.Run(fmt.Sprint("client knows the old master: ", knowsOld), func(t *testing.T) {
			t.Parallel()
			p := newReplicated(t, 2, replacesSoon)
			second, third := p.servers.Replicas()[0], p.servers.Replicas()[1]
			var hold *redlatch.Hold
			if knowsOld {
				hold = p.Take(p.Lock())
				p.Until(func() bool { return second.Do(t, "EXISTS", fixture.LockName).Int() == 1 }, "the lock at the second server")
			}
			p.Server.Kill(t)
			second.Do(t, "REPLICAOF", "NO", "ONE")
			p.Release(p.Take(rlock.New(p.Client, "order:1002"))) // it counts the replicas
			if !knowsOld {
				hold = p.Take(rlock.New(p.open(replacesSoon), fixture.LockName)) // so does this one
			}
			host, port, err := net.SplitHostPort(second.Announced())
			require.NoError(t, err)
			third.Do(t, "REPLICAOF", host, port)
			second.Do(t, "SET", "last", "", "PX", "60000")
			p.Until(func() bool { return third.Do(t, "EXISTS", "last").Int() == 1 }, "the third server follows the second one")
			third.Do(t, "REPLICAOF", "127.0.0.1", "1")
			p.Release(hold)
			held := func() bool { return third.Do(t, "EXISTS", fixture.LockName).Int() == 1 }
			require.True(t, held(), "the third server has got the release")
			second.Kill(t)
			third.Do(t, "REPLICAOF", "NO", "ONE")
			p.Until(func() bool { return !held() }, "the lock lasts")
		})
	}
}

// The client has heard from the old master only that nothing is left to release there. Its release
// did that, whose reply was lost.
func TestReleaseWhoseReplyWasLostIsRepeatedOnNewMaster(t *testing.T) {
	t.Parallel()
	for name, kind := range fixture.EveryKind() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newLaggingReplica(t)
			relay := redistest.NewRelay(t, b.master)
			cfg := config.Config{Servers: config.Replicated("redis://"+relay.Addr(), b.newMaster.URL())}
			lock := kind(fixture.Client(b, cfg, []func(*config.Config){fixture.Patient, replacesSoon}), fixture.LockName)
			b.Release(b.Take(lock)) // the server has the scripts now
			hold := b.Take(lock)
			b.stopCopying()
			relay.Next(redistest.SendsScript(fixture.LockName), redistest.LoseReply())
			b.Release(hold)
			b.takeOver()
			b.Until(func() bool {
				return b.newMaster.Do(t, "EXISTS", fixture.LockName, fixture.LockName+":2", config.Suffixed(fixture.LockName, "2")).Int() == 0
			}, "the lock lasts")
		})
	}
}

func TestLeavingAtTheWaitLimitIsRepeatedOnNewMaster(t *testing.T) {
	t.Parallel()
	p := newReplicated(t, 2, replacesSoon) // the second replica keeps the replies prompt
	b := &laggingReplica{p, p.servers.Master(), p.servers.Replicas()[0]}
	b.Take(fairlock.New(b.Other, fixture.LockName))
	waiter := b.Start(fairlock.New(b.Client, fixture.LockName), redlatch.WithWait(8*time.Second))
	queued := func() bool { return b.newMaster.Do(t, "LLEN", "redisson_lock_queue:{"+fixture.LockName+"}").Int() == 1 }
	b.Until(queued, "the waiter at the new master")
	b.stopCopying()
	require.Error(t, waiter.Ends())
	require.True(t, queued())
	b.takeOver()
	b.Until(func() bool { return !queued() }, "the leaving at the new master")
}

// The owner wants the lock again while the new master is not ready, and gives up before that was
// asked.
func TestLeavingAQueueIsRepeatedOnNewMasterThoughItsOwnerWaitsAgain(t *testing.T) {
	t.Parallel()
	b := newLaggingReplica(t)
	relay := redistest.NewRelay(t, b.newMaster)
	pause := config.Delay{Min: 5 * time.Second, Max: 5 * time.Second}
	cfg := config.Config{Servers: config.Replicated(b.master.URL(), relay.URL()), RetryDelay: pause}
	client := fixture.Client(b, cfg, []func(*config.Config){replacesSoon})
	lock, owner := fairlock.New(client, fixture.LockName), redlatch.WithThreadID(t.Context(), 7)
	b.Take(fairlock.New(b.Other, fixture.LockName))
	waiter := b.StartAs(owner, lock)
	queued := func() bool { return b.newMaster.Do(t, "LLEN", "redisson_lock_queue:{"+fixture.LockName+"}").Int() == 1 }
	b.Until(queued, "the waiter at the new master")
	b.stopCopying()
	waiter.GiveUp(context.Canceled)
	require.Error(t, waiter.Ends())
	b.Until(func() bool { return client.Stats().InDoubt == 0 }, "the leaving at the old master")
	var asked atomic.Bool
	relay.OnRequest(func(cmd []string) redistest.Action {
		if redistest.SendsScript(fixture.LockName)(cmd) {
			asked.Store(true)
			return redistest.AnswerError("LOADING Redis is loading the dataset in memory")
		}
		return redistest.Pass()
	})
	b.takeOver()
	b.Until(asked.Load, "the leaving is not repeated")
	b.Release(b.Take(rlock.New(client, "order:1002"))) // there is a connection that asks the replicas
	again := b.StartAs(owner, lock)
	b.Until(func() bool { return client.Stats().Waiters > 0 }, "the owner does not wait again")
	relay.OnRequest(nil)
	b.Until(func() bool { return client.Stats().InDoubt == 0 }, "it is not settled")
	again.GiveUp(context.Canceled)
	require.Error(t, again.Ends())
	b.Until(func() bool { return !queued() }, "the leaving at the new master")
}

// The same for an owner that has left the queue by getting the lock. One replica knows that, and
// the other one becomes the master.
func TestFairReleaseMissingOnNewMasterAlsoLeavesTheQueue(t *testing.T) {
	t.Parallel()
	p := newReplicated(t, 2, replacesSoon)
	newMaster, other := p.servers.Replicas()[0], p.servers.Replicas()[1]
	holder := p.Take(fairlock.New(p.Other, fixture.LockName))
	waiter := p.Start(fairlock.New(p.Client, fixture.LockName))
	queued := func() bool { return newMaster.Do(t, "LLEN", "redisson_lock_queue:{"+fixture.LockName+"}").Int() == 1 }
	p.Until(queued, "the waiter at the new master")
	newMaster.Do(t, "REPLICAOF", "127.0.0.1", "1")
	p.Release(holder)
	hold := waiter.Succeeds()
	other.Freeze(t)
	t.Cleanup(func() { other.Thaw(t) })
	p.Release(hold)
	p.Server.Kill(t)
	newMaster.Do(t, "REPLICAOF", "NO", "ONE")
	p.Until(func() bool { return !queued() }, "the leaving at the new master")
}

// The master is replaced while it lives, and its replica is behind.
func TestReleaseMissingOnNewMasterIsRepeatedAfterTakeover(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, redistest.StartCluster(t))
	hold := d.Take(d.Lock())
	master := d.master()
	newMaster := d.cluster.ReplicasOf(t, master)[0]
	master.Do(t, "ACL", "SETUSER", "default", "-psync", "-sync", "-replconf")
	master.Do(t, "CLIENT", "KILL", "TYPE", "replica")
	d.Release(hold)
	has := func() bool { return slices.Contains(newMaster.Do(t, "KEYS", "*").Texts(), fixture.LockName) }
	require.True(t, has(), "the new master has got the release")
	newMaster.Do(t, "CLUSTER", "FAILOVER", "TAKEOVER")
	d.Until(func() bool { return !has() }, "the lock lasts")
}

// The connection breaks over which the replicas are asked. The server may have restarted without
// the release, so it is repeated.
func TestReleaseIsRepeatedWhenItsReplicationCanNotBeKnown(t *testing.T) {
	t.Parallel()
	p := newReplicated(t, 1)
	p.releaseUntilRepeated(p.Take(p.Lock()))
}

// releaseUntilRepeated breaks the connection for WAIT, releases, and waits for the second release.
// More can follow, and so do other scripts.
func (p *replicated) releaseUntilRepeated(hold *redlatch.Hold) {
	p.Helper()
	for _, id := range connectionsWith(p.T, p.Server, "cmd=(?:wait|info) ") { // INFO follows the WAIT
		p.Server.Do(p, "CLIENT", "KILL", "ID", id)
	}
	releases := func() int64 { return p.Server.CommandStats(p)["hkeys"] }
	before := releases()
	p.Release(hold)
	p.Until(func() bool { return releases() >= before+2 }, "it is not repeated")
}

// The same, and then the master fails. It has answered that there is nothing to release any more,
// but its replica still has the lock.
func TestReleaseMissingOnNewMasterIsRepeatedAlsoThere(t *testing.T) {
	t.Parallel()
	b := newLaggingReplica(t)
	hold := b.Take(b.Lock())
	b.stopCopying()
	b.releaseUntilRepeated(hold)
	b.takeOver()
	b.Until(func() bool { return b.newMaster.Do(t, "EXISTS", fixture.LockName).Int() == 0 }, "the lock lasts")
}

func connectionsWith(t *testing.T, s *redistest.Server, pattern string) (ids []string) {
	t.Helper()
	list := s.Do(t, "CLIENT", "LIST", "TYPE", "normal").Text()
	for _, found := range regexp.MustCompile(`(?m)^id=(\d+) .* `+pattern).FindAllStringSubmatch(list, -1) {
		ids = append(ids, found[1])
	}
	require.NotEmpty(t, ids)
	return ids
}
