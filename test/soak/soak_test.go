//go:build unix

// Package soak has processes in Go and Java use locks of all kinds while processes, servers and
// connections fail, and judges what happened. The second command repeats the faults of a run.
//
//	make soak SECONDS=600 TOPOLOGY=cluster
//	make soak SECONDS=600 TOPOLOGY=cluster SEED=…
//
// Its parts are:
//
//   - Workers acquire a lock, update a counter and release the lock (worker_test.go). The counters
//     are in memory that the processes share, and no fault reaches them (resource_test.go). A write
//     with an old fencing token is refused.
//   - The nemesis breaks up to three things at a time, and mends them (nemesis_test.go). The faults
//     are in client_faults_test.go and server_faults_test.go. A cluster is divided by bus_test.go.
//     Planned work, such as a failover or an exchange of nodes, is in planned_test.go.
//   - Each process writes a history: JSON lines with the times of one clock (history_test.go). That
//     of the last make soak is in .build/_artifacts.
//   - The verdict comes from the history alone (verdict_test.go). No two owners may be certain of
//     one lock at a time. No update may be lost, no token may come again, and no waiter may sleep
//     beside a free lock. Package linear checks that one lock can have given these answers.
//   - No process that waits may be passed over in too many turns (starvation_test.go).
//   - Further workers use semaphores, and pass holds from process to process (places_test.go).
//     There may be no more holders than permits, a ticket counts as a holder and is resumed once at
//     most, and the permits must be whole at the end (judge_places_test.go).
//
// docs/guarantees.md allows some of this after certain faults. An overlap is excused only if the
// history has a fault that can lose data, between the two acquisitions. A flush or a restart that
// comes alone excuses less (judge_losses_test.go). A lost update is excused only after such a
// fault, or if one of the writers wrote after the end of its trust. Then the resource must have
// refused the write if the lock is fenced. Planned work excuses nothing.
//
// One more counter is updated under a fenced lock that only Go takes (gate_test.go). There no fault
// excuses a lost update, or a token that does not grow.
package soak

import (
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/seed"
	"github.com/redlatch/redlatch/internal/testkit/size"
)

// The environment is set by make soak. Without it there is a short run that is always the same, as
// far as a seed can decide that. It must pass on a busy machine, so it does not judge how long
// anybody waited. The simulation does that on its virtual clock.
func TestLocksKeepTheirPromisesThroughFaults(t *testing.T) {
	if isLong() {
		seconds, err := strconv.Atoi(os.Getenv("REDLATCH_SOAK_SECONDS"))
		require.NoError(t, err)
		seed := rand.Uint64()
		if text := os.Getenv("REDLATCH_SEED"); text != "" {
			seed, err = strconv.ParseUint(text, 10, 64)
			require.NoError(t, err)
		}
		soak(t, seed, os.Getenv("REDLATCH_SOAK_TOPOLOGY"), time.Duration(seconds)*time.Second)
		return
	}
	soak(t, seed.Of(t), "single", 8*time.Second)
}

// isLong says whether make soak has started the test.
func isLong() bool { return os.Getenv("REDLATCH_SOAK_SECONDS") != "" }

