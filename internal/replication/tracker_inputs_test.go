package replication

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

func belowOneSentinel(peers ...layout.Peer) Membership {
	return Membership{Mode: config.ModeSentinel, Size: 1, Peers: peers}
}

// backedAtNoon has two replicas, of which the second is missing.
func backedAtNoon() *tracker {
	t := written(belowOneSentinel(peer(first), peer(second)), listing(layout.Replica{Address: first, Offset: 9}), 1)
	t.votes["a"] = Vote{By: "a", Heard: noon, queried: noon}
	return t
}

func TestNewsEndTheBackingOfAMaster(t *testing.T) {
	both := listing(layout.Replica{Address: first, Offset: 9}, layout.Replica{Address: second, Offset: 5})
	for name, c := range map[string]struct {
		news func(*tracker)
		want state
	}{
		"TheSameReplicaIsMissing": {func(tr *tracker) { tr.noteAcks(noon, noon, 1) }, backed},
		"AFurtherOneIsMissing":    {func(tr *tracker) { tr.noteAcks(noon, noon, 0) }, unbacked},
		"ALinkIsClosed":           {func(tr *tracker) { tr.noteInfo(listing(), 0) }, unbacked},
		"OneIsBackAndMissing":     {func(tr *tracker) { tr.noteInfo(both, 1); tr.noteAcks(noon, noon, 1) }, unbacked},
		"TheMasterHasOtherData": {func(tr *tracker) {
			info := tr.info
			info.History = "b"
			tr.noteInfo(info, 0)
		}, unbacked},
		"TheVotersNameAnother": {func(tr *tracker) { tr.noteMembership(&Membership{Replaced: true}) }, replaced},
	} {
		tr := backedAtNoon()
		c.news(tr)
		require.Equal(t, c.want, tr.stateAt(noon), name)
	}
}

func TestRenewalWithoutAnAnswerToItsWaitNeedsNewerVotes(t *testing.T) {
	tr, now := backedAtNoon(), noon.Add(time.Millisecond)
	tr.noteInfo(listing(layout.Replica{Address: first, Offset: 9}, layout.Replica{Address: second, Offset: 9}), 2)
	tr.noteAcks(noon, noon, 2)
	// A renewal does not wait for the whole round.
	tr.renewalRound, tr.grantRound = tr.grantRound, round{}
	for lease, want := range map[time.Duration]state{time.Minute: unbacked, time.Second: backed} {
		s, _ := tr.judge(now, write{leaseEnds: now.Add(lease), pendingWait: &evidenceCutoff{now, 1}})
		require.Equal(t, want, s, lease)
	}
}

func TestMasterWithABacklogIsNotAloneBelowVoters(t *testing.T) {
	require.Equal(t, unbacked, written(belowOneSentinel(), listing(), 0).stateAt(noon))
	require.Equal(t, alone, written(belowOneSentinel(), layout.Replication{}, 0).stateAt(noon))
}

func TestGrantWaitsForACopyWhileAReplicaIsThere(t *testing.T) {
	for name, c := range map[string]struct {
		voters  int
		replica layout.Replica
		waits   time.Duration // from the write on
	}{
		"Heard":         {1, layout.Replica{Offset: 9, Lag: 1}, time.Hour},
		"Silent":        {1, layout.Replica{Offset: 9, Lag: 2}, 0},
		"Loading":       {1, layout.Replica{}, 0},
		"WithoutALag":   {1, layout.Replica{Offset: 9, Lag: -1}, time.Second},
		"WithoutVoters": {0, layout.Replica{Offset: 9, Lag: 2}, 7 * time.Second},
	} {
		tr := written(Membership{Size: c.voters}, listing(c.replica), 0)
		tr.noteAcks(noon, noon, 1)
		tr.noteAcks(noon.Add(time.Second), noon, 0)
		for after := time.Duration(0); after < 10*time.Second; after += time.Second {
			require.Equal(t, after >= c.waits, tr.enoughCopies(noon.Add(after)), "%s after %v", name, after)
		}
	}
}

func TestDroppedReplicaWithoutVotersIsAwaitedUntilItAnswers(t *testing.T) {
	tr := written(Membership{Peers: []layout.Peer{peer(first)}}, listing(layout.Replica{Address: first, Offset: 9}), 0)
	tr.noteInfo(listing(), 0)
	tr.grantRound.number++
	_, err := tr.judge(noon, write{})
	require.ErrorIs(t, err, errReplicaSilent)
	tr.noteRole(noon, first, noon, layout.Role{})
	_, err = tr.judge(noon, write{})
	require.NoError(t, err)
}

func TestMasterIsAskedWhoHasAWriteWhileAReplicaIsAway(t *testing.T) {
	one, away := layout.Replica{Address: first, Offset: 9}, peer(second)
	tr := written(belowOneSentinel(peer(first)), listing(one), 1)
	require.True(t, tr.ackCountSuffices(1))
	tr.noteInfo(listing(one, layout.Replica{Address: second, Offset: 9}), 2)
	tr.noteInfo(listing(one), 1)
	tr.forget()
	require.False(t, tr.ackCountSuffices(1), "the master has listed another one")

	away.Down = true
	tr = written(belowOneSentinel(peer(first), away), listing(one), 1)
	tr.forget()
	require.False(t, tr.ackCountSuffices(1), "the sentinels know another one")
}

func TestReportsOfAFailoverEnd(t *testing.T) {
	tr := backedAtNoon()
	tr.votes["a"] = Vote{Failover: true, queried: noon}
	require.ErrorIs(t, tr.failover(noon, write{}), errFailover)
	require.NoError(t, tr.failover(noon.Add(voteValidity), write{}))

	tr.gracePeriod, tr.roles[second] = time.Minute, peerReply{promoted: noon}
	soon := noon.Add(2 * voteValidity)
	require.ErrorIs(t, tr.failover(soon, write{}), errPromoted)
	require.NoError(t, tr.failover(soon, write{leaseEnds: soon.Add(time.Minute)}), "a renewal")
	require.NoError(t, tr.failover(noon.Add(time.Minute), write{}))
}

func TestBystanderFillsUpADemandButStandsInForNoReplica(t *testing.T) {
	never, info := peer(second), listing(layout.Replica{Address: second, Offset: 9})
	never.NeverPromoted = true
	only, beside := written(belowOneSentinel(never), info, 1), written(belowOneSentinel(peer(first), never), info, 1)
	only.required, beside.required = 1, 1
	require.Equal(t, complete, only.stateAt(noon))
	require.True(t, only.enoughCopies(noon))
	require.False(t, beside.enoughCopies(noon))
}
