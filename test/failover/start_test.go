package failover_test

import (
	"cmp"
	"context"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/ref"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func TestFirstLockNeedsFewRoundTrips(t *testing.T) {
	t.Parallel()
	const roundTrip = 40 * time.Millisecond
	for topology, want := range map[string]int{"Lone": 6, "Single": 7, "Primary": 7, "Sentinel": 10, "Cluster": 11} {
		virtually(t, topology, func(t *testing.T) {
			p := newTapped(t, topology)
			p.open() // the servers learn the scripts
			p.Release(p.Take(p.Lock()))
			for _, relay := range p.relays {
				relay.RoundTrip(roundTrip)
			}
			if w := p.sentinels; w != nil {
				w.change(func() { w.delay = roundTrip })
			}
			p.cfg.Dialer = func(ctx context.Context, network, address string) (net.Conn, error) {
				time.Sleep(roundTrip) // TCP's handshake
				return conn.DialNet(ctx, new(net.Dialer), network, address)
			}
			require.EqualValues(t, want, took(func() { p.Take(rlock.New(p.open(), fixture.LockName)) }).Round(roundTrip)/roundTrip)
		})
	}
}

// unrelated is the relay of a master that does not have the lock.
func (p *tapped) unrelated() *redistest.Relay {
	if p.relays[0] == p.Relay {
		return p.relays[1]
	}
	return p.relays[0]
}

// answerLate keeps all requests from the unrelated master for d. Then answer decides about each.
func (p *tapped) answerLate(d time.Duration, answer func(cmd []string) redistest.Action) {
	back := make(chan struct{})
	fixture.After(p, d, func() { close(back) })
	p.unrelated().OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "HELLO" {
			return redistest.HoldRequest(back)
		}
		return answer(cmd)
	})
}

func refusing(command string) func([]string) redistest.Action {
	return func(cmd []string) redistest.Action {
		if strings.HasSuffix(cmd[0], command) {
			return redistest.AnswerError(forbidden)
		}
		return redistest.Pass()
	}
}

func TestSilentMasterIsCheckedAfterOpen(t *testing.T) {
	t.Parallel()
	for warning, answer := range map[string]func([]string) redistest.Action{
		"locks require EVAL and EVALSHA): NOPERM": refusing("EVALSHA"),
		"ACL does not allow lock messages":        refusing("PUBLISH"),
		"deletes held locks": func(cmd []string) redistest.Action {
			if redistest.Sends("INFO", "memory")(cmd) {
				return redistest.AnswerText("maxmemory:1\r\nmaxmemory_policy:allkeys-lru\r\n")
			}
			return redistest.Pass()
		},
	} {
		virtually(t, warning, func(t *testing.T) {
			p := newTapped(t, "Cluster")
			p.answerLate(time.Minute, answer)
			require.Less(t, took(func() { p.Take(rlock.New(p.open(), fixture.LockName)) }), time.Second)
			require.ErrorContains(t, p.Client.Ping(t.Context()), p.unrelated().Addr())
			require.Zero(t, p.logs.Count(warning))
			time.Sleep(70 * time.Second)
			require.Equal(t, 1, p.logs.Count(warning), p.logs.String())
		})
	}
}

func TestPermanentErrorOfAMasterThatIsAwaitedFailsOpen(t *testing.T) {
	t.Parallel()
	for late, delay := range map[time.Duration]time.Duration{400 * time.Millisecond: 0, 2 * time.Second: restartDelay} {
		virtually(t, late.String(), func(t *testing.T) {
			p := newTapped(t, "Cluster")
			p.answerLate(late, refusing("EVALSHA"))
			p.cfg.RestartDelay = delay
			require.ErrorIs(t, fixture.OpenRefused(t, p.cfg), redlatch.ErrRefused)
		})
	}
}

// The clock jumps twice, each time while a connection of the attempt is silently gone.
func TestLazyClientThatWasFrozenServesItsFirstCall(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"HELLO", "INFO", "PUBLISH"} {
		virtually(t, command, func(t *testing.T) {
			p := newTapped(t, "Primary")
			p.cfg.LazyOpen = true
			p.Relay.Next(redistest.Sends(command), redistest.SwallowRequest())
			clock := ref.SessionOf(p.open()).Clock
			time.Sleep(200 * time.Millisecond)
			p.Relay.Next(redistest.Sends(command), redistest.SwallowRequest())
			clock.SetTotalSuspendedTime(12 * time.Second)
			time.Sleep(500 * time.Millisecond)
			clock.SetTotalSuspendedTime(24 * time.Second)
			require.Less(t, took(func() { require.NoError(t, p.section(p.Lock())) }), 500*time.Millisecond)
			require.NoError(t, p.Client.Close())
			require.Zero(t, p.logs.Count("level=WARN"), p.logs.String())
		})
	}
}