// soak runs four processes beside a nemesis, and judges their history.
func soak(t testing.TB, seed uint64, topology string, length time.Duration) {
	t.Helper()
	size.NotShort(t)
	t = withReasonsLast(t)
	n := newNemesis(t, seed, topology)
	t.Logf("seed %d on %s for %v, with leases of %v", seed, topology, length, n.lease)
	complete := false
	defer func() {
		if !complete { // a server did not start any more, for example
			t.Log("The run ended early. This is the verdict up to there:")
			for _, p := range n.processes {
				p.abandon()
			}
		}
		v := judge(readHistory(t, n.dir, "*"), n.lease)
		t.Log(v)
		if !isLong() {
			v.excuseWaits()
		} else if complete && length >= time.Minute {
			assert.Positive(t, v.writeHandOffs, "no write lock was handed off")
		}
		if len(v.wrong) > 0 { // one cause can have hundreds of effects
			t.Errorf("%d things are wrong, the first are:\n%s", len(v.wrong), strings.Join(v.wrong[:min(len(v.wrong), 20)], "\n"))
		}
	}()
	for _, p := range n.processes {
		fixture.WithinLimit(t, 2*endTimeout, p.begun, "the start of "+p.Name)
	}
	judgeGate := n.startGate()
	n.run(topology, length)
	judgeGate()
	for _, p := range n.processes {
		p.stop()
	}
	for _, p := range n.processes {
		p.awaitIdle(t)
	}
	n.requireAllFree(&n.processes[0].settings)
	slices.Reverse(n.processes) // Redisson can forget a subscription, so Java goes first
	n.processes[0].end(t)
	n.deleteSemaphores()
	n.requireNothingLeft() // the clients in Go live, so nothing ends only because it is not renewed
	for _, p := range n.processes[1:] {
		p.end(t)
	}
	complete = true
}

// shortLease is a second, or up to four if this process gets only a small part of a processor. The
// others get no more, and must not lose their locks by that.
func shortLease(t testing.TB) time.Duration {
	t.Helper()
	used := func() time.Duration {
		var u unix.Timespec
		require.NoError(t, unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &u))
		return time.Duration(u.Nano())
	}
	const work, part = 200 * time.Millisecond, 4
	began, end := time.Now(), used()+work
	for used() < end {
	}
	slower := float64(time.Since(began)) / float64(work) / part
	return time.Duration(min(max(slower, 1), 4) * float64(time.Second)).Round(100 * time.Millisecond)
}

// newNemesis starts the servers and the processes. If the test fails, it shows what was broken.
func newNemesis(t testing.TB, seed uint64, topology string) *nemesis {
	t.Helper()
	dir, lease := t.ArtifactDir(), shortLease(t)
	h, err := openHistory(dir, "nemesis")
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, h.close())
		if t.Failed() {
			t.Logf("what was broken:\n%s", timeline(readHistory(t, dir, "nemesis")))
		}
	})
	r, err := openResource(dir)
	require.NoError(t, err)
	n := &nemesis{
		TB: t, history: h, servers: startServers(t, topology, lease), resource: r, dir: dir, lease: lease,
		random: rand.New(rand.NewPCG(seed, 0)),
	}
	// The judge learns from releases how busy the machine is. Sending scripts while four processes
	// start can take half a lease, before there is any release. Faults can flush them again.
	for _, node := range n.nodes {
		fixture.LoadScripts(t, &node.Endpoint)
	}
	for i, name := range []string{"go1", "go2", "go3", "java"} {
		p := &process{settings: settings{Dir: dir, Name: name, Java: name == "java", Seed: seed + uint64(i), Lease: lease}}
		n.connect(t, p)
		p.start(t)
		t.Cleanup(p.abandon)
		n.processes = append(n.processes, p)
	}
	return n
}

// patience is for what ends by itself within some leases.
func patience(lease time.Duration) time.Duration {
	if isLong() {
		return 10 * lease
	}
	return endTimeout
}

// requireAllFree takes each lock once. That also removes the waiters of killed processes from the
// queues of the fair locks.
func (n *nemesis) requireAllFree(s *settings) {
	c, err := openGoWith(s, func(cfg *config.Config) {
		fixture.Patient(cfg)
		// On a busy machine, so many calls at once outlast the workers' short lease.
		cfg.LockWatchdogTimeout = endTimeout
	})
	require.NoError(n, err)
	ctx, cancel := context.WithTimeout(n.Context(), endTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, l := range slices.Concat(c.locks(0), c.locks(contenders)) {
		all.Go(func() {
			h, err := l.acquire(ctx, forever, 0)
			if assert.NoError(n, err, names[l.number]) {
				_ = h.Unlock(n.Context()) // if it is late, the client ends it before it closes
			}
		})
	}
	for _, p := range c.places(0) {
		all.Go(func() { n.requireWhole(ctx, p) })
	}
	all.Wait()
	require.NoError(n, c.close())
}
