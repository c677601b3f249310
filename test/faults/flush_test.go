package faults_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// flushNotice is how soon a holder learns of a flush that follows no other.
const flushNotice = 100 * time.Millisecond

var asksForFlushes = redistest.Sends("CLIENT", "TRACKING")

func requireFlushed(t *testing.T, holds ...*redlatch.Hold) {
	t.Helper()
	for _, h := range holds {
		require.ErrorIs(t, h.Err(), redlatch.ErrLost)
		require.ErrorContains(t, h.Err(), "may have been flushed")
	}
}

// holdsOfEachKind takes each kind of lock and a permit, once renewed and once with a fixed lease.
func holdsOfEachKind(t *testing.T, c *redlatch.Client, tag string) (holds []*redlatch.Hold) {
	for i, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithLease(time.Hour)}} {
		for kind, newLock := range fixture.EveryKind() {
			holds = append(holds, fixture.Take(t, newLock(c, fmt.Sprint(tag, kind, i)), opts...))
		}
		holds = append(holds, fixture.Take(t, semaphore.NewExpirable(c, fmt.Sprint(tag, "permit", i), semaphore.Total(1)), opts...))
	}
	return holds
}

// flushAnotherDatabase announces a flush, after which the keys are still there.
func flushAnotherDatabase(server *redistest.Server) { server.InMemory().AnnounceFlush() }

func TestFlushEndsTheHoldsOfItsMasterAtOnce(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		cluster := redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0))
		client := fixture.Client(t, config.Config{Servers: cluster.Servers()}, nil)
		tags := []string{"{a}", "{b}", "{c}"} // one at each master
		for round := range 2 {
			holds := make(map[string][]*redlatch.Hold)
			for _, tag := range tags {
				holds[tag] = holdsOfEachKind(t, client, fmt.Sprint(tag, round))
			}
			for _, tag := range tags {
				for _, h := range holds[tag] {
					require.NoError(t, h.Err())
				}
				cluster.MasterOf(t, tag).FlushAll(t)
				time.Sleep(flushNotice)
				requireFlushed(t, holds[tag]...)
			}
			for _, master := range cluster.Masters(t) { // the next connections must ask again
				master.KillAllClients(t)
			}
			time.Sleep(2 * time.Second)
		}
	})
}

func TestRealServerAnnouncesFlushesAndTracksNoKey(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	hold := fixture.Take(t, rlock.New(client, "order"), redlatch.WithLease(time.Hour))
	require.Contains(t, server.Do(t, "INFO", "stats").Text(), "tracking_total_keys:0\r")
	server.Do(t, "FLUSHDB")
	fixture.RequireLost(t, hold, redlatch.ErrLost)
}

func TestLossLongAfterAFlushDoesNotNameIt(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		server.FlushAll(t)
		time.Sleep(time.Minute)
		hold := fixture.Take(t, rlock.New(client, "order"))
		server.Do(t, "DEL", "order")
		err := hold.Unlock(t.Context())
		require.ErrorIs(t, err, redlatch.ErrLost)
		require.NotContains(t, err.Error(), "flush")
	})
}

// A test suite flushes before each test, and a cache may be flushed all the time.
func TestFlushDelaysNoGrant(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		for range 20 {
			server.FlushAll(t)
			began := time.Now()
			hold := fixture.Take(t, rlock.New(client, "order"))
			require.Less(t, time.Since(began), 20*time.Millisecond)
			time.Sleep(130 * time.Millisecond)
			fixture.Release(t, hold)
		}
	})
}

func TestFlushesThatKeepComingCostOneCheckASecondAndHideNoLoss(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		renewed := fixture.Take(t, rlock.New(client, "renewed"))
		fixed := fixture.Take(t, rlock.New(client, "fixed"), redlatch.WithLease(time.Minute))
		server.ResetStats(t)
		const seconds = 40 // longer than the watchdog's lease
		for range seconds*50 + 10 {
			flushAnotherDatabase(server)
			time.Sleep(20 * time.Millisecond)
		}
		require.LessOrEqual(t, server.CommandStats(t)["evalsha"], int64(2*(seconds+2)))
		require.NoError(t, renewed.Err())
		require.NoError(t, fixed.Err())
		require.Less(t, server.TTL(t, "fixed"), 20*time.Second)

		time.Sleep(3 * time.Second)
		flushAnotherDatabase(server)
		time.Sleep(2 * flushNotice) // its check is over, and no later flush brings the next one
		server.FlushAll(t)
		time.Sleep(time.Second)
		requireFlushed(t, renewed, fixed)
	})
}

// oddAnswers are what proxies make of CLIENT TRACKING.
var oddAnswers = map[string]redistest.Action{
	"closes":             redistest.CutRequest(),
	"refuses":            redistest.AnswerError("ERR unknown command 'CLIENT'"),
	"refuses and closes": redistest.AnswerErrorAndCut("ERR unknown command 'CLIENT'"),
	"refuses twice":      redistest.AnswerRESP("-ERR unsupported\r\n-ERR unsupported\r\n"),
	"answers a number":   redistest.AnswerRESP(":1\r\n"),
	"answers nothing":    redistest.AnswerRESP(""),
	"answers twice":      redistest.AnswerRESP("+OK\r\n+OK\r\n"),
	"falls silent":       redistest.SwallowRequest(),
}

