package layout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEncounter_Verdicts(t *testing.T) {
	old := Identity{RunID: "1", History: "A"}
	follower := Identity{RunID: "2", History: "A", Replica: true}
	promoted := Identity{RunID: "2", History: "B", Continues: "A"}
	demoted := Identity{RunID: "1", History: "B", Continues: "A", Replica: true}
	stranger := Identity{RunID: "3", History: "C"}
	here, there := Identity{Host: "here"}, Identity{Host: "there"}
	for name, c := range map[string]struct {
		Encounter
		want Verdict
	}{
		"a first replica changes the history": {Encounter{Known: old, Met: Identity{RunID: "1", History: "X"}}, Same},
		"demoted":                             {Encounter{Known: old, Met: demoted, Connected: true}, Same},
		"successor":                           {Encounter{Known: old, Met: promoted, Connected: true, BothListed: true}, Move},
		"master of a replica":                 {Encounter{Known: demoted, Met: promoted, Connected: true}, Move},
		"predecessor":                         {Encounter{Known: promoted, Met: old, Connected: true}, Predecessor},
		"predecessor after a break":           {Encounter{Known: promoted, Met: old, LastResort: true}, Predecessor},
		"predecessor for good":                {Encounter{Known: promoted, Met: old, Connected: true, WentBack: true, Test: OtherKeys}, Move},
		"restart":                             {Encounter{Known: old, Met: stranger}, Move},
		"replica beside the master":           {Encounter{Known: old, Met: follower, Connected: true, LastResort: true, Test: OtherKeys}, Stay},
		"replica after a break":               {Encounter{Known: old, Met: follower}, Stay},
		"only a replica":                      {Encounter{Known: old, Met: follower, LastResort: true}, Move},
		"stranger":                            {Encounter{Known: old, Met: stranger, Connected: true}, NeedsTest},
		"another shard of a proxy":            {Encounter{Known: old, Met: stranger, Connected: true, Test: SameKeys}, Same},
		"new instance":                        {Encounter{Known: old, Met: stranger, Connected: true, Test: OtherKeys, Repeated: true}, Move},
		"new instance at another host":        {Encounter{Known: here, Met: there, Connected: true, Test: OtherKeys}, Move},
		"second master of a balancer":         {Encounter{Known: old, Met: stranger, Connected: true, Test: OtherKeys}, Rival},
		"new instance that is full":           {Encounter{Known: old, Met: stranger, Connected: true, Test: NewRefuses}, Stay},
		"second master of a name":             {Encounter{Known: old, Met: stranger, Connected: true, Test: OtherKeys, BothListed: true}, Stay},
		"no run id":                           {Encounter{Known: Identity{History: "A"}, Met: Identity{History: "A"}}, Same},
		"no run id, and a replica":            {Encounter{Known: Identity{History: "A"}, Met: follower}, Stay},
		"no ids":                              {Encounter{Known: here, Met: here, Connected: true}, Same},
		"no ids, and a doubt":                 {Encounter{Known: here, Met: here, Connected: true, Doubted: true}, NeedsTest},
		"no ids, and another host":            {Encounter{Known: here, Met: there}, Move},
		"no ids, and a demoted known":         {Encounter{Known: here, Met: there, Connected: true, Test: KnownRefuses, BothListed: true}, Move},
	} {
		require.Equal(t, c.want, c.Judge(), name)
	}
}

func TestIdentity_AgeIsNeverTooHigh(t *testing.T) {
	now := time.Now()
	for uptime, age := range map[string]time.Duration{"0": 0, "1": 0, "10": 9 * time.Second, "-5": 0} {
		id := ReadIdentity("uptime_in_seconds:"+uptime+"\r\n", "", now)
		require.True(t, id.TellsAge)
		require.Equal(t, age, now.Sub(id.Started), uptime)
	}
	for _, info := range []string{"", "uptime_in_seconds:long", "uptime_in_seconds:9223372036854775807"} {
		require.Equal(t, Identity{Started: now}, ReadIdentity(info, "", now))
	}
}
