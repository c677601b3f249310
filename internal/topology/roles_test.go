package topology

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestRoleIsRead(t *testing.T) {
	require.Equal(t, serverRole{master: true, replicas: 2, history: "aa", continues: "bb"},
		readRole("# Replication\r\nrole:master\r\nconnected_slaves:3\r\nslave0:ip=127.0.0.1,port=1,state=online,offset=1,lag=0\r\n"+
			"slave1:ip=127.0.0.1,port=2,state=wait_bgsave,offset=0,lag=0\r\nslave2:ip=127.0.0.1,port=3,state=online,offset=1,lag=0\r\n"+
			"master_replid:aa\r\nmaster_replid2:bb\r\n"))
	require.Equal(t, serverRole{}, readRole("role:slave\r\nmaster_host:127.0.0.1\r\n"))
}

func master(address, history, continues string) serverRole {
	return serverRole{address: address, master: true, history: history, continues: continues}
}

func replica(address, history string) serverRole {
	return serverRole{address: address, history: history}
}

// Three servers; a is the master, and b its replica.
func TestMasterIsReplacedWhenItHasDeniedOrIsSilent(t *testing.T) {
	const timeout = 3 * time.Second
	a, b := master("a", "A", ""), replica("b", "A")
	promoted, former := master("b", "B", "A"), master("c", "C", "")
	for name, c := range map[string]struct {
		answers []serverRole
		silence time.Duration
		master  string
		fails   bool
	}{
		"ItAnswers":                         {[]serverRole{a}, 0, "a", false},
		"AFormerMasterIsQuicker":            {[]serverRole{former, b}, 0, "a", true},
		"AFormerMasterAndSilence":           {[]serverRole{former, b}, timeout, "a", true},
		"APromotedReplicaBeforeTheTimeout":  {[]serverRole{promoted}, timeout - 1, "a", true},
		"APromotedReplicaAfterTheTimeout":   {[]serverRole{promoted, former}, timeout, "b", false},
		"ItSaysThatItIsAReplica":            {[]serverRole{replica("a", "A"), promoted, former}, 0, "b", false},
		"ItFollowsTheOther":                 {[]serverRole{replica("a", "D"), master("c", "D", "")}, 0, "c", false},
		"TwoMastersAndItStays":              {[]serverRole{a, promoted, former}, timeout, "a", false},
		"MostServersFollowTheOther":         {[]serverRole{a, promoted, replica("c", "B")}, 0, "b", false},
		"ItHasRestarted":                    {[]serverRole{master("a", "E", "A"), former}, 0, "a", false},
		"NobodySaysThatItIsAMaster":         {[]serverRole{b}, forget, "a", true},
		"OnlyAStrangerIsThere":              {[]serverRole{former}, forget - 1, "a", true},
		"OnlyAStrangerIsThereForLong":       {[]serverRole{former}, forget, "c", false},
		"AServiceThatDoesNotTellItsHistory": {[]serverRole{master("b", "", "")}, timeout, "b", false},
	} {
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			now := &mastership{master: a}
			next, err := now.next(inquiry[serverRole]{answers: c.answers, began: began, ended: began.Add(c.silence), configured: 3}, timeout, forget)
			require.Equal(t, c.fails, err != nil, "%v", err)
			require.Equal(t, c.master, next.master.address)
			require.Equal(t, c.fails, !next.doubted.IsZero())
		})
	}
}

func TestFirstMasterIsTheOneThatMostServersFollow(t *testing.T) {
	a, b, former := master("a", "A", ""), replica("b", "A"), master("c", "C", "")
	withReplica := former
	withReplica.replicas = 1
	for name, c := range map[string]struct {
		answers  []serverRole
		complete bool
		master   string
	}{
		"MajorityIsEnough":          {[]serverRole{a, b}, false, "a"},
		"OneOfThreeSoFar":           {[]serverRole{former}, false, ""},
		"OneOfThreeAndNoMoreToCome": {[]serverRole{former}, true, "c"},
		"MostFollowed":              {[]serverRole{former, a, b}, true, "a"},
		"MostReplicas":              {[]serverRole{a, withReplica}, true, "c"},
		"TwoAlike":                  {[]serverRole{a, former}, true, ""},
		"OneWithTwoAddresses":       {[]serverRole{a, master("d", "A", "")}, true, "a"},
		"NoMaster":                  {[]serverRole{b}, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			first, err := (*mastership)(nil).next(inquiry[serverRole]{answers: c.answers, configured: 3, complete: c.complete}, 0, 0)
			if c.master == "" {
				require.ErrorIs(t, err, errNoMasterThere)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.master, first.master.address)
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
		all := []serverRole{master("1", "A", ""), replica("2", "A"), replica("3", "A"), replica("4", "A"), replica("5", "A")}
		newest, clock := 0, time.Now()
		now := &mastership{master: all[0]}
		for range rapid.IntRange(1, len(histories)-1).Draw(t, "rounds") {
			if rapid.Bool().Draw(t, "promote") {
				newest++
				s := &all[rapid.IntRange(0, servers-1).Draw(t, "promoted")]
				*s = master(s.address, histories[newest:newest+1], s.history)
			}
			for range rapid.IntRange(0, 2).Draw(t, "follow") {
				s := &all[rapid.IntRange(0, servers-1).Draw(t, "follower")]
				if s.history != histories[newest:newest+1] {
					*s = replica(s.address, histories[newest:newest+1])
				}
			}
			answers := rapid.Permutation(all).Draw(t, "order")[:rapid.IntRange(0, servers).Draw(t, "answers")]
			followers := make(map[string]int)
			for _, s := range answers {
				followers[s.history]++
			}
			began := clock
			clock = clock.Add(time.Duration(rapid.IntRange(0, 2000).Draw(t, "took")) * time.Millisecond)
			next, _ := now.next(inquiry[serverRole]{answers: answers, began: began, ended: clock, configured: servers}, time.Second, time.Hour)
			if next.master.history < now.master.history && 2*followers[next.master.history] <= servers {
				t.Fatalf("back from %v to %v by %v", now.master, next.master, answers)
			}
			for _, s := range answers {
				if s.master && 2*followers[s.history] > servers && s.address != next.master.address {
					t.Fatalf("at %v although most servers follow %v", next.master, s)
				}
			}
			now = next
		}
	})
}
