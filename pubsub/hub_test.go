package pubsub_test

import (
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/pubsub"
)

func TestNoConnectionIsOpenedBeforeTheFirstJoin(t *testing.T) {
	f := start(t, setup{})
	before := len(f.Clients(t, ""))
	h := f.hub(t, pubsub.Options{})
	require.Equal(t, pubsub.Stats{}, h.Stats())
	require.Len(t, f.Clients(t, ""), before)

	joined(t, h, "news")
	require.Equal(t, pubsub.Stats{Channels: 1, Members: 1, Confirmed: 1, Connected: true}, h.Stats())
	require.Len(t, f.Clients(t, "pubsub"), 1)
}

func TestAHubWithoutConnectIsAProgrammingError(t *testing.T) {
	require.PanicsWithValue(t, "pubsub: Options.Connect is nil; provide a function that opens a dedicated connection",
		func() { pubsub.New(pubsub.Options{}) })
}

func TestMessagesBeforeTheWaitMergeIntoOneWakeUp(t *testing.T) {
	everywhere(t, func(t *testing.T, f fixture) {
		h := f.hub(t, pubsub.Options{})
		s, last := joined(t, h, "news"), joined(t, h, "last")
		for range 3 {
			f.publish("news", "0")
		}
		f.publish("last", "0")
		awaitWake(t, last) // there is one connection, so the earlier messages have arrived

		require.True(t, woken(s), "the wake-up was lost")
		require.False(t, woken(s), "there was more than one wake-up")
	})
}

func TestAMessageWakesEveryMemberOfItsChannelOnly(t *testing.T) {
	everywhere(t, func(t *testing.T, f fixture) {
		h := f.hub(t, pubsub.Options{})
		other, left := joined(t, h, "other"), joined(t, h, "news")
		var members []*pubsub.Subscription
		for range 10 {
			members = append(members, joined(t, h, "news"))
		}
		left.Leave()
		for _, message := range []string{"0", "1"} {
			f.publish("news", message)
			for _, s := range members {
				awaitWake(t, s)
			}
		}
		require.False(t, woken(other))
		require.False(t, woken(left))
		require.False(t, left.Confirmed())
	})
}

// Events before a Join do not wake, so a waiter asks whether there were any.
func TestNewMemberKnowsWhetherItMissedAnEvent(t *testing.T) {
	f := start(t, setup{})
	h := f.hub(t, pubsub.Options{Linger: time.Minute})
	began := time.Now()
	joined(t, h, "news").Leave()
	require.True(t, h.Join("news").HeardSince(began), "the confirmation")
	confirmed := time.Now()
	late := h.Join("news")
	require.False(t, late.HeardSince(confirmed))
	f.publish("news", "0")
	awaitWake(t, late)
	require.True(t, h.Join("news").HeardSince(confirmed), "the message")
}

func TestMembersShareOneSubscription(t *testing.T) {
	f := start(t, setup{})
	h := f.hub(t, pubsub.Options{Linger: time.Minute})
	first := joined(t, h, "news")
	for range 100 {
		s := h.Join("news")
		require.True(t, s.Confirmed())
		require.False(t, woken(s), "events before the Join don't wake")
		s.Leave()
		s.Leave()
	}
	first.Leave()
	require.True(t, h.Join("news").Confirmed(), "the subscription lingers")
	require.Equal(t, int64(1), f.CommandStats(t)["subscribe"])
	require.Zero(t, f.CommandStats(t)["unsubscribe"])
	require.Equal(t, 1, h.Stats().Members)
}

// Many waiters share five names, and each also uses names of its own. Every third one leaves while
// its SUBSCRIBE may be on its way.
func TestNothingRemainsOfThousandsOfNames(t *testing.T) {
	everywhere(t, func(t *testing.T, f fixture) {
		h := f.hub(t, pubsub.Options{Linger: 10 * time.Millisecond})
		var workers sync.WaitGroup
		for worker := range 50 {
			workers.Go(func() {
				for i := range 200 {
					name := fmt.Sprint("shared:", (worker+i)%5)
					if i%2 == 0 {
						name = fmt.Sprint("own:", worker, ":", i)
					}
					s := h.Join(name)
					for i%3 > 0 && !s.Confirmed() && s.Err() == nil {
						<-s.Wake()
					}
					if err := s.Err(); err != nil {
						t.Error(err)
					}
					s.Leave()
				}
			})
		}
		workers.Wait()
		awaitEmpty(t, f, h)
	})
}

func TestThousandsOfChannelsShareOneConnection(t *testing.T) {
	f := start(t, setup{})
	h := f.hub(t, pubsub.Options{})
	joined(t, h, "first")
	goroutines := runtime.NumGoroutine()

	members := make([]*pubsub.Subscription, size.Of(10_000, 100_000))
	began := time.Now()
	for i := range members {
		members[i] = h.Join(fmt.Sprint("redisson_lock__channel:{order:", i, "}"))
	}
	awaitConfirmed(t, members...)
	t.Logf("all confirmed after %v", time.Since(began))
	require.Less(t, runtime.NumGoroutine(), goroutines+100, "a goroutine per channel") // pings have some
	require.Len(t, f.Clients(t, "pubsub"), 1)
	require.Equal(t, len(members)+1, h.Stats().Confirmed)

	began = time.Now()
	for _, s := range members {
		s.Leave()
	}
	joined(t, h, "late")
	t.Logf("a Join after all Leaves was confirmed after %v", time.Since(began))
	eventually(t, func() bool { return h.Stats().Channels == 2 }, "the table is not empty")
	eventually(t, func() bool { return slices.Equal(f.channels(), []string{"first", "late"}) }, "the server has other channels")
}

func TestCloseFailsAllMembersAndEndsTheConnection(t *testing.T) {
	f := start(t, setup{})
	h := f.hub(t, pubsub.Options{Linger: time.Minute})
	s := joined(t, h, "news")
	joined(t, h, "lingering").Leave()
	h.Close()
	for _, s := range []*pubsub.Subscription{s, h.Join("late")} {
		awaitWake(t, s)
		require.ErrorIs(t, s.Err(), pubsub.ErrClosed)
		require.False(t, s.Confirmed())
		s.Leave()
	}
	require.Equal(t, pubsub.Stats{}, h.Stats())
	eventually(t, func() bool { return len(f.Clients(t, "pubsub")) == 0 }, "the connection is still open")
	h.Close()
}

// With RESP2, rueidis would keep the subscriptions of a connection that returns to its pool.
func TestAUsedConnectionDoesNotReturnToThePool(t *testing.T) {
	for _, resp2 := range []bool{false, true} {
		t.Run(fmt.Sprint("RESP2=", resp2), func(t *testing.T) {
			f := start(t, setup{resp2: resp2})
			for range 3 {
				h := f.hub(t, pubsub.Options{})
				joined(t, h, "news")
				h.Close()
				eventually(t, func() bool { return len(f.Clients(t, "pubsub")) == 0 }, "still subscribed")
			}
			require.NoError(t, f.client.Dedicated(func(d rueidis.DedicatedClient) error {
				return d.Do(t.Context(), d.B().Ping().Build()).Error()
			}))
		})
	}
}
