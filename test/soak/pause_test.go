//go:build unix

package soak

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFailoverPauseFollowsOnlyAHiddenReplicaAndExcusesOnlyWaits(t *testing.T) {
	const lease = 10 * time.Millisecond
	defer func(processes []fault, servers, work map[string][]fault) {
		onProcesses, onServers, planned = processes, servers, work
	}(onProcesses, onServers, planned)
	onServers, planned = nil, nil
	t.Setenv("REDLATCH_SOAK_PLANNED", "")
	for _, hides := range []bool{false, true} {
		onProcesses = []fault{{begin: func(*nemesis) (string, func()) { return "nothing", nil }, loses: "a crash", hidesReplica: hides}}
		dir := t.TempDir()
		h, err := openHistory(dir, "nemesis")
		require.NoError(t, err)
		var mendedAt, pauseEnded int64 // on the history's clock, which goes on beside the virtual one
		synctest.Test(t, func(t *testing.T) {
			n := &nemesis{TB: t, history: h, servers: &servers{waitOK: func(testing.TB) {}}, lease: lease, random: rand.New(rand.NewPCG(1, 0))}
			n.breakSome("single")
			began := time.Now()
			mendedAt = now()
			n.awaitFailoverPause()
			pauseEnded = now()
			require.Equal(t, map[bool]time.Duration{true: failoverPause}[hides], time.Since(began))
		})
		require.NoError(t, h.close())
		pauses := 0
		for r := range readHistory(t, dir, "*") {
			if r.What == mended && r.Call >= mendedAt {
				pauses++
			}
		}
		require.Equal(t, hides, pauses == 1, "a record excuses the waits")
		require.False(t, judge(readHistory(t, dir, "*"), lease).lost(mendedAt+1, pauseEnded), "overlaps are judged")
	}
}
