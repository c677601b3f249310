package failover_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/flight"
	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// tagged begins the names of locks that have the same master as fixture.LockName.
const tagged = "{" + fixture.LockName + "}"

var (
	scripts        = []string{"EVALSHA"}
	scriptsAndWait = []string{"EVALSHA", "WAIT", "INFO replication"}
)

// The second failure shows whether a success has wiped out the first.
func TestSteps_EvictionShowsWhileItLasts(t *testing.T) {
	eachStep(t, everyPlace, []string{"INFO memory"}, func(s *stepped) {
		for _, policy := range []string{"allkeys-lru", "noeviction"} {
			s.failOnce()
			s.policy.Store(policy)
			time.Sleep(121 * time.Second)
			require.Equal(s, policy != "noeviction", len(s.Client.Evicting()) > 0)
		}
		require.Equal(s, 1, s.logs.Count("deletes held locks"))
		require.Equal(s, 1, s.logs.Count("no longer evicts"))
	})
}

func TestSteps_EvictionOfAFormerMasterIsForgotten(t *testing.T) {
	eachStep(t, []place{{"Replicated", false}, {"Sentinel", false}}, nil, func(s *stepped) {
		s.policy.Store("allkeys-lru")
		time.Sleep(61 * time.Second)
		require.Equal(s, []string{s.Relay.Addr()}, s.Client.Evicting())
		s.promote()
		time.Sleep(61 * time.Second)
		require.Equal(s, []string{s.Relay.Addr()}, s.Client.Evicting())
	})
}

func TestSteps_OpenRefusesAMasterThatEvicts(t *testing.T) {
	eachStep(t, everyPlace, []string{"INFO", "EVALSHA", "WAIT", "CLIENT TRACKING"}, func(s *stepped) {
		require.NoError(s, s.Client.Close())
		s.policy.Store("allkeys-lru")
		s.failOnce()
		require.Error(s, fixture.OpenRefused(s.T, s.cfg))
		s.stopFailing()
		require.ErrorContains(s, fixture.OpenRefused(s.T, s.cfg), "allkeys-lru")
	})
}

// Behind a load balancer or a service mesh, the port stays open while the server is away.
func TestSteps_EachRestartEndsTheHoldsAndPausesTheGrants(t *testing.T) {
	const paused = "the server has restarted, and will not grant locks"
	eachStep(t, everyPlace, []string{"HELLO", "INFO", "PING", "EVALSHA"}, func(s *stepped) {
		for i, closesPort := range []bool{false, true} {
			hold := s.Take(s.Lock(), redlatch.WithLease(time.Hour))
			time.Sleep(time.Second)
			s.restartEmpty(closesPort)
			s.Until(func() bool {
				time.Sleep(100 * time.Millisecond)
				return s.section(rlock.New(s.Client, tagged+"free")) == nil
			}, "no grant after the restart")
			s.stopFailing()
			require.Equal(s, i+1, s.logs.Count(paused))
			require.ErrorIs(s, hold.Err(), redlatch.ErrLost)
		}
	})
}

// No dial fails during this restart, so the client has only one reason to check its holds.
func TestSteps_HoldersLearnOfARestartBeforeItsPauseEnds(t *testing.T) {
	eachStep(t, []place{{"Lone", false}}, scripts, func(s *stepped) {
		holds := make(map[string]*redlatch.Hold)
		for name, opts := range map[string][]redlatch.AcquireOption{"renewed": nil, "fixed": {redlatch.WithLease(time.Hour)}} {
			holds[name+" lock"] = s.Take(rlock.New(s.Client, name), opts...)
			holds[name+" permit"] = s.Take(semaphore.NewExpirable(s.Client, name+" permit", semaphore.Total(1)), opts...)
		}
		time.Sleep(time.Second)
		s.Server.RestartAsMaster(s)
		s.Server.InMemory().Clear()
		fixture.LoadScripts(s, &s.Server.Endpoint)
		s.failOnce()
		s.Relay.Cut()
		time.Sleep(time.Second) // a holder may need the rest of the pause to reconnect
		s.stopFailing()
		for name, hold := range holds {
			require.ErrorIs(s, hold.Err(), redlatch.ErrLost, name)
		}
	})
}

