package promotion_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// pair is a master and its replica, with two clients that know both. Only the first client waits
// for the replica.
type pair struct {
	*fixture.Fixture
	servers           *redistest.Replicated
	master, newMaster *redistest.Node
}

func newPair(t *testing.T, changes ...func(*config.Config)) *pair {
	t.Helper()
	servers := redistest.StartReplicated(t, 1)
	r := &fixture.Fixture{T: t, Server: servers.Master().Server}
	cfg := config.Config{Servers: config.Replicated(servers.Addresses()...), SlavesSyncTimeout: 2 * time.Second}
	fixture.Patient(&cfg)
	r.Client = fixture.Client(t, cfg, changes)
	cfg.CheckLockSyncedSlaves = config.SyncedSlavesOff
	r.Other = fixture.Client(t, cfg, changes)
	return &pair{r, servers, servers.Master(), servers.Replicas()[0]}
}

// A client leaves a dead master after Timeout, and a patient client's is longer than a test waits.
func replacesSoon(c *config.Config) { c.Timeout = config.DefaultTimeout }

func (p *pair) stopCopying() { p.newMaster.Do(p, "REPLICAOF", "127.0.0.1", "1") }

func (p *pair) takeOver() {
	p.master.Kill(p)
	p.newMaster.Do(p, "REPLICAOF", "NO", "ONE")
	p.Server = p.newMaster.Server
}

// The master becomes a replica of the one that was its own, and refuses to write. The lock is taken
// there, and once.
func TestLocksFollowTheMasterOfReplicatedServers(t *testing.T) {
	t.Parallel()
	p := newPair(t, func(c *config.Config) { c.ScanInterval = time.Hour }) // the refusal alone says that the master is another one
	p.Release(p.Take(p.Lock()))
	p.servers.Promote(t, p.newMaster)
	p.Server = p.newMaster.Server
	hold := p.Take(p.Lock())
	p.RequireSoleHolder(hold, 1)
	p.Release(hold)
}

// A lock that was released lasts for its TTL at a new master that has not got the release, unless
// it is released there as well: that would be half a minute for who waits.
func TestReleaseMissingOnNewMasterIsRepeated(t *testing.T) {
	t.Parallel()
	for name, kind := range fixture.EveryKind() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newPair(t, replacesSoon)
			hold := b.Take(kind(b.Client, fixture.LockName))
			b.stopCopying()
			b.Release(hold)
			require.NotEmpty(t, b.newMaster.Snapshot(t).Keys(), "the new master has got the release")
			b.takeOver()
			b.Until(func() bool {
				return b.newMaster.Do(t, "EXISTS", fixture.LockName, fixture.LockName+":2", config.Suffixed(fixture.LockName, "2")).Int() == 0
			}, "the lock lasts")
		})
	}
}

// Who has left a queue would count as alive there for minutes, at a new master that has not got
// that, and let nobody pass.
func TestLeavingAQueueIsRepeatedOnNewMaster(t *testing.T) {
	t.Parallel()
	b := newPair(t, replacesSoon)
	holder := b.Take(fairlock.New(b.Other, fixture.LockName))
	ctx, giveUp := context.WithCancel(t.Context())
	waiter := b.StartAs(ctx, fairlock.New(b.Client, fixture.LockName))
	queued := func() bool { return b.newMaster.Do(t, "LLEN", "redisson_lock_queue:{"+fixture.LockName+"}").Int() == 1 }
	b.Until(queued, "the waiter at the new master")
	b.stopCopying()
	giveUp()
	require.ErrorIs(t, waiter.Ends(), context.Canceled)
	require.True(t, queued())
	b.takeOver()
	b.Until(func() bool { return !queued() }, "the leaving at the new master")
	var err error
	b.Until(func() bool { // the holder's client may not have found the new master yet
		err = holder.Unlock(t.Context())
		return !errors.Is(err, redlatch.ErrUnavailable)
	}, "the release is not confirmed")
	require.NoError(t, err)
	b.RequireNothingLeft()
}
