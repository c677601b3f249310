package observe_test

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// recorded is an age at which each hold has its record, and oneRound is a little more than the time
// between two rounds.
const (
	recorded = 10*time.Second + 100*time.Millisecond
	oneRound = 5*time.Second + 100*time.Millisecond
)

type inspectable interface {
	Inspect(ctx context.Context) (redlatch.Inspection, error)
}

func holderOf(t *testing.T, l redlatch.Locker) redlatch.Holder {
	t.Helper()
	if permits, is := l.(*semaphore.Expirable); is {
		held, err := permits.Held(t.Context())
		require.NoError(t, err)
		require.NotEmpty(t, held)
		last := held[len(held)-1]
		return redlatch.Holder{Age: last.Age, Process: last.Process, Code: last.Code}
	}
	seen, err := l.(inspectable).Inspect(t.Context())
	require.NoError(t, err)
	require.Len(t, seen.Holders, 1)
	return seen.Holders[0]
}

func requireAge(t *testing.T, l redlatch.Locker, age time.Duration) {
	t.Helper()
	require.InDelta(t, age.Seconds(), holderOf(t, l).Age.Seconds(), 0.5)
}

func isRecord(key string) bool {
	_, is := luacall.LockOfRecord(key)
	return is
}

func recordsAt(t *testing.T, server *redistest.Server) []string {
	t.Helper()
	return slices.DeleteFunc(server.Do(t, "KEYS", "*").Texts(), func(key string) bool { return !isRecord(key) })
}

// onRecords applies an action to the given commands on records, and counts these commands.
func onRecords(relay *redistest.Relay, action redistest.Action, commands ...string) *atomic.Int64 {
	count := new(atomic.Int64)
	relay.OnRequest(func(cmd []string) redistest.Action {
		if slices.Contains(commands, cmd[0]) && isRecord(cmd[1]) {
			count.Add(1)
			return action
		}
		return redistest.Pass()
	})
	return count
}

func relayed(t *testing.T) (*redistest.Server, *redistest.Relay, *redlatch.Client) {
	t.Helper()
	server := redistest.Start(t)
	relay := redistest.NewRelay(t, server)
	return server, relay, fixture.Open(t, relay.URL())
}

func virtually(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	fixture.Virtual(t, test)
}

func takeByHand(t *testing.T, l redlatch.Locker, opts ...redlatch.AcquireOption) *redlatch.Hold {
	t.Helper()
	hold, err := l.Lock(context.Background(), opts...)
	require.NoError(t, err)
	return hold
}

func debitAccount(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

func kindsAndPermits(t *testing.T, permits int) map[string]fixture.MakeLock {
	t.Helper()
	kinds := fixture.EveryKind()
	delete(kinds, "multi") // it has no Inspect
	kinds["permits"] = func(c *redlatch.Client, name string) redlatch.Locker {
		s := semaphore.NewExpirable(c, name)
		_, err := s.TrySetPermits(context.Background(), permits)
		assert.NoError(t, err)
		return s
	}
	return kinds
}

func TestRecordExplainsEachKindOfHolderAlsoAfterItsDeath(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := redistest.Start(t)
		relay := redistest.NewRelay(t, server)
		pod := fixture.Open(t, relay.URL(), func(c *config.Config) { c.OwnerLabel = "shop-go" })
		other, kinds := fixture.Open(t, server.URL()), kindsAndPermits(t, 3)
		for name, kind := range kinds {
			takeByHand(t, kind(pod, name))
			takeByHand(t, redlatch.With(kind(pod, name+":fixed"), redlatch.WithLease(time.Hour)))
			takeByHand(t, multilock.New(kind(pod, name+":member"), rlock.New(pod, name+":second")))
		}
		time.Sleep(3 * time.Minute) // longer than the first record lasts
		relay.Down()
		time.Sleep(15 * time.Second)
		host, err := os.Hostname()
		require.NoError(t, err)
		for name, kind := range kinds {
			for _, l := range []redlatch.Locker{kind(other, name), kind(other, name+":fixed"), kind(other, name+":member")} {
				holder := holderOf(t, l)
				requireAge(t, l, 195*time.Second)
				assert.Equal(t, "shop-go@"+host+"/"+strconv.Itoa(os.Getpid()), holder.Process)
				assert.Regexp(t, `^observe_test.takeByHand \(record_test.go:\d+\) < observe_test.TestRecordExplains\S+ \(record_test.go:\d+\)$`, holder.Code, l.Name())
			}
		}
		time.Sleep(56 * time.Minute)
		requireAge(t, rlock.New(other, "plain:fixed"), 195*time.Second+56*time.Minute)
		time.Sleep(11 * time.Minute)
		assert.Empty(t, recordsAt(t, server))
	})
}

