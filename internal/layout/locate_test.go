package layout

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNodesOwnAddressDecidesOnlyWhereItWasReached(t *testing.T) {
	// says is the view of a node that was asked at one address, and gives another one for s1.
	says := func(by, at, address string) View {
		v := three.view(by, names("s1", 1))
		v.At, v.Servers["s1"] = at, address
		return v
	}
	stale, behindName := says("s1", "new:1", "s1:1"), says("s1", "a-service:1", "s1:1")
	informed, uninformed := says("s2", "s2:1", "new:1"), says("s3", "s3:1", "s1:1")
	for name, c := range map[string]struct {
		rounds [][]View
		want   string
	}{
		"AnotherNodeKnowsBetter":      {[][]View{{stale, informed}}, "new:1"},
		"AlsoBehindAName":             {[][]View{{behindName, informed}}, "new:1"},
		"OneOfTheOthersIsOutOfDate":   {[][]View{{stale, informed, uninformed}}, "new:1"},
		"ThenTheOthersFallSilent":     {[][]View{{informed}, {behindName, stale}, {stale}}, "new:1"},
		"ThenAnotherLosesTrackOfIt":   {[][]View{{informed}, {stale, says("s2", "s2:1", "")}}, "new:1"},
		"ReachedAtItsOwnAddress":      {[][]View{{says("s1", "new:1", "new:1"), says("s2", "s2:1", "s1:1"), uninformed}}, "new:1"},
		"NobodyContradictsIt":         {[][]View{{says("s1", "a-service:1", "new:1")}}, "new:1"},
		"AllAgreeOnAFurtherAddress":   {[][]View{{says("s1", "s1:1", "new:1"), informed}}, "new:1"},
		"LoadBalancerIsNoOnesAddress": {[][]View{{behindName}}, "s1:1"},
	} {
		t.Run(name, func(t *testing.T) {
			var now *Evidence
			for _, answers := range append([][]View{{uninformed}}, c.rounds...) {
				var err error
				now, err = now.Next(Scan[View]{Replies: answers, Configured: 1}, forget)
				require.NoError(t, err)
			}
			require.Equal(t, c.want, now.Draft.serving(0))
		})
	}
}

func TestRedirectByNameLeadsToWhereTheNodeIsNow(t *testing.T) {
	other, own := three.view("s1", names("s2", 1)), three.view("s2", names("s2", 1))
	other.Servers["s2"], own.At = "new:1", "new:1"
	own.Aliases = map[string]string{"name:1": "s2:1"}
	now, err := (*Evidence)(nil).Next(Scan[View]{Replies: []View{other, own}, Configured: 1}, forget)
	require.NoError(t, err)
	require.Equal(t, "new:1", now.Aliases["name:1"])
}

func TestReplicaIsWhereAnotherNodeSaysThatItIs(t *testing.T) {
	own, other := three.view("s2", names("s1", 1)), three.view("s3", names("s1", 1))
	own.Replicas = map[string][]Peer{"s1": {{ID: "s2", Address: "former:1"}}}
	other.Replicas = map[string][]Peer{"s1": {{ID: "s2", Address: "s2:1"}}}
	for _, views := range [][]View{{own, other}, {other, own}} {
		require.Equal(t, other.Replicas["s1"], PeersOf("s1", views, nil))
	}
}
