package overload_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

// eachCleanUp runs a test for the locks' resolver and for the permits' background retries.
func eachCleanUp(t *testing.T, test func(t *testing.T, kind string)) {
	for _, kind := range []string{"plain", "permit"} {
		virtual(t, kind, func(t *testing.T) { test(t, kind) })
	}
}

// The relay answers script by script, so the collapse needs a higher peak than at a real proxy.
func TestFleetRecoversFromAPeakBehindAProxy(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(24)
		s.relay.HideLimit()
		s.relay.LimitScripts(100)
		all := s.offer(load{seed: 1, lock: kinds()[kind], deadline: 5 * sec, phases: []phase{{30, 2 * sec}, {300, 10 * sec}, {30, 70 * sec}}})
		assert.Greater(t, all.finishedRate(62*sec, 82*sec), 25.0)
		s.relay.LimitScripts(0)
	})
}

// takeMany takes locks with the site's first client.
func (s *site) takeMany(kind string, count int) []*redlatch.Hold {
	holds, newLock := make([]*redlatch.Hold, count), kinds()[kind]
	var taking sync.WaitGroup
	for i := range holds {
		taking.Go(func() {
			holds[i] = fixture.Take(s.t, newLock(s.clients[0], fmt.Sprint("item:", i)), redlatch.WithLease(2*time.Minute))
		})
		if i%200 == 199 {
			taking.Wait()
		}
	}
	taking.Wait()
	return holds
}

// failReleases makes the server swallow scripts, and returns when the releases and their first
// repetitions have timed out.
func (s *site) failReleases(holds []*redlatch.Hold) {
	s.relay.OnRequest(func(cmd []string) redistest.Action {
		if redistest.SendsScript()(cmd) {
			return redistest.SwallowRequest()
		}
		return redistest.Pass()
	})
	var releasing sync.WaitGroup
	for _, hold := range holds {
		releasing.Go(func() {
			ctx, cancel := context.WithTimeout(s.t.Context(), sec)
			defer cancel()
			assert.Error(s.t, hold.Unlock(ctx))
		})
	}
	releasing.Wait()
	time.Sleep(8 * sec)
}

// endOutage returns when the first clean-up reaches the server, which hides the random back-off.
func (s *site) endOutage() {
	s.relay.OnRequest(nil)
	s.relay.Cut()
	s.relay.Next(redistest.SendsScript("item:"), redistest.Pass()).AwaitRequest(s.t)
}

func TestFailedReleasesAreFreeSoonAfterAnOutage(t *testing.T) {
	t.Parallel()
	// Without pacing, 500 locks take two round trips, and 64 permits take one.
	each := map[string]time.Duration{"plain": 100 * ms / 500, "permit": 50 * ms / 64}
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		s.relay.RoundTrip(50 * ms)
		for _, count := range []int{100, 1000, size.Of(300, 10_000)} {
			s.failReleases(s.takeMany(kind, count))
			s.endOutage()
			began := time.Now()
			for s.clients[0].Stats().InDoubt > 0 && time.Since(began) < time.Minute {
				time.Sleep(10 * ms)
			}
			assert.Less(t, time.Since(began), time.Duration(count)*each[kind]+sec)
			s.assertNothingLeft()
		}
	})
}

func TestCloseIsNotPaced(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		s.failReleases(s.takeMany(kind, 150))
		s.relay.RoundTrip(550 * ms)
		s.endOutage()
		require.NoError(t, s.clients[0].Close())
		s.assertNothingLeft()
	})
}

func TestShutdownAfterAnOutageEndsInAFewRounds(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		s.failReleases(s.takeMany(kind, 150))
		s.relay.RoundTrip(550 * ms)
		s.endOutage()
		ctx, cancel := context.WithTimeout(t.Context(), 4*sec)
		defer cancel()
		require.NoError(t, s.clients[0].Shutdown(ctx))
	})
}

