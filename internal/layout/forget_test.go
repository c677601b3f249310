package layout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// follow gives the same answers each second, and returns after how long slot 0 is served at an
// address; -1: not within twice the time of forgetting.
func (e *Evidence) follow(address string, answers ...View) (*Evidence, time.Duration) {
	began := time.Now()
	for d := time.Duration(0); d <= 2*forget; d += time.Second {
		e, _ = e.Next(Scan[View]{Replies: answers, Began: began.Add(d), Ended: began.Add(d), Configured: 3, Complete: true}, forget)
		if e.Draft.serving(0) == address {
			return e, d
		}
	}
	return e, -1
}

func TestMasterStaysKnownWhenAllReplicasAreReplaced(t *testing.T) {
	for _, masters := range []deployment{{"m1"}, {"m1", "m2", "m3"}} {
		var claims []Claim
		before, after := masters[:len(masters):len(masters)], masters[:len(masters):len(masters)]
		for i, m := range masters {
			claims, before, after = append(claims, holds(m, uint64(i), i, i)), append(before, m+"old"), append(after, m+"new")
		}
		now, _ := (*Evidence)(nil).follow("m1:1", before.view("m1", claims...))
		now, err := now.Next(Scan[View]{Replies: []View{after.view("m1", claims...)}, Configured: 3}, forget)
		require.NoError(t, err)
		require.Equal(t, "m1:1", now.Draft.serving(0))
	}
}

func TestEpochThatNobodyRepeatsIsForgotten(t *testing.T) {
	t.Run("SlotsOfADeadMasterWereGivenAwayByHand", func(t *testing.T) {
		now, _ := (*Evidence)(nil).follow("b:1", deployment{"a", "b"}.view("a", holds("a", 1, 5, 9), holds("b", 2, 0, 4)))
		_, after := now.follow("a:1", deployment{"a"}.view("a", holds("a", 1, 0, 9)))
		require.Equal(t, forget, after)
	})
	t.Run("SentinelsMonitorTheSameMasterAnew", func(t *testing.T) {
		all := func(c Claim) []View { return []View{three.view("s1", c), three.view("s2", c)} }
		now, _ := (*Evidence)(nil).follow("old:1", all(names("old:1", 5))...)
		now, _ = now.follow("nowhere", all(names("old:1", 0))...)
		_, after := now.follow("new:1", all(names("new:1", 1))...)
		require.Zero(t, after, "the next failover is followed at once")
	})
}

func TestReplicatedMasterThatANewClientWouldNotTakeIsLeft(t *testing.T) {
	old, other := master("a", "A", ""), master("b", "B", "A")
	other.Replicas = 1
	now, began := &Mastership{Master: old}, time.Now()
	for _, step := range []struct {
		after  time.Duration
		master string
	}{{0, "a"}, {forget - 1, "a"}, {forget, "b"}} {
		var err error
		at := began.Add(step.after)
		now, err = now.Next(Scan[Role]{Replies: []Role{old, other}, Began: at, Ended: at, Configured: 2}, time.Second, forget)
		require.NoError(t, err)
		require.Equal(t, step.master, now.Master.Address)
	}
}
