package topology

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestWriteCountsWithoutAReplicaOnEvidenceOnly(t *testing.T) {
	below := func(a absence) absence { a.arbitrated, a.backed = true, true; return a }
	for name, c := range map[string]struct {
		absence
		counts bool
	}{
		"Failover":                {below(absence{acked: 1, failover: true}), false},
		"Promoted":                {below(absence{acked: 1, peers: []standing{promoted, following}}), false},
		"PromotedThoughDemanded":  {below(absence{acked: 1, demanded: true, peers: []standing{promoted}}), false},
		"TakenOut":                {below(absence{takenOut: true, peers: []standing{promoted}}), true},
		"TakenOutWithoutMajority": {absence{arbitrated: true, takenOut: true, peers: []standing{promoted}}, false},
		"FormerMaster":            {absence{arbitrated: true, peers: []standing{unrelated}}, true},
		"Stopped":                 {absence{arbitrated: true, peers: []standing{stopped}}, true},
		"Starting":                {below(absence{peers: []standing{following}}), true},
		"Hangs":                   {below(absence{linked: 1, givenUp: true, peers: []standing{silent}}), false},
		"HangsAndIsDown":          {below(absence{linked: 1, peers: []standing{down}}), true},
		"OneOfTwoHangs":           {below(absence{acked: 1, linked: 2, peers: []standing{silent, following}}), true},
		"OneOfTwoIsOutOfSight":    {absence{arbitrated: true, acked: 1, linked: 2, peers: []standing{silent, following}}, false},
		"CutOffBesideADeadOne":    {below(absence{linked: 1, peers: []standing{down, following}}), false},
		"Forgotten":               {below(absence{}), true},
		"SilentWithoutArbiters":   {absence{backed: true, linked: 1, peers: []standing{silent}}, false},
		"SilentForLong":           {absence{backed: true, linked: 1, givenUp: true, peers: []standing{silent}}, true},
		"NobodyToAsk":             {absence{backed: true}, false},
	} {
		err := c.verdict(time.Second)
		require.Equal(t, c.counts, err == nil, "%s: %v", name, err)
		require.Equal(t, !c.counts, AwaitsReplicas(err), name)
	}
}

func TestRosterOfAClusterHasTheReplicasOfOneMaster(t *testing.T) {
	v, err := new(Topology).readView(`a h:1@2 myself,master - 0 0 1 connected 0-9
b h:2@2 master - 0 0 2 connected 10-19
c h:3@2 slave a 0 0 1 connected
d h:4@2 slave,fail a 0 0 1 connected
e h:5@2 slave,fail? a 0 0 1 connected
f h:6@2 slave b 0 0 2 connected`, "h:1")
	require.NoError(t, err)
	r := new(roster).next("a", []view{v})
	require.Equal(t, []peer{{address: "h:3"}, {address: "h:4", down: true}, {address: "h:5"}}, r.peers)
	require.Equal(t, 3, r.next("a", nil).expected(), "a mark ends when nobody repeats it")
}

// follow gives the same answers each second, and returns after how long slot 0 is served at an
// address; -1: not within twice the time of forgetting.
func (e *evidence) follow(address string, answers ...view) (*evidence, time.Duration) {
	began := time.Now()
	for d := time.Duration(0); d <= 2*forget; d += time.Second {
		e, _ = e.next(inquiry[view]{answers: answers, began: began.Add(d), ended: began.Add(d), configured: 3, complete: true}, forget)
		if e.draft.serving(0) == address {
			return e, d
		}
	}
	return e, -1
}

func TestMasterStaysKnownWhenAllReplicasAreReplaced(t *testing.T) {
	for _, masters := range []deployment{{"m1"}, {"m1", "m2", "m3"}} {
		var claims []claim
		before, after := masters[:len(masters):len(masters)], masters[:len(masters):len(masters)]
		for i, m := range masters {
			claims, before, after = append(claims, holds(m, uint64(i), i, i)), append(before, m+"old"), append(after, m+"new")
		}
		now, _ := (*evidence)(nil).follow("m1:1", before.view("m1", claims...))
		now, err := now.next(inquiry[view]{answers: []view{after.view("m1", claims...)}, configured: 3}, forget)
		require.NoError(t, err)
		require.Equal(t, "m1:1", now.draft.serving(0))
	}
}

func TestEpochThatNobodyRepeatsIsForgotten(t *testing.T) {
	t.Run("SlotsOfADeadMasterWereGivenAwayByHand", func(t *testing.T) {
		now, _ := (*evidence)(nil).follow("b:1", deployment{"a", "b"}.view("a", holds("a", 1, 5, 9), holds("b", 2, 0, 4)))
		_, after := now.follow("a:1", deployment{"a"}.view("a", holds("a", 1, 0, 9)))
		require.Equal(t, forget, after)
	})
	t.Run("SentinelsMonitorTheSameMasterAnew", func(t *testing.T) {
		all := func(c claim) []view { return []view{three.view("s1", c), three.view("s2", c)} }
		now, _ := (*evidence)(nil).follow("old:1", all(names("old:1", 5))...)
		now, _ = now.follow("nowhere", all(names("old:1", 0))...)
		_, after := now.follow("new:1", all(names("new:1", 1))...)
		require.Zero(t, after, "the next failover is followed at once")
	})
}

func TestReplicatedMasterThatANewClientWouldNotTakeIsLeft(t *testing.T) {
	old, other := master("a", "A", ""), master("b", "B", "A")
	other.replicas = 1
	now, began := &mastership{master: old}, time.Now()
	for _, step := range []struct {
		after  time.Duration
		master string
	}{{0, "a"}, {forget - 1, "a"}, {forget, "b"}} {
		var err error
		at := began.Add(step.after)
		now, err = now.next(inquiry[serverRole]{answers: []serverRole{old, other}, began: at, ended: at, configured: 2}, time.Second, forget)
		require.NoError(t, err)
		require.Equal(t, step.master, now.master.address)
	}
}

// The master had called the replica unproven. It acknowledges its first bytes during the short WAIT
// for such a one, and the lock a moment later.
func TestReplicaThatBeginsToFollowHasItsWholeTime(t *testing.T) {
	virtual(t, func(t *testing.T) {
		master, replica := two(t)
		top, _, _ := committing(t, master, asIs)
		require.NoError(t, top.grant(t.Context(), "one"))
		commits := top.Masters()[0].commits
		commits.idle.Wait()
		commits.replicas.census, commits.replicas.awaited = census{listed: 1, unproven: 1}, 0
		replica.Stop(t)
		time.AfterFunc(3*stragglers, func() { replica.Cont(t) })
		require.NoError(t, top.grant(t.Context(), "two"))
	})
}

// WAIT needs a write before it, and neither node takes a new key in a slot that is on its way.
func TestReplicasAreAwaitedWhileTheSlotMoves(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, redistest.WithMasters(2), redistest.Steady())
	cfg, err := redistest.Unhurried(config.Config{Servers: cluster.Servers(), CheckLockSyncedSlaves: config.SyncedSlavesAtLeast(1)}).WithDefaults()
	require.NoError(t, err)
	top, err := Open(t.Context(), cfg, Options{Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(top.Close)
	for _, to := range cluster.Masters(t) {
		if to != cluster.MasterOf(t, "lock") {
			cluster.BeginMove(t, config.Slot("lock"), to)
		}
	}
	for _, n := range top.Masters() {
		require.NoError(t, n.AwaitReplicas(t.Context(), "lock"))
	}
}
