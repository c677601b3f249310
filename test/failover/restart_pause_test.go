package failover_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// loadFor makes the address answer as a server does that loads its data.
func (f *fronted) loadFor(d time.Duration) {
	until := time.Now().Add(d)
	f.front.OnRequest(func(cmd []string) redistest.Action {
		if time.Now().Before(until) && !slices.Contains([]string{"HELLO", "CLIENT", "INFO"}, cmd[0]) {
			return redistest.AnswerError("LOADING Redis is loading the dataset in memory")
		}
		return redistest.Pass()
	})
}

func TestRestart_TellsTheHoldersBeforeItGrantsTheirLocks(t *testing.T) {
	t.Parallel()
	// A load balancer or a Kubernetes Service leads to the server only after a health check.
	for _, c := range []struct{ loading, unrouted time.Duration }{{}, {loading: 5 * time.Second}, {unrouted: 10 * time.Second}} {
		behindOneAddress(t, "Single Primary", 0, func(f *fronted) {
			f.open()
			var holds []*redlatch.Hold
			for i := range 20 {
				holder := fixture.Client(f, config.Config{Servers: f.describe(f.front.URL())}, nil)
				holds = append(holds, f.Take(rlock.New(holder, fmt.Sprint("order:", i))))
			}
			f.front.Down()
			f.Server.Kill(f)
			time.Sleep(4 * time.Second)
			f.loadFor(c.loading)
			f.Server.Restart(f)
			time.Sleep(c.unrouted)
			f.front.Up(f)
			serves := time.Now().Add(c.loading)
			var rivals sync.WaitGroup
			for i, hold := range holds {
				rivals.Go(func() {
					for ; time.Since(serves) < 4*time.Second; time.Sleep(50 * time.Millisecond) {
						if _, err := rlock.New(f.Client, fmt.Sprint("order:", i)).TryLock(f.Context()); err == nil {
							if hold.Err() == nil {
								f.Error("two valid holds", time.Since(serves), "after the restart")
							}
							return
						}
					}
					f.Error("no grant within 4 s")
				})
			}
			rivals.Wait()
		})
	}
}

func TestRestart_FailsSingleAttemptsBrieflyAndNamesNoSetting(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, "Single Primary", 0, func(f *fronted) {
		logs := &fixture.LogBuffer{}
		f.open(logs.Option())
		restart(f.T, f.Server)
		time.Sleep(500 * time.Millisecond)
		for _, l := range []redlatch.Locker{f.Lock(), semaphore.NewExpirable(f.Client, "permit")} {
			_, err := l.TryLock(f.Context())
			require.ErrorIs(f, err, redlatch.ErrUnavailable)
			require.NotErrorIs(f, err, redlatch.ErrRefused)
			require.Regexp(f, `has restarted, and will not grant locks for another 1\.\d+s.*try again`, err.Error())
			require.NotContains(f, err.Error()+logs.String(), "RestartDelay")
		}
		f.locksWithin(2 * time.Second)
		require.Equal(f, 1, logs.Count("will not grant locks"))
	})
}

// An idle client sends no request that could get the reply LOADING.
func TestRestart_PauseCountsFromTheEndOfLoading(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, "Single", 0, func(f *fronted) {
		f.open()
		f.loadFor(time.Minute)
		restart(f.T, f.Server)
		time.Sleep(30100 * time.Millisecond)
		_, err := f.Lock().TryLock(f.Context())
		require.ErrorContains(f, err, "LOADING")
		time.Sleep(30 * time.Second)
		require.InDelta(f, 2*time.Second, took(func() { f.locksWithin(3 * time.Second) }), float64(300*time.Millisecond))
	})
}

func TestRestart_PausesNeitherANewClientNorAYoungPromotedReplica(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, "Single Primary", 0, func(f *fronted) {
		restart(f.T, f.Server)
		f.open()
		f.locksWithin(50 * time.Millisecond)

		old, next := f.Server, redistest.Start(f)
		follow(f.T, next, old)
		time.Sleep(100 * time.Millisecond)
		next.Do(f, "REPLICAOF", "NO", "ONE")
		f.Server = next
		f.front.LeadTo(next.Addr())
		old.Kill(f)
		f.locksWithin(time.Second)
	})
}

// Without INFO stats, only the replication ids and the age show that a server was promoted.
func TestRestart_PausesNoPromotedReplicaAfterAnOutage(t *testing.T) {
	t.Parallel()
	behindOneAddress(t, "Single Primary", 1, func(f *fronted) {
		f.answerINFO(func(cmd []string) redistest.Action {
			if slices.Contains(cmd, "stats") {
				return redistest.AnswerText("# Stats\r\n")
			}
			return redistest.Pass()
		})
		f.open()
		f.locksWithin(50 * time.Millisecond)
		f.Server.Kill(f)
		time.Sleep(5 * time.Second)
		f.promote(0)
		time.Sleep(1600 * time.Millisecond)
		f.locksWithin(50 * time.Millisecond)
	})
}