// A pipeline of 500 scripts times out at this server.
func TestShutdownMakesProgressAtASlowServer(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		s.failReleases(s.takeMany(kind, 500))
		s.relay.LimitScripts(150)
		s.endOutage()
		ctx, cancel := context.WithTimeout(t.Context(), 15*sec)
		defer cancel()
		require.NoError(t, s.clients[0].Shutdown(ctx))
		s.relay.LimitScripts(0)
		s.assertNothingLeft()
	})
}

// Only the 1000 releases that fit on the connection can still run, and so outlast their leases.
func TestPacingDoesNotKeepExpiredCleanUps(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		s.failReleases(s.takeMany("plain", 3000))
		time.Sleep(160 * sec)
		assert.Less(t, s.clients[0].Stats().InDoubt, 2000)
	})
}

func TestPacingDoesNotProlongADrainAtASilentServer(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		s.failReleases(s.takeMany(kind, 1000))
		began := time.Now()
		require.NoError(t, s.clients[0].Drain(t.Context()))
		assert.Less(t, time.Since(began), map[string]time.Duration{"plain": 130 * sec, "permit": 185 * sec}[kind])
	})
}

// The release and its first repetition fail. The backlog needs several seconds on this route.
func TestWaitingUnlockPassesEarlierFailures(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		hold := fixture.Take(t, kinds()[kind](s.clients[0], "awaited"), redlatch.WithLease(time.Hour))
		s.failReleases(s.takeMany(kind, 1000))
		s.relay.RoundTrip(300 * ms)
		for range 2 {
			s.relay.Next(redistest.SendsScript("awaited"), redistest.AnswerError("LOADING Redis is loading the dataset in memory"))
		}
		s.endOutage()
		require.NoError(t, hold.Unlock(t.Context()))
		assert.Greater(t, s.clients[0].Stats().InDoubt, 500)
	})
}

func TestRepeatedUnlockPassesEarlierFailures(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		holds := s.takeMany(kind, 1000)
		s.failReleases(holds)
		s.relay.RoundTrip(300 * ms)
		s.endOutage()
		require.NoError(t, holds[500].Unlock(t.Context()))
		assert.Greater(t, s.clients[0].Stats().InDoubt, 900)
	})
}

func TestReleaseThatBlocksANewCallPassesEarlierFailures(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		holds, lock := s.takeMany(kind, 1000), kinds()[kind](s.clients[0], "item:500")
		if kind == "permit" { // the semaphore has two permits
			fixture.Take(t, lock, redlatch.WithLease(time.Hour))
		}
		s.failReleases(holds)
		s.relay.RoundTrip(300 * ms)
		s.endOutage()
		fixture.Take(t, lock)
		assert.Greater(t, s.clients[0].Stats().InDoubt, 800)
	})
}

// The call needs all six grants gone. They are spread over a backlog that takes longer than a
// timeout on this route.
func TestAllReleasesThatBlockANewCallPassEarlierFailures(t *testing.T) {
	t.Parallel()
	const grants = 6
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		both := rwlock.New(s.clients[0], "shared")
		var held, wanted redlatch.Locker = both.Read(), both.Write()
		if kind == "permit" {
			permits := semaphore.NewExpirable(s.clients[0], "shared", semaphore.Total(grants))
			held, wanted = permits, permits.Permits(grants)
		}
		holds := s.takeMany(kind, 1200)
		for i := range grants {
			holds = slices.Insert(holds, 100+200*i, fixture.Take(t, held, redlatch.WithLease(time.Hour)))
		}
		s.failReleases(holds)
		s.relay.RoundTrip(200 * ms)
		s.endOutage()
		_, err := wanted.TryLock(t.Context())
		require.NoError(t, err)
		assert.Greater(t, s.clients[0].Stats().InDoubt, 800)
	})
}