// answerTracking lets a relay answer CLIENT TRACKING, and counts these commands.
func answerTracking(relay *redistest.Relay, answer redistest.Action) (asked *atomic.Int32) {
	asked = new(atomic.Int32)
	relay.OnRequest(func(cmd []string) redistest.Action {
		if !asksForFlushes(cmd) {
			return redistest.Pass()
		}
		asked.Add(1)
		return answer
	})
	return asked
}

// requireOwnAnswers tries free locks and the lock "busy" side by side, each of them once.
func requireOwnAnswers(t *testing.T, client *redlatch.Client) {
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			name, want := fmt.Sprint("free:", i), error(nil)
			if i%2 == 0 {
				name, want = "busy", redlatch.ErrNotAcquired
			}
			hold, err := rlock.New(client, name).TryLock(t.Context())
			if assert.ErrorIs(t, err, want) && err == nil {
				assert.NoError(t, hold.Unlock(t.Context()))
			}
		})
	}
	all.Wait()
}

func TestProxyThatDislikesTrackingCostsNoCallAndIsAskedOnce(t *testing.T) {
	t.Parallel()
	for name, answer := range oddAnswers {
		for _, encrypted := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", TLS ", encrypted), func(t *testing.T) {
				t.Parallel()
				fixture.Virtual(t, func(t *testing.T) {
					server, direct := fixture.StartServer(t)
					fixture.Take(t, rlock.New(direct, "busy"))
					proxy := redistest.NewRelay(t, server)
					cfg := config.Config{Servers: config.Single(proxy.Addr()), RetryAttempts: config.NoRetry}
					if encrypted {
						cfg.TLS = proxy.ServeTLS(t)
					}
					asked := answerTracking(proxy, answer)
					client := fixture.Client(t, cfg, nil)
					for range 3 {
						requireOwnAnswers(t, client)
						proxy.Cut()
						time.Sleep(5 * time.Second)
					}
					require.EqualValues(t, 1, asked.Load())
				})
			})
		}
	}
}

func TestProxyThatBeginsToDislikeTrackingIsSoonLeftAlone(t *testing.T) {
	t.Parallel()
	for name, answer := range oddAnswers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				server, direct := fixture.StartServer(t)
				fixture.Take(t, rlock.New(direct, "busy"))
				proxy := redistest.NewRelay(t, server)
				client := fixture.Open(t, proxy.URL(), fixture.NoRetry)
				hold := fixture.Take(t, rlock.New(client, "held"))
				asked := answerTracking(proxy, answer)
				for range 4 {
					proxy.Cut()
					time.Sleep(5 * time.Second)
					requireOwnAnswers(t, client)
				}
				require.EqualValues(t, 2, asked.Load())
				fixture.Release(t, hold)
			})
		})
	}
}

func TestOneFailureOfTrackingLeavesFlushesAnnounced(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		proxy := redistest.NewRelay(t, server)
		client := fixture.Open(t, proxy.URL())
		busy := redistest.AnswerError("BUSY Redis is busy running a script")
		for _, failure := range []redistest.Action{redistest.CutRequest(), busy, redistest.CutRequest(), busy} {
			hold := fixture.Take(t, rlock.New(client, "order"), redlatch.WithLease(time.Hour))
			trap := proxy.Next(asksForFlushes, failure)
			proxy.Cut()
			trap.AwaitRequest(t)
			time.Sleep(2 * time.Second)
			server.FlushAll(t)
			time.Sleep(flushNotice)
			requireFlushed(t, hold)
		}
	})
}

func TestRESP2AsksForNoFlushes(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		proxy := redistest.NewRelay(t, redistest.Start(t))
		asked := answerTracking(proxy, redistest.Pass())
		fixture.IsFree(t, rlock.New(fixture.Open(t, proxy.URL()+"?protocol=2"), "order"))
		require.Zero(t, asked.Load())
	})
}

// With RESP2 the client does not ask.
func TestAskingForFlushesAddsNoRoundTripToOpen(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		const trip = 400 * time.Millisecond
		server, _ := fixture.StartServer(t) // its client has loaded the scripts of Open
		far := redistest.NewRelay(t, server)
		far.RoundTrip(trip)
		asked := answerTracking(far, redistest.Pass())
		timeToOpen := func(url string) time.Duration {
			began := time.Now()
			fixture.Open(t, url)
			return time.Since(began)
		}
		require.InDelta(t, timeToOpen(far.URL()+"?protocol=2"), timeToOpen(far.URL()), float64(trip/2))
		require.EqualValues(t, 1, asked.Load())
	})
}
