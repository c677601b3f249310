package replication

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

func TestBackupIsNoAliasOfAFailingReplica(t *testing.T) {
	view := func(by string, down bool) layout.View {
		p := layout.Peer{ID: "r", Address: first, Announced: first, Down: down}
		return layout.View{By: by, Claims: []layout.Claim{{Master: "m"}}, Replicas: map[string][]layout.Peer{"m": {p}}}
	}
	info := listing(layout.Replica{Address: second, Offset: 9})
	after := func(views ...layout.View) *tracker {
		return written(Membership{Mode: config.ModeCluster, Size: 3, Peers: layout.PeersOf("m", views, nil)}, info, 1)
	}
	require.Equal(t, complete, after(view("m", false), view("n", true)).stateAt(noon), "a replica behind a NAT")
	for name, views := range map[string][]layout.View{
		"all masters suspect it":              {view("m", true), view("n", true), view("o", true)},
		"the same, and the client reaches it": {view("m", true), view("n", true), view("o", true), view("r", false)},
		"its master suspects it":              {view("m", true), view("n", false), view("o", false)},
	} {
		tr := after(views...)
		tr.required = 1
		require.NotEqual(t, complete, tr.stateAt(noon), name)
		require.False(t, tr.enoughCopies(noon), name)
	}
}

func TestListIsReadWithEachWriteWhileAReplicaIsNotInIt(t *testing.T) {
	for mode, voters := range map[config.Mode]int{config.ModeCluster: 3, config.ModeSentinel: 3, config.ModeMasterSlave: 0} {
		known := Membership{Mode: mode, Size: voters, Peers: []layout.Peer{peer(first)}}
		if voters > 0 {
			require.True(t, written(known, listing(layout.Replica{Address: first, Offset: 9}), 1).ackCountSuffices(1), mode)
		}
		require.False(t, written(known, listing(layout.Replica{Address: second, Offset: 9}), 1).ackCountSuffices(1), mode)
	}
}
