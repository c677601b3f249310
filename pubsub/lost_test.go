package pubsub_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/pubsub"
)

func TestALostConnectionWakesAllMembersAndIsReplaced(t *testing.T) {
	everywhere(t, func(t *testing.T, f fixture) {
		h := f.hub(t, pubsub.Options{Linger: time.Minute})
		members := make([]*pubsub.Subscription, 3000)
		for i := range members {
			members[i] = h.Join(fmt.Sprint("name:", i))
		}
		awaitConfirmed(t, members...)
		joined(t, h, "lingering").Leave()

		for round := range uint64(3) {
			for _, s := range members {
				woken(s)
			}
			require.Equal(t, 1, f.KillPubSub(t))
			for _, s := range members {
				awaitWake(t, s)
			}
			eventually(t, func() bool { return h.Stats().Reconnects == round+1 }, "not connected again")
			awaitConfirmed(t, members...)
			require.Len(t, f.channels(), 3000, "a lingering channel is not subscribed again")
		}
		woken(members[7])
		f.publish("name:7", "0")
		awaitWake(t, members[7])
		require.Len(t, f.Clients(t, "pubsub"), 1)
	})
}

func TestARestartedServerIsSubscribedAgain(t *testing.T) {
	f := start(t, setup{})
	h := f.hub(t, pubsub.Options{})
	staying, leaving := joined(t, h, "staying"), joined(t, h, "leaving")
	f.Kill(t)
	awaitWake(t, staying)
	require.False(t, staying.Confirmed())
	require.NoError(t, staying.Err())
	late := h.Join("late")
	require.False(t, late.Confirmed())
	require.False(t, h.Stats().Connected)
	leaving.Leave()

	f.Restart(t)
	awaitConfirmed(t, staying, late)
	require.Equal(t, []string{"late", "staying"}, f.channels())
}

// A frozen server accepts connections and replies to nothing.
func TestAFrozenServerDoesNotDelayClose(t *testing.T) {
	for name, freeze := range map[string]func(t *testing.T, f fixture, h *pubsub.Hub){
		"before the first connection": func(t *testing.T, f fixture, h *pubsub.Hub) {
			f.Stop(t)
			h.Join("news")
		},
		"before a SUBSCRIBE": func(t *testing.T, f fixture, h *pubsub.Hub) {
			joined(t, h, "news")
			f.Stop(t)
			h.Join("other")
		},
		"before an UNSUBSCRIBE": func(t *testing.T, f fixture, h *pubsub.Hub) {
			s := joined(t, h, "news")
			f.Stop(t)
			s.Leave()
		},
	} {
		for _, resp2 := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s RESP2=%v", name, resp2), func(t *testing.T) {
				virtual(t, func(t *testing.T) {
					f := start(t, setup{resp2: resp2})
					h := f.hub(t, pubsub.Options{})
					freeze(t, f, h)
					began := time.Now()
					h.Close()
					require.Less(t, time.Since(began), 2*time.Second)
					f.Cont(t)
				})
			})
		}
	}
}

// rueidis's ping finds out that no reply comes.
func TestAFrozenServerCountsAsALostConnection(t *testing.T) {
	virtual(t, func(t *testing.T) {
		f := start(t, setup{adapt: func(o *rueidis.ClientOption) {
			o.ConnWriteTimeout = 300 * time.Millisecond
			o.Dialer.KeepAlive = 100 * time.Millisecond
			o.Dialer.Timeout = 300 * time.Millisecond
		}})
		h := f.hub(t, pubsub.Options{})
		s := joined(t, h, "news")
		f.Stop(t)
		late := h.Join("late")
		awaitWake(t, s)
		require.False(t, s.Confirmed())
		f.Cont(t)
		awaitConfirmed(t, s, late)
	})
}

// startCluster starts a cluster of one node, with the slot of "{a}".
func startCluster(t *testing.T, config ...redistest.Option) (f fixture, slot string) {
	f = start(t, setup{sharded: true, config: append(config, redistest.WithConfig("cluster-enabled", "yes"))})
	f.Do(t, "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	eventually(t, func() bool { return serves(f) }, "the cluster does not start")
	return f, f.Do(t, "CLUSTER", "KEYSLOT", "{a}").Text()
}

func serves(f fixture) bool {
	_, err := f.TryDo("SPUBLISH", "{b}", "x")
	return err == nil
}

// When a slot moves away, the server sends sunsubscribe. While the slot has no master, the reply is
// CLUSTERDOWN.
func TestAChannelThatTheServerDropsIsSubscribedAgain(t *testing.T) {
	f, slot := startCluster(t)
	var pauses pauses
	h := f.hub(t, pubsub.Options{Linger: time.Minute, Retry: pauses.schedule})
	s, other := joined(t, h, "{a}news"), joined(t, h, "{b}news")
	joined(t, h, "{a}lingering").Leave()

	f.Do(t, "CLUSTER", "DELSLOTS", slot)
	awaitWake(t, s)
	require.False(t, s.Confirmed())
	require.True(t, other.Confirmed())
	require.False(t, woken(other))
	late := h.Join("{a}late")
	eventually(t, func() bool { return pauses.Load() >= 5 }, "not tried again")
	require.NoError(t, s.Err())
	require.NoError(t, late.Err())

	f.Do(t, "CLUSTER", "ADDSLOTS", slot)
	awaitConfirmed(t, s, late)
	require.Zero(t, h.Stats().Reconnects)
	require.Equal(t, []string{"{a}late", "{a}news", "{b}news"}, f.channels())
	woken(s)
	f.publish("{a}news", "0")
	awaitWake(t, s)
}

// A node that has been taken out of its cluster would refuse for good.
func TestARefusedUnsubscribeEndsTheConnection(t *testing.T) {
	f, slot := startCluster(t, redistest.WithConfig("cluster-allow-pubsubshard-when-down", "no"))
	h := f.hub(t, pubsub.Options{Retry: new(pauses).schedule})
	s, staying := joined(t, h, "{b}news"), joined(t, h, "{b}staying")
	f.Do(t, "CLUSTER", "DELSLOTS", slot)
	eventually(t, func() bool { return !serves(f) }, "the cluster still works")

	s.Leave()
	eventually(t, func() bool { return len(f.channels()) == 0 }, "the server keeps the channel")
	require.Equal(t, 1, h.Stats().Channels)

	f.Do(t, "CLUSTER", "ADDSLOTS", slot)
	awaitConfirmed(t, staying)
	require.Equal(t, []string{"{b}staying"}, f.channels())
}
