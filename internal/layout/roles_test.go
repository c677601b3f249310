package layout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestRoleIsRead(t *testing.T) {
	require.Equal(t, Role{Master: true, Replicas: 2, History: "aa", Continues: "bb"},
		ReadRole("# Replication\r\nrole:master\r\nconnected_slaves:3\r\nslave0:ip=127.0.0.1,port=1,state=online,offset=1,lag=0\r\n"+
			"slave1:ip=127.0.0.1,port=2,state=wait_bgsave,offset=0,lag=0\r\nslave2:ip=127.0.0.1,port=3,state=online,offset=1,lag=0\r\n"+
			"master_replid:aa\r\nmaster_replid2:bb\r\n"))
	require.Equal(t, Role{}, ReadRole("role:slave\r\nmaster_host:127.0.0.1\r\n"))
}

func master(address, history, continues string) Role {
	return Role{Address: address, Master: true, History: history, Continues: continues}
}

func replica(address, history string) Role {
	return Role{Address: address, History: history}
}

// Three servers; a is the master, and b its replica.
func TestMasterIsReplacedWhenItHasDeniedOrIsSilent(t *testing.T) {
	const timeout = 3 * time.Second
	a, b := master("a", "A", ""), replica("b", "A")
	promoted, former := master("b", "B", "A"), master("c", "C", "")
	for name, c := range map[string]struct {
		answers []Role
		silence time.Duration
		master  string
		fails   bool
	}{
		"ItAnswers":                         {[]Role{a}, 0, "a", false},
		"AFormerMasterIsQuicker":            {[]Role{former, b}, 0, "a", true},
		"AFormerMasterAndSilence":           {[]Role{former, b}, timeout, "a", true},
		"APromotedReplicaBeforeTheTimeout":  {[]Role{promoted}, timeout - 1, "a", true},
		"APromotedReplicaAfterTheTimeout":   {[]Role{promoted, former}, timeout, "b", false},
		"ItSaysThatItIsAReplica":            {[]Role{replica("a", "A"), promoted, former}, 0, "b", false},
		"ItFollowsTheOther":                 {[]Role{replica("a", "D"), master("c", "D", "")}, 0, "c", false},
		"TwoMastersAndItStays":              {[]Role{a, promoted, former}, timeout, "a", false},
		"MostServersFollowTheOther":         {[]Role{a, promoted, replica("c", "B")}, 0, "b", false},
		"ItHasRestarted":                    {[]Role{master("a", "E", "A"), former}, 0, "a", false},
		"NobodySaysThatItIsAMaster":         {[]Role{b}, forget, "a", true},
		"OnlyAStrangerIsThere":              {[]Role{former}, forget - 1, "a", true},
		"OnlyAStrangerIsThereForLong":       {[]Role{former}, forget, "c", false},
		"AServiceThatDoesNotTellItsHistory": {[]Role{master("b", "", "")}, timeout, "b", false},
	} {
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			now := &Mastership{Master: a}
			next, err := now.Next(Scan[Role]{Replies: c.answers, Began: began, Ended: began.Add(c.silence), Configured: 3}, timeout, forget)
			require.Equal(t, c.fails, err != nil, "%v", err)
			require.Equal(t, c.master, next.Master.Address)
			require.Equal(t, c.fails, !next.doubted.IsZero())
		})
	}
}

func TestFirstMasterIsTheOneThatMostServersFollow(t *testing.T) {
	a, b, former := master("a", "A", ""), replica("b", "A"), master("c", "C", "")
	withReplica := former
	withReplica.Replicas = 1
	for name, c := range map[string]struct {
		answers  []Role
		complete bool
		master   string
	}{
		"MajorityIsEnough":          {[]Role{a, b}, false, "a"},
		"OneOfThreeSoFar":           {[]Role{former}, false, ""},
		"OneOfThreeAndNoMoreToCome": {[]Role{former}, true, "c"},
		"MostFollowed":              {[]Role{former, a, b}, true, "a"},
		"MostReplicas":              {[]Role{a, withReplica}, true, "c"},
		"TwoAlike":                  {[]Role{a, former}, true, ""},
		"OneWithTwoAddresses":       {[]Role{a, master("d", "A", "")}, true, "a"},
		"NoMaster":                  {[]Role{b}, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			first, err := (*Mastership)(nil).Next(Scan[Role]{Replies: c.answers, Configured: 3, Complete: c.complete}, 0, 0)
			if c.master == "" {
				require.ErrorIs(t, err, ErrNoMasterThere)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.master, first.Master.Address)
		})
	}
}

// Masters are replaced one after the other, and some old ones go on as masters. Whoever answers,
// the client goes to no older one unless most servers follow it, and to the one that most servers
// follow.
func TestMasterNeverGoesBackAndGetsToTheTrueOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const servers = 5
		histories := "ABCDEFGHIJKLMNOPQRSTUVWXYZ" // each master has a later letter than those before
		all := []Role{master("1", "A", ""), replica("2", "A"), replica("3", "A"), replica("4", "A"), replica("5", "A")}
		newest, clock := 0, time.Now()
		now := &Mastership{Master: all[0]}
		for range rapid.IntRange(1, len(histories)-1).Draw(t, "rounds") {
			if rapid.Bool().Draw(t, "promote") {
				newest++
				s := &all[rapid.IntRange(0, servers-1).Draw(t, "promoted")]
				*s = master(s.Address, histories[newest:newest+1], s.History)
			}
			for range rapid.IntRange(0, 2).Draw(t, "follow") {
				s := &all[rapid.IntRange(0, servers-1).Draw(t, "follower")]
				if s.History != histories[newest:newest+1] {
					*s = replica(s.Address, histories[newest:newest+1])
				}
			}
			answers := rapid.Permutation(all).Draw(t, "order")[:rapid.IntRange(0, servers).Draw(t, "answers")]
			followers := make(map[string]int)
			for _, s := range answers {
				followers[s.History]++
			}
			began := clock
			clock = clock.Add(time.Duration(rapid.IntRange(0, 2000).Draw(t, "took")) * time.Millisecond)
			next, _ := now.Next(Scan[Role]{Replies: answers, Began: began, Ended: clock, Configured: servers}, time.Second, time.Hour)
			if next.Master.History < now.Master.History && 2*followers[next.Master.History] <= servers {
				t.Fatalf("back from %v to %v by %v", now.Master, next.Master, answers)
			}
			for _, s := range answers {
				if s.Master && 2*followers[s.History] > servers && s.Address != next.Master.Address {
					t.Fatalf("at %v although most servers follow %v", next.Master, s)
				}
			}
			now = next
		}
	})
}
