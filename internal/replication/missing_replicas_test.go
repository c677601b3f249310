package replication

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

// reads gives the tracker a list, so long after noon.
func (t *tracker) reads(after time.Duration, history string, addresses ...string) {
	list := layout.Replication{History: history}
	for _, address := range addresses {
		list.Replicas = append(list.Replicas, layout.Replica{Address: address, Online: true, Offset: 1})
	}
	t.noteMissing(noon.Add(after), list)
	t.noteInfo(list, 0)
}

func withoutVoters() *tracker {
	t := newTracker(config.Config{Timeout: 3 * time.Second})
	return &t
}

func TestListedMovesOnOnlyWhileAllReplicasAreThere(t *testing.T) {
	tr := withoutVoters()
	tr.reads(-time.Second, "a")
	require.Zero(t, tr.replicaList.listed, "an empty list")
	for _, step := range []struct {
		at, listed time.Duration
		replicas   []string
		why        string
	}{
		{0, 0, []string{first, second}, "complete"},
		{time.Second, 0, []string{second}, "one has left"},
		{2 * time.Second, 2 * time.Second, []string{"127.2.0.3:1", second}, "it is back at another address"},
		{time.Minute, 2 * time.Second, []string{second}, "it has left again"},
		{30 * time.Minute, 2 * time.Second, []string{second}, "it is forgotten, and may still run"},
		{time.Hour, 2 * time.Second, []string{second}, "the same in the lists after that"},
		{2 * time.Hour, time.Hour, nil, "the other one was there until the list before"},
		{3 * time.Hour, 3 * time.Hour, []string{second}, "one is all that there are now"},
	} {
		tr.reads(step.at, "a", step.replicas...)
		require.Equal(t, step.listed, tr.replicaList.listed.Sub(noon), step.why)
	}
	tr.noteAcks(noon, noon.Add(4*time.Hour), 1)
	tr.noteAcks(noon, noon.Add(5*time.Hour), 0)
	require.Equal(t, 4*time.Hour, tr.replicaList.listed.Sub(noon), "a write that all have counts as a list")
}

func TestInheritedReplicasAreMissedUntilAsManyHaveJoined(t *testing.T) {
	dead := withoutVoters()
	dead.reads(0, "a", first, second)
	dead.reads(time.Second, "a", second)
	for _, history := range []string{"b", "c", "d"} { // it restarts again and again
		tr := withoutVoters()
		tr.inherit(dead)
		tr.reads(time.Minute, history)
		require.True(t, tr.waitsForMissing(noon.Add(time.Minute+tr.gracePeriod-1)))
		require.False(t, tr.waitsForMissing(noon.Add(time.Minute+tr.gracePeriod)))
		require.Equal(t, "a", tr.replicaList.inherited)
		dead = tr
	}
	dead.reads(time.Minute, "e", "127.2.0.3:1") // the first replica changes the id
	require.True(t, dead.waitsForMissing(noon.Add(time.Minute)))
	dead.reads(time.Minute, "e", "127.2.0.3:1", "127.2.0.4:1")
	require.False(t, dead.waitsForMissing(noon.Add(time.Minute)))
	require.Empty(t, dead.replicaList.inherited)
}
