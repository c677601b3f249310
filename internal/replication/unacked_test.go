package replication_test

import (
	"context"
	"log/slog"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/topology"
)

// replicated is a topology of a master with replicas, and how many of the writes that it watches
// over were lost.
type replicated struct {
	*testing.T
	servers *redistest.Replicated
	top     *topology.Topology
	lost    atomic.Int64
}

func openReplicated(t *testing.T, replicas int) *replicated {
	t.Helper()
	r := &replicated{T: t, servers: redistest.StartReplicated(t, replicas)}
	cfg, err := redistest.Unhurried(config.Config{Servers: config.Replicated(r.servers.Addresses()...)}).WithDefaults()
	require.NoError(t, err)
	r.top, err = topology.Open(t.Context(), cfg, topology.Options{Log: slog.New(slog.DiscardHandler), Changed: func(func(string) bool) {}})
	require.NoError(t, err)
	t.Cleanup(r.top.Close)
	return r
}

func (r *replicated) node() *topology.Node { return r.top.MasterOf(0) }

// writes watches over a write that has just been answered.
func (r *replicated) writes(until time.Time) {
	r.Helper()
	r.servers.Master().Do(r, "INCR", "n")
	r.node().Writes.Guard("lock", until, func() { r.lost.Add(1) })
}

// grants has an owner ask for a lock, which the first one gets. Its WAIT is answered when this
// returns.
func (r *replicated) grants(name, owner string, granted bool) {
	r.Helper()
	field := uuid.NewSHA1(uuid.Nil, []byte(owner)).String() + ":1" // other fields are taken for data
	grant, _, err := topology.Send(context.Background(), r.top, luacall.Acquire(nil, name, "latch", field, time.Minute, true), topology.Replicated)
	require.NoError(r, err)
	require.Equal(r, granted, grant.Acquired)
}

func (r *replicated) watched() int { return r.node().Writes.Unacked() }

func (r *replicated) eventually(so func() bool, complaint string) {
	r.Helper()
	require.Eventually(r, so, 20*time.Second, time.Millisecond, complaint)
}

func later() time.Time { return time.Now().Add(time.Hour) }

func TestWritesThatReplicasHaveSurviveTheMaster(t *testing.T) {
	t.Run("AskedByThemselves", func(t *testing.T) {
		r := openReplicated(t, 1)
		r.grants("order:1001", "first", true)
		for range 10 {
			r.writes(later())
		}
		r.eventually(func() bool { return r.watched() == 0 }, "nobody has asked the replicas")
		r.servers.Master().Kill(t)
		r.top.Close()
		require.Zero(t, r.lost.Load())
	})
	t.Run("WithAGrant", func(t *testing.T) {
		r := openReplicated(t, 1)
		r.grants("order:1001", "first", true)
		r.writes(later())
		r.grants("order:1002", "first", true)
		require.Zero(t, r.watched(), "its WAIT covers what was written before")
		r.servers.Master().Kill(t)
		r.top.Close()
		require.Zero(t, r.lost.Load())
	})
}

func TestWritesThatNoReplicaHasAreLostWithTheMaster(t *testing.T) {
	for what, end := range map[string]func(r *replicated){
		"Killed":   func(r *replicated) { r.servers.Master().Kill(r) },
		"Demoted":  func(r *replicated) { r.servers.Master().Do(r, "REPLICAOF", "127.0.0.1", "1") },
		"Given up": func(r *replicated) { r.top.Close() },
	} {
		t.Run(what, func(t *testing.T) {
			r := openReplicated(t, 1)
			r.grants("order:1001", "first", true)
			r.servers.Replicas()[0].Freeze(t)
			r.writes(later())
			r.writes(time.Now().Add(-time.Second)) // does not matter any more
			end(r)
			r.eventually(func() bool { return r.lost.Load() > 0 }, "nobody was told")
			r.top.Close()
			require.EqualValues(t, 1, r.lost.Load())
		})
	}
}

// They may become replicas of a new master later, so they are asked about again and again.
func TestWritesAreWatchedUntilTheReplicaComesBack(t *testing.T) {
	r := openReplicated(t, 1)
	r.grants("order:1001", "first", true)
	replica := r.servers.Replicas()[0]
	replica.Freeze(t)
	r.writes(later())
	r.eventually(func() bool { return r.servers.Master().CommandStats(t)["wait"] > 2 }, "asked once only")
	require.Equal(t, 1, r.watched())
	replica.Thaw(t)
	r.eventually(func() bool { return r.watched() == 0 }, "the replica is back")
	r.top.Close()
	require.Zero(t, r.lost.Load())
}

