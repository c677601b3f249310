package replication

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

const first, second = "127.2.0.1:1", "127.2.0.2:1"

func peer(address string) layout.Peer { return layout.Peer{Address: address, Announced: address} }

func listing(offsets ...layout.Replica) layout.Replication {
	for i := range offsets {
		offsets[i].Online = true
	}
	return layout.Replication{History: "a", Backlog: true, Replicas: offsets}
}

// written is a tracker after a write at noon, and after a round of queries without a reply.
func written(r Membership, info layout.Replication, acks int) *tracker {
	t := newTracker(config.Config{Timeout: 3 * time.Second})
	t.noteMembership(&r)
	t.noteInfo(info, 0)
	t.noteInfo(info, acks)
	t.noteAcks(noon, noon, acks)
	t.roundsBegun, t.grantRound = 1, round{1, noon}
	return &t
}

func (t *tracker) stateAt(now time.Time) state {
	s, _ := t.judge(now, write{})
	return s
}

func TestHalfOfTheVotersBackAMaster(t *testing.T) {
	before, others := noon.Add(-time.Millisecond), map[string]time.Time{"b": noon}
	for name, c := range map[string]struct {
		size  int
		votes map[string]Vote
		want  state
	}{
		"OneOfTwo":         {2, map[string]Vote{"a": {Heard: noon}}, backed},
		"OneOfThree":       {3, map[string]Vote{"a": {Heard: noon}}, unbacked},
		"ThreeOfSeven":     {7, map[string]Vote{"a": {Heard: noon}, "b": {Heard: noon}, "c": {Heard: noon}}, unbacked},
		"BeforeTheWrite":   {1, map[string]Vote{"a": {Heard: before}}, unbacked},
		"ThroughAnother":   {3, map[string]Vote{"a": {Heard: noon, Others: others}}, backed},
		"OwnWordDecides":   {3, map[string]Vote{"a": {Heard: noon, Others: others}, "b": {}}, unbacked},
		"OneIsFailingOver": {3, map[string]Vote{"a": {Heard: noon}, "b": {Heard: noon}, "c": {Failover: true}}, replaced},
	} {
		tr := written(Membership{Mode: config.ModeSentinel, Size: c.size, Peers: []layout.Peer{peer(first)}}, listing(), 0)
		for id, v := range c.votes {
			v.By, v.queried = id, noon
			tr.votes[id] = v
		}
		require.Equal(t, c.want, tr.stateAt(noon), name)
		require.NotEqual(t, backed, tr.stateAt(noon.Add(roundValidity)), "%s: the round is old", name)
		tr.grantRound.began = noon.Add(voteValidity + 1)
		require.Equal(t, unbacked, tr.stateAt(tr.grantRound.began), "%s: the votes are old", name)
	}
}

func TestOnlyReplicasThatCouldBePromotedMakeAWriteComplete(t *testing.T) {
	never := peer(second)
	never.NeverPromoted = true
	ahead := func(a, b string) layout.Replication {
		return listing(layout.Replica{Address: a, Offset: 9}, layout.Replica{Address: b, Offset: 5})
	}
	only := listing(layout.Replica{Address: second, Offset: 9})
	for name, c := range map[string]struct {
		mode  config.Mode
		peers []layout.Peer
		info  layout.Replication
		want  state
	}{
		"PriorityZeroIsLate":  {config.ModeSentinel, []layout.Peer{peer(first), never}, ahead(first, second), complete},
		"PriorityZeroIsFirst": {config.ModeSentinel, []layout.Peer{peer(first), never}, ahead(second, first), unbacked},
		"UnannouncedIsLate":   {config.ModeSentinel, []layout.Peer{peer(first)}, ahead(first, second), unbacked},
		"StrangerInItsPlace":  {config.ModeSentinel, []layout.Peer{peer(first)}, only, unbacked},
		"BackupIsLate":        {config.ModeCluster, []layout.Peer{peer(first)}, ahead(first, second), complete},
		"BackupIsFirst":       {config.ModeCluster, []layout.Peer{peer(first)}, ahead(second, first), unbacked},
		"NodeHasTwoAddresses": {config.ModeCluster, []layout.Peer{peer(first)}, only, complete},
		"OffsetIsAlwaysZero":  {config.ModeCluster, nil, listing(layout.Replica{}), complete},
	} {
		require.Equal(t, c.want, written(Membership{Mode: c.mode, Size: 3, Peers: c.peers}, c.info, 1).stateAt(noon), name)
	}
}

