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
	stranger := Identity{RunID: "3", History: "C", Continues: "0"}
	here, there := Identity{Host: "here"}, Identity{Host: "there"}
	for name, c := range map[string]struct {
		Encounter
		want Verdict
	}{
		"a first replica changes the history": {Encounter{Known: old, Met: Identity{RunID: "1", History: "X"}}, Same},
		"demoted":                             {Encounter{Known: old, Met: demoted, Connected: true}, Same},
		"successor":                           {Encounter{Known: old, Met: promoted, Connected: true, BothListed: true}, Move},
		"master of a replica":                 {Encounter{Known: demoted, Met: promoted, Connected: true}, Move},
		"predecessor":                         {Encounter{Known: promoted, Met: old, Connected: true}, Rival},
		"predecessor after a break":           {Encounter{Known: promoted, Met: old, LastResort: true}, Rival},
		"predecessor for good":                {Encounter{Known: promoted, Met: old, Connected: true, Alone: failbackAfter, Test: OtherKeys}, Move},
		"restart":                             {Encounter{Known: old, Met: stranger}, Move},
		"replica beside the master":           {Encounter{Known: old, Met: follower, Connected: true, LastResort: true, Test: OtherKeys}, Stay},
		"replica after a break":               {Encounter{Known: old, Met: follower}, Stay},
		"only a replica":                      {Encounter{Known: old, Met: follower, LastResort: true}, Move},
		"stranger":                            {Encounter{Known: old, Met: stranger, Connected: true}, NeedsTest},
		"another shard of a proxy":            {Encounter{Known: old, Met: stranger, Connected: true, Test: SameKeys}, Same},
		"new instance":                        {Encounter{Known: old, Met: stranger, Connected: true, Test: OtherKeys, Alone: failbackAfter}, Move},
		"new instance at another host":        {Encounter{Known: here, Met: there, Connected: true, Test: OtherKeys}, Move},
		"second master of a balancer":         {Encounter{Known: old, Met: stranger, Connected: true, Test: OtherKeys}, Rival},
		"new instance that is full":           {Encounter{Known: old, Met: stranger, Connected: true, Test: NewRefuses}, Stay},
		"second master of a name":             {Encounter{Known: old, Met: stranger, Connected: true, Test: OtherKeys, BothListed: true}, Rival},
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

func TestEncounter_RestartedProcessIsNoSuccessor(t *testing.T) {
	now := time.Now()
	old, roster := Identity{RunID: "1", History: "A"}, ReplicaList{Listed: now, HadReplicas: true, Incomplete: true}
	promoted := Identity{RunID: "2", History: "B", Continues: "A", TellsAge: true, Started: now}
	restarted := promoted
	restarted.Started = now.Add(time.Millisecond)
	elsewhere, ageless, silent := restarted, restarted, promoted
	elsewhere.Host, ageless.TellsAge, silent.Continues = "there", false, ""
	for name, c := range map[string]struct {
		Encounter
		want Verdict
	}{
		"promoted":                          {Encounter{Met: promoted, Connected: true}, Move},
		"promoted, and hides its age":       {Encounter{Met: ageless, Connected: true}, Move},
		"promoted, and hides its origin":    {Encounter{Met: silent, Connected: true, Test: OtherKeys}, Move},
		"promoted after a death":            {Encounter{Met: promoted, Unasked: true}, Move},
		"restarted":                         {Encounter{Met: restarted, Connected: true, Test: OtherKeys}, Rival},
		"the master needs the replica":      {Encounter{Met: restarted, Connected: true, Test: KnownRefuses}, Rival},
		"alone for a while":                 {Encounter{Met: restarted, Connected: true, Test: OtherKeys, Alone: failbackAfter - 1}, Rival},
		"alone for long":                    {Encounter{Met: restarted, Connected: true, Test: OtherKeys, Alone: failbackAfter}, Move},
		"a name has both":                   {Encounter{Met: elsewhere, Connected: true, Test: OtherKeys, BothListed: true}, Rival},
		"a name has dropped the master":     {Encounter{Met: elsewhere, Connected: true, Test: OtherKeys}, Move},
		"a name has moved beyond a tunnel":  {Encounter{Met: restarted, Connected: true, Test: OtherKeys, NameMoved: true}, Move},
		"only the connection may be broken": {Encounter{Met: restarted, Unasked: true}, Rival},
		"no try has met the master":         {Encounter{Met: restarted, Unasked: true, LastResort: true}, Inherit},
		"no check has met the master":       {Encounter{Met: restarted, Unasked: true, Alone: goneAfter}, Inherit},
		"the master is silent":              {Encounter{Met: restarted}, Inherit},
	} {
		c.Known, c.ReplicaList = old, roster
		require.Equal(t, c.want, c.Judge(), name)
	}
	follower := Identity{RunID: "4", History: "A", Replica: true}
	require.Equal(t, Inherit, Encounter{Known: follower, Met: restarted, ReplicaList: roster, Connected: true}.Judge())
	heir := Encounter{Known: Identity{RunID: "3", History: "C", Continues: "A"}, Met: promoted, ReplicaList: roster, Connected: true, Test: OtherKeys}
	require.Equal(t, Rival, heir.Judge())
	heir.ReplicaList.Inherited = "A"
	require.Equal(t, Move, heir.Judge())
}

func TestEncounter_OriginCountsMoreThanAge(t *testing.T) {
	now := time.Now()
	young := now.Add(time.Second)
	promoted := Identity{RunID: "2", History: "B", Continues: "A", Origin: OriginReplica, Started: young}
	stale := Identity{RunID: "2", History: "B", Continues: "A", Origin: OriginMaster}
	empty := Identity{RunID: "2", History: "B", Continues: "0", Origin: OriginMaster, Started: young}
	independent := Identity{RunID: "2", History: "B", Continues: "0", Origin: OriginMaster}
	replicated := ReplicaList{HadReplicas: true}
	for name, c := range map[string]struct {
		Encounter
		want Verdict
	}{
		"young successor":                  {Encounter{Met: promoted, Connected: true}, Move},
		"young successor of a dead master": {Encounter{Met: promoted}, Move},
		"old copy":                         {Encounter{Met: stale, Connected: true, Test: OtherKeys}, Rival},
		"old copy of a dead master":        {Encounter{Met: stale}, Inherit},
		"old copy that is alone for long":  {Encounter{Met: stale, Connected: true, Test: OtherKeys, Alone: failbackAfter}, Move},
		"refusal beside a copy":            {Encounter{Met: stale, Connected: true, Test: KnownRefuses}, Rival},
		"refusal beside an empty replica":  {Encounter{Met: empty, ReplicaList: replicated, Connected: true, Test: KnownRefuses}, Rival},
		"refusal without any replica":      {Encounter{Met: empty, Connected: true, Test: KnownRefuses}, Move},
		"refusal beside an older server":   {Encounter{Met: independent, ReplicaList: replicated, Connected: true, Test: KnownRefuses}, Move},
	} {
		c.Known = Identity{RunID: "1", History: "A"}
		c.Met.TellsAge = true
		c.ReplicaList.Listed = now
		require.Equal(t, c.want, c.Judge(), name)
	}
}

func TestIdentity_OriginIsKnownOnlyFromANumberOrFromRedis6(t *testing.T) {
	for value, want := range map[string]Origin{"0": OriginMaster, "14": OriginReplica, "": OriginUnknown, "-1": OriginUnknown} {
		require.Equal(t, want, ReadOrigin("total_net_repl_input_bytes:"+value+"\r\n"), value)
	}
	require.Equal(t, OriginUnknown, ReadOrigin("sync_full:1\r\n"))
	origin := func(version, continues string) Origin {
		return ReadIdentity("redis_version:"+version, "master_replid2:"+continues, time.Now()).Origin
	}
	require.Equal(t, OriginReplica, origin("6.2.5", "0a0"))
	require.Equal(t, OriginUnknown, origin("6.2.5", "000"))
	require.Equal(t, OriginUnknown, origin("6.2.5", ""))
	require.Equal(t, OriginUnknown, origin("7.0.15", "0a0"))
}

func TestEncounter_RunIDAloneProvesNothingAtAnotherHost(t *testing.T) {
	for history, want := range map[[2]string]Verdict{{"A", "A"}: Same, {"A", "B"}: NeedsTest, {"", ""}: NeedsTest} {
		e := Encounter{
			Known: Identity{Host: "here", RunID: "1", History: history[0]},
			Met:   Identity{Host: "there", RunID: "1", History: history[1]}, Connected: true,
		}
		require.Equal(t, want, e.Judge(), history)
		if want == NeedsTest {
			e.Test = SameKeys
			require.Equal(t, Same, e.Judge())
			e.Test = OtherKeys
			require.Equal(t, Move, e.Judge())
		}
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