func TestRecordNamesTheFunctionUnderTheLock(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, client := fixture.StartServer(t)
		ctx, cancel := context.WithCancel(t.Context())
		calls := []*fixture.Call{
			fixture.Go(t, func() error { return redlatch.Run(ctx, rlock.New(client, "run"), debitAccount) }),
			fixture.Go(t, func() error { return leader.Run(ctx, rlock.New(client, "leader"), debitAccount) }),
			fixture.Go(t, func() error {
				return redlatch.Do(ctx, multilock.New(rlock.New(client, "a"), rlock.New(client, "b")), debitAccount)
			}),
		}
		time.Sleep(recorded)
		for _, name := range []string{"run", "leader", "a", "b"} {
			assert.Regexp(t, `^observe_test.debitAccount \(record_test.go:\d+\)$`, holderOf(t, rlock.New(client, name)).Code, name)
		}
		seen, err := rlock.New(client, "run").Inspect(ctx)
		require.NoError(t, err)
		text, err := seen.MarshalJSON()
		require.NoError(t, err)
		assert.Regexp(t, `"age":10.1\d*,"process":"\S+","code":"observe_test.debitAccount`, string(text))
		assert.Regexp(t, ` 1 10s \S+ observe_test.debitAccount`, seen.String())
		cancel()
		for _, call := range calls {
			require.NoError(t, call.Ends())
		}
	})
}

func TestAgeCountsFromTheGrantOfTheCurrentHolder(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, client := fixture.StartServer(t)
		handedOff, named := rlock.New(client, "handed off"), rlock.New(client, "named")
		thread := redlatch.WithThreadID(t.Context(), 7)
		first, outer := takeByHand(t, handedOff), fixture.TakeAs(t, thread, named)
		waiter := fixture.Start(t, handedOff)
		time.Sleep(20 * time.Second)
		fixture.Backlog(t, handedOff)
		inner := fixture.TakeAs(t, thread, named)
		time.Sleep(20 * time.Second)
		requireAge(t, named, 40*time.Second) // a re-entry does not start again

		fixture.Release(t, first, inner, outer)
		waiter.Succeeds()
		fixture.TakeAs(t, thread, named)
		time.Sleep(recorded)
		requireAge(t, handedOff, recorded)
		requireAge(t, named, recorded)
	})
}

func TestOnlyALastingHoldSendsARecordAndRarely(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server, relay, client := relayed(t)
		lock, sent := rlock.New(client, "l"), onRecords(relay, redistest.Pass(), "SET", "DEL", "GET", "PTTL")
		for range 20 {
			hold := takeByHand(t, lock)
			time.Sleep(4900 * time.Millisecond)
			fixture.Release(t, hold)
		}
		require.Zero(t, sent.Load())

		hold := takeByHand(t, lock)
		time.Sleep(30 * time.Minute)
		_, err := leader.Who(t.Context(), lock)
		require.NoError(t, err)
		assert.LessOrEqual(t, sent.Load(), int64(8))
		require.Len(t, recordsAt(t, server), 1)
		sent.Store(0)
		fixture.Release(t, hold)
		time.Sleep(oneRound)
		assert.Empty(t, recordsAt(t, server))
		time.Sleep(time.Minute)
		assert.EqualValues(t, 1, sent.Load())
	})
}