func TestSteps_NestedCallKeepsTheHoldAndTheTokenAndWaitsForNoReplica(t *testing.T) {
	eachStep(t, everyPlace, scriptsAndWait, func(s *stepped) {
		lock := fencedlock.New(s.Client, fixture.LockName)
		outer := s.Take(lock)
		nest := func() error {
			return redlatch.Run(outer.Context(), lock, func(ctx context.Context) error {
				require.Equal(s, outer.Token(), redlatch.HoldOf(ctx).Token())
				return nil
			})
		}
		s.failOnce()
		s.twice(nest)
		time.Sleep(config.DefaultLockWatchdogTimeout + time.Second)
		s.stopFailing()
		require.NoError(s, outer.Err())
		require.Equal(s, "1", s.Count(outer.Owner()))

		s.replica.DelayAcks(distant)
		require.Less(s, took(func() { require.NoError(s, nest()) }), distant)
		s.Release(outer)
		s.IsFree(lock)
	})
}

// These members have different hash tags, except in a cluster. So the client must first find out
// that one server has all keys.
func TestSteps_FencedMembersComeToShareOneRequest(t *testing.T) {
	eachStep(t, everyPlace, append([]string{"DEL"}, scriptsAndWait...), func(s *stepped) {
		names := []string{"a", "b", "c"}
		var members []redlatch.Locker
		for i := range names {
			if s.place.topology == "Cluster" {
				names[i] = tagged + names[i]
			}
			members = append(members, fencedlock.New(s.Client, names[i]))
		}
		lock := multilock.New(members...)
		requireNewestTokens := func(hold *redlatch.Hold) {
			for _, name := range names {
				require.Equal(s, s.Server.Do(s, "GET", config.Prefixed(config.TokenPrefix, name)).Int(), hold.Tokens()[name])
			}
		}
		s.failOnce()
		for range 2 {
			s.twice(func() error {
				return redlatch.Run(s.Context(), lock, func(ctx context.Context) error {
					requireNewestTokens(redlatch.HoldOf(ctx))
					return nil
				})
			})
			time.Sleep(11 * time.Second)
		}
		s.stopFailing()
		var hold *redlatch.Hold
		require.Equal(s, 1, s.during(func() { hold = s.Take(lock, redlatch.WithWait(0)) })["EVALSHA"])
		requireNewestTokens(hold)
		s.Release(hold)
		fixture.IsFree(s, members...)
	})
}

func TestSteps_LockAfterAQuietTimeWaitsForTheReplica(t *testing.T) {
	eachStep(t, everyPlace, scriptsAndWait, func(s *stepped) {
		const slow, trip = 300 * time.Millisecond, 20 * time.Millisecond
		take := func() (acquiring time.Duration) {
			var hold *redlatch.Hold
			s.twice(func() (err error) {
				acquiring = took(func() { hold, err = s.Lock().Lock(s.Context()) })
				return err
			})
			s.stopFailing()
			s.Release(hold)
			time.Sleep(quietTime)
			return acquiring
		}
		take()
		s.replica.DelayAcks(slow)
		s.failOnce()
		require.GreaterOrEqual(s, take(), slow)
		require.GreaterOrEqual(s, take(), slow)

		s.replica.DelayAcks(0)
		s.Relay.RoundTrip(trip)
		take()
		require.Less(s, take(), 2*trip, "the replica list costs a round trip")
	})
}

func TestSteps_LoneServerIsSeenToGetAReplica(t *testing.T) {
	eachStep(t, []place{{"Lone", false}}, []string{"INFO"}, func(s *stepped) {
		require.False(s, s.waitsForReplica())
		s.failOnce()
		s.addReplica()
		time.Sleep(11 * time.Second)
		s.stopFailing()
		require.True(s, s.waitsForReplica())
	})
}

func TestSteps_GrantsWithoutAReplicaAreLogged(t *testing.T) {
	eachStep(t, everyPlace, nil, func(s *stepped) {
		lockFor(s.Fixture, time.Second)
		s.replica.Stop(s)
		lockFor(s.Fixture, 35*time.Second)
		require.Equal(s, 1, s.logs.Count(withoutReplica))
		s.replica.Cont(s)
		lockFor(s.Fixture, 10*time.Second)
		require.Equal(s, 1, s.logs.Count(withReplicaAgain))
	})
}

func TestSteps_ToolConfirmsNoLock(t *testing.T) {
	eachStep(t, everyPlace, []string{"WAIT", "INFO"}, func(s *stepped) {
		const slow = 60 * time.Millisecond
		s.replica.DelayAcks(slow)
		attachTool(s.T, s.Server, 20*time.Millisecond)
		time.Sleep(quietTime)
		s.failOnce()
		for range 3 {
			s.twice(func() error {
				began := time.Now()
				return redlatch.Run(s.Context(), s.Lock(), func(context.Context) error {
					require.GreaterOrEqual(s, time.Since(began), slow)
					return nil
				})
			})
		}
	})
}