func TestDeletedReplicaIsForgottenOnlyAtABackedMaster(t *testing.T) {
	deleted := peer(second)
	deleted.Down = true
	r := Membership{Mode: config.ModeSentinel, Size: 1, Peers: []layout.Peer{peer(first), deleted}}
	tr, late := written(r, listing(layout.Replica{Address: first, Offset: 9}), 1), noon.Add(time.Hour)
	require.False(t, tr.tryForgetMissing(noon))
	require.Equal(t, unbacked, tr.stateAt(late))
	tr.votes["a"] = Vote{By: "a", Heard: noon, queried: noon}
	require.True(t, tr.tryForgetMissing(noon))
	require.Equal(t, complete, tr.stateAt(late), "the sentinels are not needed any more")
	r.Peers = []layout.Peer{peer(first), peer(second)}
	tr.noteMembership(&r)
	require.Equal(t, unbacked, tr.stateAt(late), "a sentinel reaches it again")
}

func TestSilentReplicaOfPriorityZeroMakesNoWriteComplete(t *testing.T) {
	r := Membership{Mode: config.ModeSentinel, Size: 3, Peers: []layout.Peer{{Announced: first, NeverPromoted: true}}}
	for lag, want := range []state{complete, complete, unbacked} {
		require.Equal(t, want, written(r, listing(layout.Replica{Address: first, Offset: 9, Lag: lag}), 0).stateAt(noon))
	}
}

func TestFormerAddressOfAReplicaIsNotDemanded(t *testing.T) {
	r := Membership{Mode: config.ModeSentinel, Size: 3, Peers: []layout.Peer{peer(first), {Announced: second, NeverPromoted: true}}}
	tr := written(r, listing(layout.Replica{Address: first, Offset: 9}, layout.Replica{Address: second, Offset: 9}), 2)
	tr.required, tr.forgotten["127.2.0.3:1"] = 2, true
	require.True(t, tr.enoughCopies(noon))
}

func TestReplicaThatGoesMissingAsAnotherReturnsIsANewDoubt(t *testing.T) {
	for offset, want := range map[int64]state{5: backed, 20: unbacked} {
		tr := written(Membership{Size: 1}, listing(layout.Replica{Address: first, Offset: 9}, layout.Replica{Address: second, Offset: 5}), 1)
		tr.votes["a"] = Vote{By: "a", Heard: noon, queried: noon}
		next, now := listing(layout.Replica{Address: first, Offset: 10}, layout.Replica{Address: second, Offset: offset}), noon.Add(time.Millisecond)
		slices.SortFunc(next.Replicas, func(a, b layout.Replica) int { return cmp.Compare(b.Offset, a.Offset) })
		tr.noteInfo(next, 1)
		tr.noteAcks(now, now, 1)
		require.Equal(t, want, tr.stateAt(now))
	}
}

// A demoted master takes its successor's replication id. So it seems to have no replicas, and its
// successor no longer seems promoted.
func TestRenewalDoesNotCountAtADemotedMaster(t *testing.T) {
	renewal := write{leaseEnds: noon.Add(30 * time.Second)}
	for name, peers := range map[string][]layout.Peer{"OneAddress": nil, "Replicated": {peer(first)}} {
		tr := written(Membership{Peers: peers}, listing(layout.Replica{Address: first, Offset: 1}), 1)
		tr.noteInfo(layout.Replication{History: "b", Demoted: true}, 0)
		tr.roundsBegun, tr.renewalRound = 2, round{2, noon}
		_, err := tr.judge(noon, renewal)
		require.ErrorIs(t, err, errFailover, name)

		tr.noteInfo(layout.Replication{History: "c"}, 0)
		tr.roundsBegun, tr.renewalRound = 3, round{3, noon}
		_, err = tr.judge(noon, renewal)
		require.NoError(t, err, "%s: the server is a master again", name)
	}
}