func TestCloseDeletesTheRecordsOfReleasedLocksOnly(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		other, kinds := fixture.Open(t, server.URL()), kindsAndPermits(t, 3)
		var released []*redlatch.Hold
		for name, kind := range kinds {
			released = append(released, takeByHand(t, kind(client, name+":released")))
			takeByHand(t, kind(client, name+":left"))
			fixture.Go(t, func() error { return redlatch.Run(t.Context(), kind(client, name+":stopped"), debitAccount) })
		}
		time.Sleep(recorded)
		require.Len(t, recordsAt(t, server), 3*len(kinds))
		fixture.Release(t, released...)
		require.NoError(t, client.Close())
		assert.Len(t, recordsAt(t, server), len(kinds))
		for name, kind := range kinds {
			requireAge(t, kind(other, name+":left"), recorded)
		}
	})
}

func TestRecordsDelayCloseByAQuarterOfASecondAtMost(t *testing.T) {
	virtually(t, func(t *testing.T) {
		_, relay, client := relayed(t)
		hold := takeByHand(t, rlock.New(client, "l"))
		time.Sleep(recorded)
		fixture.Release(t, hold)
		sent, began := onRecords(relay, redistest.SwallowRequest(), "DEL"), time.Now()
		require.NoError(t, client.Close())
		assert.LessOrEqual(t, time.Since(began), 300*time.Millisecond)
		assert.EqualValues(t, 1, sent.Load())
	})
}

func TestFailedWriteAndDeletionAreRepeated(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]redistest.Action{
		"cut":     redistest.CutRequest(),
		"loading": redistest.AnswerError("LOADING Redis is loading the dataset in memory"),
		"full":    redistest.AnswerError(outOfMemory),
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				server, relay, client := relayed(t)
				lock := rlock.New(client, "l")
				onRecords(relay, fault, "SET")
				hold := takeByHand(t, lock)
				time.Sleep(recorded)
				require.Zero(t, holderOf(t, lock).Age)
				onRecords(relay, fault, "DEL")
				time.Sleep(oneRound)
				requireAge(t, lock, recorded+oneRound)

				fixture.Release(t, hold)
				time.Sleep(recorded)
				require.Len(t, recordsAt(t, server), 1)
				onRecords(relay, fault)
				time.Sleep(oneRound)
				assert.Empty(t, recordsAt(t, server))
			})
		})
	}
}

func TestRefusedRecordCostsNoHoldAndNoCall(t *testing.T) {
	t.Parallel()
	for _, refusal := range []string{
		"NOPERM User tenant has no permissions to run the 'set' command",
		"ERR unknown command 'SET'",
	} {
		t.Run(strings.Fields(refusal)[0], func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				server := redistest.Start(t)
				relay, log := redistest.NewRelay(t, server), new(fixture.LogBuffer)
				client := fixture.Client(t, config.Config{Servers: config.Single(relay.URL())}, nil, log.Option())
				lock, sent := rlock.New(client, "l"), onRecords(relay, redistest.AnswerError(refusal), "SET", "DEL", "GET")
				hold := takeByHand(t, lock)
				time.Sleep(5 * time.Minute)
				assert.LessOrEqual(t, sent.Load(), int64(5), "a refusal is not repeated in each round")
				assert.Equal(t, redlatch.Holder{Owner: hold.Owner(), Field: hold.Owner().String(), Count: 1}, holderOf(t, lock))
				fixture.Release(t, hold)
				assert.Empty(t, log.String())
			})
		})
	}
}

func TestManyHoldsOfOnePlaceLeaveRoomForTheRecordsOfOthers(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		for i := range 1100 {
			takeByHand(t, rlock.New(client, "session:"+strconv.Itoa(i)), redlatch.WithLease(time.Hour))
		}
		time.Sleep(recorded)
		before := recordsAt(t, server)
		require.Len(t, before, 1000)
		hung := rlock.New(client, "order")
		takeByHand(t, hung)
		time.Sleep(recorded)
		requireAge(t, hung, recorded)
		after := recordsAt(t, server)
		assert.Len(t, after, 1001)
		assert.Subset(t, after, before)
	})
}