// WAIT looks back to the last write of its connection, and who is refused has written nothing.
// Only a real server counts by connection.
func TestRefusalTellsNothingOfEarlierWrites(t *testing.T) {
	t.Parallel()
	r := openReplicated(t, 1)
	r.grants("order:1001", "first", true)
	r.servers.Replicas()[0].Freeze(t)
	r.writes(later())
	r.grants("order:1001", "second", false)
	require.Equal(t, 1, r.watched())
}

// One of several is enough, as for a grant. Grants do not stand behind the others.
func TestWritesThatOneOfSeveralReplicasHasAreWatchedNoMore(t *testing.T) {
	r := openReplicated(t, 2)
	r.grants("order:1001", "first", true)
	r.servers.Replicas()[0].Freeze(t)
	r.writes(later())
	r.eventually(func() bool { return r.watched() == 0 }, "the other replica has it")
	require.Zero(t, r.lost.Load())
}

// The old master lives on and nobody has told it, as in a partition: so nothing on its connection
// says that it counts no more.
func TestWritesAreLostWhenAnotherMasterIsNamed(t *testing.T) {
	r := openReplicated(t, 2)
	r.grants("order:1001", "first", true)
	old, newMaster, other := r.node(), r.servers.Replicas()[0], r.servers.Replicas()[1]
	newMaster.Do(t, "REPLICAOF", "NO", "ONE")
	host, port, err := net.SplitHostPort(newMaster.Addr())
	require.NoError(t, err)
	other.Do(t, "REPLICAOF", "127.0.0.1", "1") // a scan finds no majority for the new master yet
	r.servers.Master().Do(t, "INCR", "n")
	old.Writes.Guard("lock", later(), func() { r.lost.Add(1) })
	other.Do(t, "REPLICAOF", host, port)
	r.eventually(func() bool { r.top.RequestRefresh(); return r.node() != old }, "another master")
	r.eventually(func() bool { return r.lost.Load() == 1 }, "nobody was told")
}

// What was answered while a WAIT was on its way is not known to be copied when that breaks: the
// next connection can lead to another server.
func TestWritesAreLostWithTheConnectionThatWasToTellOfThem(t *testing.T) {
	master, replica := two(t)
	top, line, _ := committing(t, master, asIs)
	require.NoError(t, grant(t.Context(), top, "one"))
	replica.Stop(t)
	t.Cleanup(func() { replica.Cont(t) })
	n := top.Masters()[0]
	var lost atomic.Int64
	broken := make(chan struct{})
	wait := line.Next(redistest.Sends("WAIT"), redistest.HoldRequest(broken))
	n.Writes.Guard("lock", later(), func() { lost.Add(1) })
	wait.AwaitRequest(t)
	n.Writes.Guard("lock", later(), func() { lost.Add(1) })
	line.Down()
	close(broken)
	require.Eventually(t, func() bool { return lost.Load() == 2 }, 20*time.Second, time.Millisecond)
}

// A master without its replicas may be cut off from them. Then one of them becomes the master.
func TestWritesAreWatchedWhileTheReplicasAreAway(t *testing.T) {
	virtual(t, func(t *testing.T) {
		r := openReplicated(t, 1)
		r.grants("order:1001", "first", true)
		r.servers.Replicas()[0].Kill(t)
		r.grants("order:1002", "first", true)
		r.writes(later())
		require.Equal(t, 1, r.watched())
	})
}

// How many replicas there are is forgotten soon, and a release can come later.
func TestWriteOnMasterWithoutReplicasIsAskedAboutOnce(t *testing.T) {
	r := openReplicated(t, 0)
	r.grants("order:1001", "first", true)
	dummyWrites := func() int64 { return r.servers.Master().CommandStats(t)["set"] }
	// The client's survey counts the replicas each second. If it comes just before the write, the
	// write rightly needs no query, and the test needs another write.
	for write := 0; write < 10 && dummyWrites() == 0; write++ {
		r.eventually(func() bool { return !r.node().Writes.NeedsNoWait() }, "it is still known")
		r.writes(later())
		r.eventually(func() bool { return r.watched() == 0 }, "no replica can miss it")
	}
	require.EqualValues(t, 1, dummyWrites())
}

func TestWritesOfAMasterWithoutReplicasAreNotWatched(t *testing.T) {
	virtual(t, func(t *testing.T) {
		r := openReplicated(t, 0)
		r.grants("order:1001", "first", true)
		for i := range 3 {
			r.servers.Master().Do(t, "SET", strconv.Itoa(i), "")
			r.writes(later())
		}
		require.Zero(t, r.watched())
		r.top.Close()
		require.Zero(t, r.lost.Load())
	})
}