// While the server is frozen, most clean-ups fail unsent. If they made the pace small, the locks of
// failed calls would block new calls after the thaw: about 18 with plain locks, and 180 with fair
// locks, in each run. The order of goroutines decides which clean-ups are sent and time out, which
// does make the pace small. So the best of five runs counts. The means are about 3 and 18.
func TestBusyFleetRecoversSoonAfterAFreeze(t *testing.T) {
	t.Parallel()
	for kind, limit := range map[string]int{"plain": 8, "fair": 80} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			failures := make([]int, 5)
			for i := range failures {
				fixture.Virtual(t, func(t *testing.T) { failures[i] = failuresAfterAFreeze(t, kind) })
			}
			assert.Less(t, slices.Min(failures), limit)
		})
	}
}

// failuresAfterAFreeze offers 53 % of the server's limit, and counts the failed calls that began
// after the thaw.
func failuresAfterAFreeze(t *testing.T, kind string) int {
	const freeze, thaw = 2 * sec, 7 * sec
	s := single(t).open(4)
	s.relay.LimitScripts(750)
	defer s.relay.LimitScripts(0)
	fixture.After(t, freeze, func() { s.server.Stop(t) })
	fixture.After(t, thaw, func() { s.server.Cont(t) })
	random := rand.New(rand.NewPCG(1, 1))
	all := s.offer(load{
		seed: 1, lock: kinds()[kind], deadline: 5 * sec, work: 10 * ms, phases: []phase{{200, 20 * sec}},
		name: func(int) string { return fmt.Sprint("item:", random.IntN(1000)) },
	})
	failed := all.count(func(r *request) bool { return r.err != nil && r.arrived >= thaw })
	t.Log(failed, "calls have failed after the thaw")
	return failed
}

// For the 3 s in which their Unlocks wait, the new failures could fill every round.
func TestNewFailuresDoNotStarveEarlierFailures(t *testing.T) {
	t.Parallel()
	eachCleanUp(t, func(t *testing.T, kind string) {
		s := single(t).open(1)
		holds := s.takeMany(kind, 300)
		s.failReleases(holds[:1])
		s.relay.RoundTrip(100 * ms)
		began, freed := time.Now(), make(chan struct{})
		free := sync.OnceFunc(func() { close(freed) })
		s.relay.OnRequest(func(cmd []string) redistest.Action {
			if slices.Contains(cmd, "item:0") && time.Since(began) > sec/2 {
				free()
			} else if redistest.SendsScript("item:")(cmd) {
				return redistest.AnswerError("LOADING Redis is loading the dataset in memory")
			}
			return redistest.Pass()
		})
		s.relay.Cut()
		var releasing sync.WaitGroup
		defer releasing.Wait()
		for _, hold := range holds[1:] {
			releasing.Go(func() { assert.Error(t, hold.Unlock(t.Context())) })
		}
		fixture.WithinLimit(t, 2500*ms, freed) // a back-off lasts up to 1.5 s
	})
}

// Each try at a moving slot lasts for almost a timeout, although the server is idle.
func TestMovingSlotDoesNotDelayTheCleanUpsOfOtherPermits(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		s := single(t).open(1)
		holds := s.takeMany("permit", 30)
		other := fixture.Take(t, kinds()["permit"](s.clients[0], "other"))
		s.relay.OnRequest(func(cmd []string) redistest.Action {
			if redistest.SendsScript("item:")(cmd) {
				return redistest.AnswerError("TRYAGAIN Multiple keys request during rehashing of slot")
			}
			return redistest.Pass()
		})
		var releasing sync.WaitGroup
		for _, hold := range holds {
			releasing.Go(func() { assert.Error(t, hold.Unlock(t.Context())) })
		}
		releasing.Wait()
		time.Sleep(5 * sec)
		s.relay.Next(redistest.SendsScript("other"), redistest.SwallowRequest())
		ctx, cancel := context.WithTimeout(t.Context(), 50*ms)
		defer cancel()
		require.Error(t, other.Unlock(ctx))
		time.Sleep(4 * sec)
		assert.Zero(t, s.server.Do(t, "EXISTS", "{other}:timeout").Int())
	})
}
