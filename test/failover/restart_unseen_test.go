package failover_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// These tests are about restarts that no id shows: the client knows the master by its address.

// relayedMaster is a master in memory, whose port is a relay's.
type relayedMaster struct {
	*redistest.Server
	relay *redistest.Relay
	cfg   config.Config
	tag   string // begins the names of this master's locks
	// otherwise answers the commands that no state of a starting server refuses.
	otherwise func(cmd []string) redistest.Action
}

func passesOn([]string) redistest.Action { return redistest.Pass() }

func lastMasterOfACluster(t *testing.T) *relayedMaster {
	cluster := redistest.StartCluster(t, redistest.WithMasters(3), redistest.WithReplicas(0), redistest.WithRelays())
	n := cluster.MasterOf(t, "{a}")
	time.Sleep(time.Minute)
	return &relayedMaster{n.Server, n.Relay(), config.Config{Servers: cluster.Servers()}, "{a}", passesOn}
}

func singleWithoutINFO(t *testing.T) *relayedMaster {
	server := redistest.Start(t)
	m := &relayedMaster{Server: server, relay: redistest.NewRelay(t, server)}
	m.cfg = config.Config{Servers: config.Single(m.relay.URL())}
	m.answerINFO(refusesINFO)
	return m
}

func (m *relayedMaster) answerINFO(answer func(cmd []string) redistest.Action) {
	m.otherwise = func(cmd []string) redistest.Action {
		if cmd[0] == "INFO" {
			return answer(cmd)
		}
		return redistest.Pass()
	}
	m.relay.OnRequest(m.otherwise)
}

// restartEmpty closes the port for a while. The server then loads, and a cluster's master refuses
// all keys for 2 s more.
func (m *relayedMaster) restartEmpty(t *testing.T, loading time.Duration) {
	m.relay.Down()
	time.Sleep(4 * time.Second)
	m.InMemory().Clear()
	m.InMemory().SetStarted(time.Now())
	loaded := time.Now().Add(loading)
	m.relay.OnRequest(func(cmd []string) redistest.Action {
		switch since := time.Since(loaded); {
		case since < 0 && !slices.Contains([]string{"HELLO", "CLIENT", "INFO", "CLUSTER"}, cmd[0]):
			return redistest.AnswerError("LOADING Redis is loading the dataset in memory")
		case since < 2*time.Second && m.tag != "" && redistest.SendsScript()(cmd):
			return redistest.AnswerError("CLUSTERDOWN The cluster is down")
		default:
			return m.otherwise(cmd)
		}
	})
	m.relay.Up(t)
}

// requireHoldersStopFirst gives each of some clients a lock, and lets a running rival try these
// locks after restart. The rival must get each lock within limit, and only after its holder's loss.
func requireHoldersStopFirst(t *testing.T, cfg config.Config, tag string, limit time.Duration, restart func()) {
	rival := fixture.Client(t, cfg, nil)
	holds := make([]*redlatch.Hold, 6)
	for i := range holds {
		holds[i] = fixture.Take(t, rlock.New(fixture.Client(t, cfg, nil), fmt.Sprint(tag, i)), redlatch.WithLease(time.Hour))
	}
	restart()
	began := time.Now()
	var tries sync.WaitGroup
	for i, hold := range holds {
		tries.Go(func() {
			for ; time.Since(began) < limit; time.Sleep(20 * time.Millisecond) {
				if _, err := rlock.New(rival, fmt.Sprint(tag, i)).TryLock(t.Context()); err == nil {
					if hold.Err() == nil {
						t.Error("two valid holds", time.Since(began), "after the restart")
					}
					return
				}
			}
			t.Error("no grant within", limit)
		})
	}
	tries.Wait()
}

func TestRestart_TellsTheHoldersFirstWhereNoIDShowsIt(t *testing.T) {
	t.Parallel()
	for _, loading := range []time.Duration{0, 5 * time.Second} {
		virtually(t, fmt.Sprint("single without INFO, loads ", loading), func(t *testing.T) {
			m := singleWithoutINFO(t)
			requireHoldersStopFirst(t, m.cfg, m.tag, loading+2500*time.Millisecond, func() { m.restartEmpty(t, loading) })
		})
		for name, info := range map[string]func([]string) redistest.Action{"cluster": passesOn, "cluster without INFO": refusesINFO} {
			virtually(t, fmt.Sprint(name, ", loads ", loading), func(t *testing.T) {
				m := lastMasterOfACluster(t)
				m.answerINFO(info)
				requireHoldersStopFirst(t, m.cfg, m.tag, loading+4500*time.Millisecond, func() { m.restartEmpty(t, loading) })
			})
		}
	}
}

func TestRestart_PausesGrantsWithRealSentinels(t *testing.T) {
	t.Parallel()
	servers := redistest.StartSentinel(t, redistest.WithReplicas(0), redistest.Steady())
	master := servers.Master(t)
	client := fixture.Client(t, config.Config{Servers: servers.Servers()}, nil)
	hold := fixture.Take(t, rlock.New(client, "held"), redlatch.WithLease(time.Hour))
	master.Kill(t)
	fixture.Until(t, func() bool { return len(client.Unreachable()) > 0 }, "a failed dial")
	master.Restart(t)
	restarted := time.Now()
	fixture.Until(t, func() bool { _, err := rlock.New(client, "free").TryLock(t.Context()); return err == nil }, "a grant")
	require.Greater(t, time.Since(restarted), time.Second)
	fixture.RequireLost(t, hold, redlatch.ErrLost)
}