func TestWaitingCallsCutThePauseOfALazyClientShort(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newTapped(t, "Single")
		p.refuseAll("HELLO", "LOADING the server starts")
		p.cfg.LazyOpen = true
		p.open()
		attempts := p.during(func() {
			for range 1000 {
				_, err := p.Lock().Lock(t.Context(), redlatch.WithWait(time.Millisecond))
				require.ErrorIs(t, err, redlatch.ErrUnavailable)
			}
		})["HELLO"]
		require.LessOrEqual(t, attempts, 21, "one attempt in 50 ms")
		time.Sleep(200 * time.Millisecond)
		p.allow()
		require.Less(t, took(func() { p.Take(p.Lock()) }), 60*time.Millisecond)
	})
}

func TestWaitingCallsDoNotHurryALazyClientWhosePasswordIsRefused(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newTapped(t, "Single")
		p.refuseAll("HELLO", "WRONGPASS invalid username-password pair or user is disabled.")
		p.cfg.LazyOpen = true
		p.open()
		attempts := p.during(func() {
			for range 400 {
				_, err := p.Lock().Lock(t.Context())
				require.ErrorIs(t, err, redlatch.ErrRefused)
				time.Sleep(10 * time.Millisecond)
			}
		})["HELLO"]
		require.LessOrEqual(t, attempts, 10)
		p.allow()
		time.Sleep(3 * time.Second)
		p.Take(p.Lock())
	})
}

func TestUnreachableAnnouncedAddressesPointToNATMapper(t *testing.T) {
	t.Parallel()
	for _, topology := range withVoters {
		for fault, apply := range map[string]func(*redistest.Relay){
			"Refused": (*redistest.Relay).Down,
			"Silent": func(r *redistest.Relay) {
				r.OnRequest(func([]string) redistest.Action { return redistest.SwallowRequest() })
			},
		} {
			virtually(t, topology+fault, func(t *testing.T) {
				p := newTapped(t, topology)
				for _, relay := range p.relays {
					apply(relay)
				}
				if topology == "Cluster" {
					require.NotContains(t, fixture.OpenRefused(t, p.cfg).Error(), "NATMapper", "the seed is down")
					p.cfg.Servers = config.Cluster(redistest.NewRelay(t, p.Server).URL())
				}
				require.ErrorContains(t, fixture.OpenRefused(t, p.cfg), "NATMapper")
			})
		}
	}
}

func TestNameThatAllNodesAnnounceIsExplained(t *testing.T) {
	t.Parallel()
	for reached := range 3 {
		fixture.Virtual(t, func(t *testing.T) {
			const name = "shared.redlatch.test"
			cluster, cfg := announcing(t, func(_ *redistest.Cluster, nodes string) string {
				return regexp.MustCompile(`:\d+@1`).ReplaceAllString(nodes, ":7000@1,"+name)
			})
			names.points(name, "127.0.0.2")
			redistest.Alias(name+":7000", cluster.Nodes()[reached].Relay().Addr())
			for _, n := range cluster.Nodes() { // the addresses in MOVED also stand for the name
				redistest.Alias(n.Relay().Addr(), cluster.Nodes()[reached].Relay().Addr())
			}
			client, err := redlatch.Open(t.Context(), cfg)
			if err == nil { // the probe's slot is on the reached node
				defer client.Close()
				for _, lock := range []string{"a", "b", "c"} {
					_, failure := rlock.New(client, lock).TryLock(t.Context())
					err = cmp.Or(err, failure)
				}
			}
			require.ErrorContains(t, err, "several masters share the address "+name)
		})
	}
}

func TestReplicaThatSentinelsListTwiceCountsOnce(t *testing.T) {
	t.Parallel()
	for _, alias := range []string{"0.redlatch.test", "z.redlatch.test"} { // before and after the IP address
		virtually(t, alias, func(t *testing.T) {
			p := newTapped(t, "Sentinel")
			p.sentinels.change(func() {
				for i := range p.sentinels.sentinels {
					entry := []any{"ip", alias, "port", "1", "flags", "slave", "runid", "id-" + p.replica.Addr()}
					p.sentinels.sentinels[i].deleted = map[string][]any{"REPLICAS": {entry}}
				}
			})
			p.open()
			sent := p.during(func() {
				for range 20 {
					require.NoError(t, p.section(p.Lock()))
				}
			})
			require.Equal(t, 1, sent["INFO"]+sent["INFO replication"])
			require.Zero(t, sent["SENTINEL MASTER"])
			require.True(t, p.observe().NeedsVotes)
		})
	}
}

func TestOpenSaysThatTheClusterIsDownBesideASilentMaster(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		p := newTapped(t, "Cluster")
		p.refuseAll("EVAL", "CLUSTERDOWN The cluster is down")
		p.unrelated().OnRequest(func([]string) redistest.Action { return redistest.SwallowRequest() })
		require.ErrorContains(t, fixture.OpenRefused(t, p.cfg), "The cluster is down")
	})
}
