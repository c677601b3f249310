package sim_test

// Safe partitions have the settings of the second level of safety in production.md: clients
// demand all replicas and have a RestartDelay, and servers keep their data. Only the copy count and
// real rivals judge them. Neither imitates the client, so neither needs an excuse.

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

// safeModes take turns by the seed. ModeMasterSlave stands for config.Primary.
var safeModes = [...]config.Mode{config.ModeSentinel, config.ModeCluster, config.ModeMasterSlave}

const (
	restartDelay = 30 * time.Second // the longest lease in a drawn partition
	rivalEvery   = 2                // ticks
	maxRivals    = 8                // new clients at one time
)

func TestSafePartitionsHaveOneOwner(t *testing.T) {
	locks := 0
	runSchedules(t, uint64(len(safeModes)), func(seed uint64) outcome {
		o := safePartition(seed)
		locks += o.calls["locks"]
		return o
	})
	require.Positive(t, locks, "without a grant, nothing was judged")
}

func safePartition(seed uint64) outcome {
	mode := safeModes[seed%uint64(len(safeModes))]
	draw := func(w *world) shape { return drawSafeShape(w, mode) }
	return partition(seed, withNesting(seed, draw), func(s *site) time.Duration {
		return s.drawFaults() + 10*time.Second // a new master grants nothing until the old master rejoins
	})
}

func drawSafeShape(w *world, mode config.Mode) shape {
	draw := drawShape
	if mode == config.ModeMasterSlave {
		draw = drawShapeWithFront
	}
	s := draw(w)
	for s.mode != mode || s.spread {
		s = draw(w)
	}
	return s.where("").withLease(oneOf(w, s.watchdog, restartDelay)).madeSafe()
}

func (s shape) madeSafe() shape {
	s.safe = true
	return s.demanding(max(1, s.replicas))
}

// judgeByRivals runs at each tick. If a trusted lock is free at any master, the other clients and a
// new client ask for that lock.
func (s *site) judgeByRivals() {
	if s.rivalsGrant != "" {
		s.reject(rivalWins, "%s", s.rivalsGrant)
		s.rivalsGrant = ""
	}
	if s.ticks%rivalEvery != 0 || s.rivals == maxRivals {
		return
	}
	t := s.longestExposed()
	if t == nil {
		return
	}
	for _, v := range s.services {
		if v != t.by && v.client != nil {
			go s.compete(v.client, v.name, t)
		}
	}
	s.openRival(t)
}

// longestExposed returns the hold that stays valid longest among those whose lock is free at a
// master with a replica, or nil.
func (s *site) longestExposed() (exposed *trusted) {
	now := time.Now()
	end := now
	for _, m := range s.members {
		if !s.serves(m) || !slices.ContainsFunc(s.members, func(n *node) bool { return n.follows == m && n.linked() }) {
			continue
		}
		for _, t := range s.holds {
			if until := t.validUntil(); !t.permit && until.After(end) && !t.keptBy(m, now) {
				exposed, end = t, until
			}
		}
	}
	return exposed
}

// openRival competes with a client that has seen nothing of the faults, and reaches all servers.
func (s *site) openRival(t *trusted) {
	v := &service{s: s, sight: newSight(), machine: &machine{name: "rival", hosts: s.routes}}
	cfg := config.Config{
		Servers: s.serversFor(v), CheckLockSyncedSlaves: s.synced, RestartDelay: restartDelay,
		OwnerLabel: v.name, DNSMonitoringInterval: config.NoDNSMonitoring,
		Dialer: func(ctx context.Context, _, address string) (net.Conn, error) {
			return s.dial(ctx, v.machine, s.behindFront(v, address))
		},
	}
	if s.front == naming { // only the site's services have names
		cfg.Servers = config.Primary("redis://" + s.master.address())
	}
	s.rivals++
	go func() {
		defer s.locked(func() { s.rivals-- })
		client, err := redlatch.Open(t.by.life, cfg, redlatch.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			return
		}
		defer client.Close()
		s.compete(client, v.name, t)
	}()
}

// compete leaves its finding to the next tick, because only the driver may write the trace.
func (s *site) compete(client *redlatch.Client, name string, t *trusted) {
	hold, err := rlock.New(client, t.key).TryLock(t.by.life, redlatch.WithLease(5*time.Second))
	s.locked(func() {
		s.counts["attempts of rivals"]++
		if left := time.Until(t.validUntil()); err == nil && hold.Err() == nil && left > 0 {
			s.rivalsGrant = fmt.Sprintf("%s has got %s, which %v trusts for another %v", name, t.key, t.by, left)
		}
	})
}

func TestCopyCountAndRivalsRejectWhatTheyMust(t *testing.T) {
	loseLock := steps(forgeGrant, after(0.5, deleteForgedLock))
	for _, n := range []neighbour{
		{"AllReplicasHaveTheWrite", "", sentinels.withReplicas(2).madeSafe(), forgeGrant},
		{"OneReplicaLacksIt", copyCount, sentinels.withReplicas(2).madeSafe(), steps(unlinkReplica, forgeRenewal)},
		{"NoServerHasIt", copyCount, sentinels.unchecked(), steps(forgeGrant, deleteForgedLock)},
		{"LockIsFreeWithSentinels", rivalWins, sentinels.madeSafe(), loseLock},
		{"LockIsFreeInACluster", rivalWins, cluster.madeSafe(), loseLock},
		{"LockIsFreeBehindOneAddress", rivalWins, oneAddress.madeSafe(), loseLock},
	} {
		t.Run(n.name, func(t *testing.T) {
			_, o := knownPartition{n.name, n.shape.during(4), n.fault}.play(t, func(*site) {})
			if n.breaks == "" {
				require.Empty(t, o.faults)
				return
			}
			require.NotEmpty(t, o.faults)
			require.Regexp(t, "^"+string(n.breaks)+".*forged", o.faults[0])
		})
	}
}

func TestRivalThatRestartDelayStopsIsNoSecondOwner(t *testing.T) {
	fault := steps(forgeGrant, after(0.3, restartMaster), after(0.6, deleteForgedLock))
	_, o := knownPartition{shape: sentinels.madeSafe().during(4), fault: fault}.play(t, func(*site) {})
	require.Empty(t, o.faults)
	require.Positive(t, o.calls["attempts of rivals"])
}