// Java takes a lost lock as soon as the master serves keys, so the holder must ask at that time.
func TestRestart_HolderAsksAsSoonAsAClustersMasterServesKeys(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		m := lastMasterOfACluster(t)
		hold := fixture.Take(t, rlock.New(fixture.Client(t, m.cfg, nil), m.tag), redlatch.WithLease(time.Hour))
		m.restartEmpty(t, 0)
		require.InDelta(t, 2300*time.Millisecond, took(func() { <-hold.Lost() }), float64(300*time.Millisecond))
	})
}

func TestRestart_IsNotAssumedAfterOtherOutages(t *testing.T) {
	t.Parallel()
	closePort := func(t *testing.T, m *relayedMaster) {
		m.relay.Down()
		time.Sleep(4 * time.Second)
		m.relay.Up(t)
	}
	for name, c := range map[string]struct {
		start  func(*testing.T) *relayedMaster
		outage func(*testing.T, *relayedMaster)
	}{
		"the process is old": {lastMasterOfACluster, closePort},
		"the process has been a replica": {lastMasterOfACluster, func(t *testing.T, m *relayedMaster) {
			m.answerINFO(func(cmd []string) redistest.Action {
				if cmd[1] == "stats" {
					return redistest.AnswerText("total_net_repl_input_bytes:4711\r\n")
				}
				return redistest.Pass()
			})
			m.InMemory().SetStarted(time.Now().Add(2 * time.Second))
			closePort(t, m)
		}},
		"the port has stayed open": {singleWithoutINFO, func(_ *testing.T, m *relayedMaster) {
			m.relay.OnRequest(func([]string) redistest.Action { return redistest.CutRequest() })
			m.relay.Cut()
			time.Sleep(4 * time.Second)
			m.relay.OnRequest(m.otherwise)
		}},
	} {
		virtually(t, name, func(t *testing.T) {
			m := c.start(t)
			client := fixture.Client(t, m.cfg, nil)
			hold := fixture.Take(t, rlock.New(client, m.tag+"held"))
			c.outage(t, m)
			time.Sleep(100 * time.Millisecond)
			fixture.IsFree(t, rlock.New(client, m.tag+"free"))
			fixture.Release(t, hold)
		})
	}
}

// Some proxies close the connection at INFO.
func TestRestart_AsksForTheUptimeOnlyAfterAFailedDial(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		m := lastMasterOfACluster(t)
		var asked atomic.Int32
		m.answerINFO(func(cmd []string) redistest.Action {
			if cmd[1] != "server" {
				return redistest.Pass()
			}
			asked.Add(1)
			return redistest.CutRequest()
		})
		lock := rlock.New(fixture.Client(t, m.cfg, nil), m.tag)
		m.relay.Cut()
		time.Sleep(time.Second)
		fixture.IsFree(t, lock)
		require.Zero(t, asked.Load())

		m.restartEmpty(t, 0)
		time.Sleep(7 * time.Second)
		fixture.IsFree(t, lock)
		require.EqualValues(t, 1, asked.Load())
	})
}

func TestRestart_OnlyAHolderWithoutTLSRedialsQuickly(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		holds, tls  bool
		least, most int32 // dials in 10 s
	}{
		"holder": {true, false, 38, 60}, "no holds": {false, false, 5, 20}, "holder with TLS": {true, true, 5, 30},
	} {
		virtually(t, name, func(t *testing.T) {
			relay := redistest.NewRelay(t, redistest.Start(t))
			var dials atomic.Int32
			var settings *tls.Config
			if c.tls {
				settings = relay.ServeTLS(t)
			}
			client := fixture.Client(t, config.Config{
				Servers: config.Single(relay.Addr()), TLS: settings,
				Dialer: func(ctx context.Context, network, address string) (net.Conn, error) {
					dials.Add(1)
					return conn.DialNet(ctx, new(net.Dialer), network, address)
				},
			}, nil)
			if c.holds {
				fixture.Take(t, rlock.New(client, "held"), redlatch.WithLease(time.Hour))
			}
			relay.Down()
			time.Sleep(10 * time.Second)
			dials.Store(0)
			time.Sleep(10 * time.Second)
			require.GreaterOrEqual(t, dials.Load(), c.least)
			require.LessOrEqual(t, dials.Load(), c.most)
			relay.Up(t)
		})
	}
}

func TestRestart_HoldersNoticeSoonAfterThePortOpens(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		m := singleWithoutINFO(t)
		var holds []*redlatch.Hold
		for i := range 8 {
			holds = append(holds, fixture.Take(t, rlock.New(fixture.Client(t, m.cfg, nil), strconv.Itoa(i)), redlatch.WithLease(time.Hour)))
		}
		m.restartEmpty(t, 0)
		time.Sleep(350 * time.Millisecond)
		for _, hold := range holds {
			require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
		}
	})
}
