package layout

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSentinelWithoutAReportHasNoWordOnThePriority(t *testing.T) {
	never, usual, unknown := Peer{Announced: "r", NeverPromoted: true}, Peer{Announced: "r"}, Peer{Announced: "r", Unreported: true}
	for name, c := range map[string]struct {
		said, before []Peer
		never        bool
	}{
		"FirstKnows":  {[]Peer{never, unknown}, nil, true},
		"LastKnows":   {[]Peer{unknown, never}, nil, true},
		"TheyDiffer":  {[]Peer{never, unknown, usual}, nil, false},
		"KnownBefore": {[]Peer{unknown}, []Peer{never}, true},
		"Changed":     {[]Peer{usual, unknown}, []Peer{never}, false},
		"NobodyKnows": {[]Peer{unknown}, nil, false},
	} {
		var views []View
		for _, p := range c.said {
			views = append(views, View{Claims: []Claim{{Master: "m"}}, Replicas: map[string][]Peer{"m": {p}}})
		}
		require.Equal(t, c.never, PeersOf("m", views, c.before)[0].NeverPromoted, name)
	}
}

func TestOnlyTheMasterEndsItsSuspicionOfAReplica(t *testing.T) {
	for by, cutOff := range map[string]bool{"m": false, "r": true} {
		v := View{By: by, Claims: []Claim{{Master: "m"}}, Replicas: map[string][]Peer{"m": {{ID: "r"}}}}
		require.Equal(t, cutOff, PeersOf("m", []View{v}, []Peer{{ID: "r", CutOff: true}})[0].CutOff, by)
	}
}