func TestSilentMasterDelaysNoRecordOfAnother(t *testing.T) {
	virtually(t, func(t *testing.T) {
		cluster := redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0))
		client := fixture.Client(t, config.Config{Servers: cluster.Servers(), Timeout: 40 * time.Second}, nil)
		silent, healthy := cluster.MasterOf(t, "{a}"), cluster.MasterOf(t, "{b}")
		require.NotEqual(t, silent, healthy)
		for i := range 300 {
			takeByHand(t, rlock.New(client, "{a}"+strconv.Itoa(i)), redlatch.WithLease(time.Hour))
		}
		silent.Freeze(t)
		for i := range 3 {
			lock := rlock.New(client, "{b}"+strconv.Itoa(i))
			hold := takeByHand(t, lock)
			time.Sleep(recorded)
			requireAge(t, lock, recorded)
			fixture.Release(t, hold)
			time.Sleep(oneRound)
			require.Empty(t, recordsAt(t, healthy.Server))
		}
		silent.Thaw(t)
		time.Sleep(recorded)
		assert.Len(t, recordsAt(t, silent.Server), 300)
	})
}

func TestRecordFollowsAMovingSlot(t *testing.T) {
	virtually(t, func(t *testing.T) {
		cluster := redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0))
		client := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil)
		from, to, slot := cluster.MasterOf(t, "{a}"), cluster.MasterOf(t, "{b}"), cluster.Slot("{a}")
		early, late := rlock.New(client, "{a}early"), rlock.New(client, "{a}late")
		first := takeByHand(t, early)
		time.Sleep(recorded)
		second := takeByHand(t, late)
		cluster.BeginMove(t, slot, to)
		time.Sleep(recorded)
		require.Len(t, recordsAt(t, to.Server), 1, "a new key belongs to the slot's next master")
		cluster.MoveKeys(t, slot, to)
		cluster.EndMove(t, slot, to)
		requireAge(t, early, 2*recorded)
		requireAge(t, late, recorded)
		fixture.Release(t, first, second)
		time.Sleep(oneRound)
		assert.Empty(t, recordsAt(t, from.Server))
		assert.Empty(t, recordsAt(t, to.Server))
	})
}

func TestRecordThatAFailoverHasLostIsWrittenAgain(t *testing.T) {
	virtually(t, func(t *testing.T) {
		servers := redistest.StartReplicated(t, 2)
		client := fixture.Client(t, config.Config{Servers: config.Replicated(servers.Addresses()...)}, nil)
		lock, replica := rlock.New(client, "l"), servers.Replicas()[0]
		hold, began := takeByHand(t, lock, redlatch.WithLease(time.Hour)), time.Now()
		time.Sleep(recorded)
		servers.Promote(t, replica)
		require.EqualValues(t, 1, replica.Do(t, "DEL", luacall.RecordKey("l", hold.Owner().String())).Int())
		time.Sleep(30 * time.Second)
		requireAge(t, lock, time.Since(began))
		require.NoError(t, hold.Err())
	})
}

func TestRecordWorksBehindTheProxyOfACluster(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := redistest.Start(t)
		proxy := redistest.NewRelay(t, server)
		proxy.OnRequest(redistest.ManagedProxy(true))
		client := fixture.Open(t, proxy.URL())
		a, b := rlock.New(client, "a"), rlock.New(client, "b")
		hold := takeByHand(t, multilock.New(a, b))
		time.Sleep(recorded)
		requireAge(t, a, recorded)
		requireAge(t, b, recorded)
		fixture.Release(t, hold)
		time.Sleep(oneRound)
		assert.Empty(t, recordsAt(t, server))
	})
}

func TestServerForTestsShowsNoRecordAsAKeyAndNoneOfJava(t *testing.T) {
	virtually(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		ours, theirs := rlock.New(server.Client(), "go"), rlock.New(server.Java(), "java")
		holds := []*redlatch.Hold{takeByHand(t, ours), takeByHand(t, theirs)}
		time.Sleep(recorded)
		requireAge(t, ours, recorded)
		assert.Zero(t, holderOf(t, theirs).Age)
		fixture.Release(t, holds...)
		assert.Empty(t, server.Keys())
	})
}
