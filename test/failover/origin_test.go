package failover_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// answerStats applies an action to each INFO stats, and counts these requests.
func (f *fronted) answerStats(action redistest.Action) *atomic.Int32 {
	var requests atomic.Int32
	f.answerINFO(func(cmd []string) redistest.Action {
		if !slices.Contains(cmd, "stats") {
			return redistest.Pass()
		}
		requests.Add(1)
		return action
	})
	return &requests
}

// refusesWrites answers as a master that has fewer replicas than its min-replicas-to-write.
func refusesWrites(cmd []string) redistest.Action {
	switch cmd[0] {
	case "EVALSHA", "EVAL", "SET", "DEL":
		return redistest.AnswerError("NOREPLICAS Not enough good replicas to write.")
	}
	return redistest.Pass()
}

// connectForMessages makes the client wait for the lock "held", which needs a new connection.
func (f *fronted) connectForMessages() {
	f.Helper()
	_, err := rlock.New(f.Client, "held").Lock(f.Context(), redlatch.WithWait(time.Second))
	require.Error(f, err)
}

func TestOneAddress_SuccessorCanBeYoungerThanTheClient(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, "Single Primary", 0, func(f *fronted) {
		f.Client = fixture.Client(f, config.Config{Servers: f.describe(f.front.URL()), CheckLockSyncedSlaves: config.SyncedSlavesOff}, nil)
		held := f.Take(rlock.New(f.Client, "held"))
		for range 3 {
			time.Sleep(5 * time.Second)
			old := f.Server
			f.Server = redistest.Start(f)
			follow(f.T, f.Server, old)
			time.Sleep(time.Second)
			f.Server.Do(f, "REPLICAOF", "NO", "ONE")
			f.front.LeadTo(f.Server.Addr())
			old.KillPubSub(f)
			f.connectForMessages()
			f.locksWithin(time.Second)
		}
		f.Release(held)
	})
}

func TestOneAddress_FailoverAfterAScaleInPausesNothing(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 2, func(f *fronted) {
		f.open()
		old := f.Server
		replicas := f.servers.Replicas()
		replicas[1].Kill(f)
		time.Sleep(10 * time.Second)
		replicas[0].Kill(f)
		time.Sleep(10 * time.Second)
		replicas[0].Restart(f)
		follow(f.T, replicas[0].Server, old)
		time.Sleep(12 * time.Second)
		f.locksWithin(time.Second)

		follow(f.T, old, f.promote(0).Server)
		f.locksWithin(time.Second)
	})
}

func TestOneAddress_StaleCopyOfAnUnknownReplicaIsNoSuccessor(t *testing.T) {
	t.Parallel()
	for name, stats := range map[string]redistest.Action{"Answered": redistest.Pass(), "Cut": redistest.CutRequest()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			behindOneAddress(t, allModes, 2, func(f *fronted) {
				requests := f.answerStats(stats)
				stale := f.servers.Replicas()[0]
				stale.RestartAsMaster(f)
				time.Sleep(10 * time.Second)
				f.open()
				held := f.Take(rlock.New(f.Client, "held"))
				require.Zero(f, requests.Load(), "the client has met only its own master")

				f.front.LeadTo(stale.Addr(), stale.Addr(), f.Server.Addr())
				f.connectForMessages()
				for range 3 {
					time.Sleep(time.Minute)
					f.locksWithin(time.Second)
				}
				require.Positive(f, requests.Load())
				f.Release(held)
			})
		})
	}
}

// The stale copy still says that it is a master, and has received data when it is next asked.
func TestOneAddress_StaleCopyThatJoinsBetweenTwoQueriesIsNoSuccessor(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		joined := make(chan struct{})
		requests := f.answerStats(redistest.HoldRequest(joined))
		f.open()
		held, stale := f.Take(rlock.New(f.Client, "held")), f.servers.Replicas()[0]
		stale.RestartAsMaster(f)
		f.front.LeadTo(stale.Addr())
		fixture.Until(f, func() bool { return requests.Load() > 0 }, "the query for the origin")
		f.servers.Promote(f, f.servers.Master())
		f.Release(f.Take(f.Lock())) // gives the replica something to receive
		f.front.LeadTo(f.Server.Addr())
		close(joined)
		time.Sleep(100 * time.Millisecond)
		f.locksWithin(time.Second)
		f.Release(held)
	})
}

func TestOneAddress_ResetStatisticsOnlyDelayTheMove(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		f.answerStats(redistest.AnswerText("total_net_repl_input_bytes:0\r\n"))
		f.open()
		f.Take(rlock.New(f.Client, "held"), redlatch.WithLease(time.Hour))
		next := f.promote(0)
		time.Sleep(time.Millisecond)
		f.connectForMessages()
		time.Sleep(35 * time.Second)
		f.locksWithin(time.Second)

		f.servers.Promote(f, next)
		for range 3 { // a demoted master is left without that delay
			time.Sleep(10 * time.Second)
			f.servers.Promote(f, f.promote(0))
			f.locksWithin(2 * time.Second)
		}
	})
}

func TestOneAddress_MasterWithoutReplicasIsLeftWhenItRefusesWrites(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 0, func(f *fronted) {
		master := redistest.NewRelay(f, f.Server)
		f.front.LeadTo(master.Addr())
		f.open()
		for range 3 {
			time.Sleep(5 * time.Second)
			master.OnRequest(refusesWrites)
			f.Server = redistest.Start(f)
			master = redistest.NewRelay(f, f.Server)
			f.front.LeadTo(master.Addr())
			f.locksWithin(3 * time.Second)
		}
	})
}

func TestOneAddress_MasterThatNeedsItsRestartedReplicaIsKept(t *testing.T) {
	t.Parallel()
	test := func(f *fronted) {
		master := redistest.NewRelay(f, f.Server)
		f.front.LeadTo(master.Addr())
		f.open()
		replica := f.servers.Replicas()[0]
		for range 3 {
			time.Sleep(10 * time.Second)
			replica.RestartAsMaster(f)
			master.OnRequest(refusesWrites)
			f.front.LeadTo(replica.Addr(), master.Addr())
			_, err := f.Lock().Lock(f.Context(), redlatch.WithWait(10*time.Second))
			require.Error(f, err, "the restarted replica has granted the lock")
			f.servers.Promote(f, f.servers.Master())
			master.OnRequest(func([]string) redistest.Action { return redistest.Pass() })
			f.locksWithin(3 * time.Second)
		}
	}
	behindOneAddress(t, allModes, 1, test)
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		f.answerStats(refusesINFO(nil))
		test(f)
	})
}