func TestSteps_FlushEndsTheHoldsAtOnceAndIsNamed(t *testing.T) {
	eachStep(t, everyPlace, []string{"PING", "EVALSHA"}, func(s *stepped) {
		hold := s.Take(s.Lock(), redlatch.WithLease(time.Hour))
		time.Sleep(2 * time.Second)
		s.failOnce()
		s.Server.FlushAll(s)
		time.Sleep(100 * time.Millisecond)
		if s.failedStep() == "" {
			require.ErrorContains(s, hold.Err(), "flushed")
		}
		time.Sleep(config.DefaultLockWatchdogTimeout/6 + time.Second) // a failed check is repeated
		require.ErrorIs(s, hold.Err(), redlatch.ErrLost)
	})
}

func TestSteps_RecordComesAndGoes(t *testing.T) {
	eachStep(t, everyPlace, []string{"SET", "DEL"}, func(s *stepped) {
		hold := s.Take(s.Lock())
		key := luacall.RecordKey(fixture.LockName, hold.Owner().String())
		s.failOnce()
		s.Until(func() bool { return s.Server.Do(s, "EXISTS", key).Int() == 1 }, "the record is missing")
		s.Release(hold)
		s.failOnce()
		s.RequireNothingLeft()
	})
}

// shortJob is a job whose pods start and stop when a test says so.
type shortJob struct {
	*stepped
	first time.Time // a due time, just after the job was made

	runsMu sync.Mutex // guards runs
	runs   []int      // the numbers of the due times, from 0 for first
}

const jobInterval = 20 * time.Second

func newShortJob(s *stepped) *shortJob {
	return &shortJob{stepped: s, first: periodic.Every(jobInterval).Next(time.Now().Add(2 * time.Second))}
}

// runPod runs the job from a time after the first due time on, for 5 s.
func (j *shortJob) runPod(from time.Duration, opts ...periodic.Option) {
	time.Sleep(time.Until(j.first.Add(from)))
	ctx, cancel := context.WithTimeout(j.Context(), 5*time.Second)
	defer cancel()
	err := periodic.New(j.Client, tagged+"job", periodic.Every(jobInterval), opts...).Run(ctx, func(ctx context.Context) error {
		j.runsMu.Lock()
		defer j.runsMu.Unlock()
		j.runs = append(j.runs, int(periodic.Due(ctx).Sub(j.first)/jobInterval))
		return nil
	})
	require.ErrorIs(j, err, context.DeadlineExceeded)
	j.stopFailing()
}

func TestSteps_JobMakesUpARunAfterADeploy(t *testing.T) {
	eachStep(t, everyPlace, scripts, func(s *stepped) {
		j := newShortJob(s)
		j.runPod(-time.Second, periodic.WithAttempts(2))
		s.failOnce()
		j.runPod(jobInterval+time.Second, periodic.WithAttempts(2))
		j.runPod(jobInterval+7*time.Second, periodic.WithAttempts(2))
		require.Equal(s, []int{0, 1}, j.runs)
	})
}

func TestSteps_NewJobSkipsOnlyTheRunBeforeItsFirstStart(t *testing.T) {
	eachStep(t, everyPlace, scripts, func(s *stepped) {
		j := newShortJob(s)
		s.failOnce()
		j.runPod(time.Second)
		j.runPod(jobInterval + time.Second)
		require.Equal(s, []int{1}, j.runs)
	})
}

func TestSteps_ChangeWritesOnceAndLeavesNoOldValue(t *testing.T) {
	eachStep(t, everyPlace, scriptsAndWait, func(s *stepped) {
		group := flight.NewGroup[string](s.Client, tagged, time.Second)
		var calls []string
		remove := func(context.Context, string) error { calls = append(calls, "remove"); return nil }
		write := func(context.Context) error { calls = append(calls, "write"); return nil }
		s.failOnce()
		err := group.Change(s.Context(), "tea", remove, write)
		if err != nil {
			require.ErrorIs(s, err, redlatch.ErrNotStarted)
			require.Empty(s, calls)
			require.NoError(s, group.Change(s.Context(), "tea", remove, write))
		}
		s.stopFailing()
		require.Contains(s, [][]string{{"remove", "write", "remove"}, {"remove", "write", "remove", "remove"}}, calls)
		s.RequireNothingLeft()
	})
}
