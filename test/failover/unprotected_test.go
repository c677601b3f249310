package failover_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

const withoutReplica, withReplicaAgain = "locks are granted without a replica", "a replica confirms locks again"

// lockFor takes and releases the lock twice a second, and waits out each pause.
func lockFor(f *fixture.Fixture, d time.Duration) {
	f.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if hold, err := f.Lock().TryLock(f.Context()); err == nil {
			f.Release(hold)
		}
	}
}

func TestLog_SaysOnceThatGrantsLackTheReplicaAndThatItIsBack(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, allModes, 1, func(f *fronted) {
		logs, replica := &fixture.LogBuffer{}, f.servers.Replicas()[0].Server
		f.open(logs.Option())
		lockFor(f.Fixture, 2*time.Second)
		for round := range 2 {
			replica.Stop(f)
			lockFor(f.Fixture, 3*time.Second)
			require.Equal(f, round, logs.Count(withoutReplica), "nothing is granted in the pause")
			lockFor(f.Fixture, 30*time.Second)
			require.Equal(f, round+1, logs.Count(withoutReplica))
			require.Equal(f, round, logs.Count(withReplicaAgain))
			require.Equal(f, []string{f.front.Addr()}, f.Client.Unprotected())
			replica.Cont(f)
			lockFor(f.Fixture, 10*time.Second)
			require.Equal(f, round+1, logs.Count(withReplicaAgain))
			require.Empty(f, f.Client.Unprotected())
		}
	})
}

// The master counts as alone by then, so the grant needs no WAIT.
func TestLog_SaysThatGrantsLackAReplicaThatHasLeftLongAgo(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, "Single Primary", 1, func(f *fronted) {
		logs := &fixture.LogBuffer{}
		f.open(logs.Option())
		held := f.Take(f.Lock())
		f.servers.Replicas()[0].Kill(f)
		time.Sleep(10 * time.Minute)
		f.Release(held)
		time.Sleep(1500 * time.Millisecond)
		require.Zero(f, logs.Count(withoutReplica), "nothing was granted")
		f.Release(f.Take(f.Lock()))
		require.Equal(f, 1, logs.Count(withoutReplica), "the first grant is reported, although it sends no WAIT")
		lockFor(f.Fixture, 5*time.Second)
		require.Equal(f, 1, logs.Count(withoutReplica))

		follow(f.T, redistest.Start(f), f.Server)
		lockFor(f.Fixture, 5*time.Second)
		require.Equal(f, 1, logs.Count(withReplicaAgain))
	})
}

func TestLog_SaysThatGrantsLackTheReplicaWithSentinel(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		w, logs := newWatched(t, 1), &fixture.LogBuffer{}
		w.Client = fixture.Client(t, config.Config{Servers: config.Sentinel("locks", w.urls...)}, nil, logs.Option())
		w.next.Kill(t)
		lockFor(w.Fixture, 10*time.Second)
		require.Equal(t, 1, logs.Count(withoutReplica))
	})
}

func TestLog_IsSilentWhileAnotherReplicaConfirmsOrNoneIsExpected(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{0, 2} {
		behindOneAddress(t, allModes, replicas, func(f *fronted) {
			logs := &fixture.LogBuffer{}
			f.open(logs.Option())
			lockFor(f.Fixture, 2*time.Second)
			if replicas > 0 {
				f.servers.Replicas()[1].Kill(f)
			}
			lockFor(f.Fixture, 20*time.Second)
			f.locksWithin(200 * time.Millisecond)
			require.Zero(f, logs.Count(withoutReplica)+logs.Count(withReplicaAgain))
		})
	}
}

// Since Redis 8.4, a master counts the target of an atomic slot migration in connected_slaves.
func TestLog_TakesTheTargetOfAMovingSlotForNoReplica(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		replicas string
		lines    int
	}{
		"counted": {"connected_slaves:1", 0},
		"listed":  {"connected_slaves:1\r\nslave0:ip=127.0.0.1,port=1,state=online,offset=7,lag=0", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				cluster, logs := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.WithRelays()), &fixture.LogBuffer{}
				master, moved := cluster.MasterOf(t, "order"), time.Now().Add(3*time.Second)
				moving := strings.Replace(master.Do(t, "INFO", "replication").Text(), "connected_slaves:0", c.replicas, 1)
				master.Relay().OnRequest(func(cmd []string) redistest.Action {
					if redistest.Sends("INFO", "replication")(cmd) && time.Now().Before(moved) {
						return redistest.AnswerText(moving)
					}
					return redistest.Pass()
				})
				lock, granted := rlock.New(fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil, logs.Option()), "order"), 0
				for range 40 {
					if hold, err := lock.TryLock(t.Context()); err == nil {
						granted++
						fixture.Release(t, hold)
					}
					time.Sleep(time.Second)
				}
				require.Greater(t, granted, 20)
				require.Equal(t, c.lines, logs.Count(withoutReplica))
			})
		})
	}
}

func TestPause_SaysWhenItEnds(t *testing.T) {
	t.Parallel()
	announced := regexp.MustCompile(`the failover pause should end by (\d\d:\d\d:\d\d) \S+, in (\d+s)`)
	for _, lose := range []func(*redistest.Server, testing.TB){(*redistest.Server).Kill, (*redistest.Server).Stop} {
		behindOneAddress(t, "Single Primary", 1, func(f *fronted) {
			f.open()
			f.locksWithin(50 * time.Millisecond)
			lose(f.servers.Replicas()[0].Server, f)
			lockFor(f.Fixture, 3*time.Second)
			_, err := f.Lock().TryLock(f.Context())
			require.ErrorIs(f, err, redlatch.ErrNotReplicated)
			words := announced.FindStringSubmatch(err.Error())
			require.NotNil(f, words, err)
			left, err := time.ParseDuration(words[2])
			require.NoError(f, err)
			end := time.Now().Add(left)
			require.Contains(f, []string{end.Format(time.TimeOnly), end.Add(time.Second).Format(time.TimeOnly), end.Add(-time.Second).Format(time.TimeOnly)}, words[1])

			f.Release(f.Take(f.Lock()))
			require.WithinDuration(f, end, time.Now(), 1500*time.Millisecond)
		})
	}
}
