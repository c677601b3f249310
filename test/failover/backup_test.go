package failover_test

import (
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

// withoutVoters runs a test in each mode whose config names the only replica.
func withoutVoters(t *testing.T, test func(p *replicated, replica *redistest.Server, mode func(*config.Config))) {
	t.Helper()
	for name, describe := range map[string]func(master, replica string) config.Servers{
		"Replicated":  func(master, replica string) config.Servers { return config.Replicated(master, replica) },
		"MasterSlave": func(master, replica string) config.Servers { return config.MasterSlave(master, replica) },
	} {
		virtually(t, name, func(t *testing.T) {
			p := newReplicated(t, 1)
			replica := p.servers.Replicas()[0].Server
			test(p, replica, func(c *config.Config) { c.Servers = describe(p.Server.URL(), replica.URL()) })
		})
	}
}

// attachBackup lets a server follow the master that no config names.
func (p *replicated) attachBackup() { follow(p.T, redistest.Start(p), p.Server) }

// WAIT answers 1 before and after the promotion.
func TestBackupThatTakesThePlaceOfAPromotedReplicaConfirmsNoGrant(t *testing.T) {
	t.Parallel()
	withoutVoters(t, func(p *replicated, replica *redistest.Server, mode func(*config.Config)) {
		lock := rlock.New(p.open(mode), fixture.LockName)
		p.Release(p.Take(lock))
		time.Sleep(time.Second)
		replica.Do(p, "REPLICAOF", "NO", "ONE")
		p.attachBackup()
		_, err := lock.TryLock(p.Context())
		require.ErrorIs(p, err, redlatch.ErrNotReplicated)
	})
}

// A demand keeps the WAIT, but a refused INFO behind each WAIT would only fill the ACL log.
func TestRefusedListOfReplicasIsNotAskedForWithEachGrant(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newReplicated(t, 1)
		relay := redistest.NewRelay(t, p.Server)
		var refusals atomic.Int32
		relay.OnRequest(func(cmd []string) redistest.Action {
			if !redistest.Sends("INFO")(cmd) {
				return redistest.Pass()
			}
			refusals.Add(1)
			return redistest.AnswerError("NOPERM this user has no permissions to run the 'info' command")
		})
		lock := rlock.New(p.open(synced(config.SyncedSlavesAtLeast(1)), func(c *config.Config) {
			c.Servers = config.MasterSlave(relay.URL(), p.servers.Replicas()[0].URL())
		}), fixture.LockName)
		p.Release(p.Take(lock))
		before := refusals.Load()
		for range 10 {
			p.Release(p.Take(lock))
		}
		require.Equal(t, before, refusals.Load())
	})
}

// pausedByAPromotion returns the lock of a client that has opened after a promotion, and has learnt
// of it. That client has never seen the replica in the master's list.
func (p *replicated) pausedByAPromotion() redlatch.Locker {
	p.Helper()
	replica := p.servers.Replicas()[0]
	replica.Do(p, "REPLICAOF", "NO", "ONE")
	lock := rlock.New(p.open(func(c *config.Config) {
		c.Servers = config.MasterSlave(p.Server.URL(), replica.URL())
	}), fixture.LockName)
	_, err := lock.TryLock(p.Context())
	require.ErrorIs(p, err, redlatch.ErrNotReplicated)
	return lock
}

func TestBackupDoesNotEndThePauseAfterAPromotion(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newReplicated(t, 1)
		began := time.Now()
		lock := p.pausedByAPromotion()
		p.attachBackup()
		p.Take(lock)
		require.InDelta(t, 6.5, time.Since(began).Seconds(), 0.5)
	})
}

func TestPromotedReplicaThatFollowsAgainEndsThePause(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newReplicated(t, 1)
		lock := p.pausedByAPromotion()
		follow(t, p.servers.Replicas()[0].Server, p.Server)
		require.Less(t, took(func() { p.Take(lock) }), time.Second)
	})
}
