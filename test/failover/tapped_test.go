package failover_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

const (
	unknownWords = "upstream failure"
	forbidden    = "NOPERM this user has no permissions to run this command"
)

var (
	withVoters  = []string{"Sentinel", "Cluster"}
	thatWait    = []string{"Primary", "Replicated", "Sentinel", "Cluster"}
	everyLayout = append([]string{"Single", "Managed", "OneShard", "OneShardAsSingle"}, thatWait...)
)

// tapped is a topology on the virtual clock whose commands a test counts and refuses. Server is the
// master of fixture.LockName, and has one replica, except in the topology "Lone".
type tapped struct {
	*fixture.Fixture
	cfg       config.Config
	replica   *redistest.Server
	relays    []*redistest.Relay
	sentinels *watched // nil without sentinels
	logs      *fixture.LogBuffer

	mu     sync.Mutex // guards the rest
	sent   map[string]int
	refuse func(name string) (words string)
}

func newTapped(t *testing.T, topology string) *tapped {
	t.Helper()
	p := &tapped{Fixture: &fixture.Fixture{T: t}, sent: make(map[string]int), logs: &fixture.LogBuffer{}}
	switch topology {
	case "Sentinel":
		w := newWatched(t, 1)
		_ = w.Client.Close()
		p.sentinels = w
		w.change(func() { w.refuse = p.see })
		p.Server, p.replica = w.old.Server, w.next.Server
		p.cfg.Servers = config.Sentinel("locks", w.urls...)
		p.relayTo(w.servers.Nodes())
	case "Cluster", "OneShard", "OneShardAsSingle":
		masters := 1
		if topology == "Cluster" {
			masters = 3
		}
		cluster := redistest.StartCluster(t, redistest.WithMasters(masters), redistest.WithReplicas(0))
		p.Server, p.replica = cluster.MasterOf(t, fixture.LockName).Server, redistest.Start(t)
		host, port, _ := strings.Cut(p.Server.Addr(), ":")
		p.replica.Do(t, "REPLICAOF", host, port)
		p.relayTo(cluster.Nodes())
		p.cfg.Servers = config.Cluster(p.Relay.URL())
		if topology == "OneShardAsSingle" {
			p.cfg = config.Config{Servers: config.Single(p.Relay.URL())}
		}
	case "Lone":
		servers := redistest.StartReplicated(t, 0)
		p.Server = servers.Master().Server
		p.relayTo(servers.Nodes())
		p.cfg = config.Config{Servers: config.Single(p.Relay.URL())}
	default:
		servers := redistest.StartReplicated(t, 1)
		p.Server, p.replica = servers.Master().Server, servers.Replicas()[0].Server
		p.relayTo(servers.Nodes())
		p.cfg = config.Config{Servers: map[string]config.Servers{
			"Single": config.Single(p.Relay.URL()), "Primary": config.Primary(p.Relay.URL()), "Managed": config.Primary(p.Relay.URL()),
			"Replicated": config.Replicated(p.relays[0].URL(), p.relays[1].URL()),
		}[topology]}
	}
	for _, relay := range p.relays {
		relay.OnRequest(p.hook(topology == "Managed"))
	}
	return p
}

func (p *tapped) relayTo(nodes []*redistest.Node) {
	addresses := make(map[string]string)
	for _, n := range nodes {
		relay := redistest.NewRelay(p, n.Server)
		if n.Server == p.Server {
			p.Relay = relay
		}
		p.relays = append(p.relays, relay)
		addresses[n.Addr()] = relay.Addr()
	}
	p.cfg.NATMapper = func(address string) string { return cmp.Or(addresses[address], address) }
}

func (p *tapped) hook(managed bool) func([]string) redistest.Action {
	proxy := redistest.ManagedProxy(true)
	return func(cmd []string) redistest.Action {
		if words := p.see(cmd); words != "" {
			return redistest.AnswerError(words)
		}
		if redistest.Sends("PUBSUB", "SHARDNUMSUB")(cmd) { // which a server in memory lacks
			return redistest.AnswerText("")
		}
		if managed {
			return proxy(cmd)
		}
		return redistest.Pass()
	}
}

// see counts a command by its name and its subcommand or section, and returns its error, if any.
func (p *tapped) see(cmd []string) string {
	name := cmd[0]
	if len(cmd) > 1 && slices.Contains([]string{"INFO", "CLUSTER", "SENTINEL", "PUBSUB", "CLIENT"}, name) {
		name += " " + cmd[1]
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent[name]++
	if p.refuse == nil {
		return ""
	}
	return p.refuse(name)
}

func (p *tapped) setRefusal(refuse func(name string) string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuse = refuse
}

// refuseAll refuses the commands whose names begin with prefix, until allow.
func (p *tapped) refuseAll(prefix, words string) {
	p.setRefusal(func(name string) string {
		if strings.HasPrefix(name, prefix) {
			return words
		}
		return ""
	})
}

// refuseOnce lets a command pass skip times, and refuses it the next time.
func (p *tapped) refuseOnce(command string, skip int, words string) {
	p.setRefusal(func(name string) string {
		if name != command {
			return ""
		}
		skip--
		if skip != -1 {
			return ""
		}
		return words
	})
}

func (p *tapped) allow() { p.setRefusal(nil) }

// during counts the commands that are sent while work runs.
func (p *tapped) during(work func()) map[string]int {
	p.mu.Lock()
	clear(p.sent)
	p.mu.Unlock()
	work()
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.sent)
}

func (p *tapped) open(changes ...func(*config.Config)) *redlatch.Client {
	p.Helper()
	p.Client = fixture.Client(p, p.cfg, changes, p.logs.Option())
	return p.Client
}

// openUnsafe opens as the tool does for a held lock, also if the user lacks the right to WAIT or
// INFO.
func (p *tapped) openUnsafe(changes ...func(*config.Config)) *redlatch.Client {
	p.Helper()
	cfg := p.cfg
	for _, change := range changes {
		change(&cfg)
	}
	client, err := redlatch.Open(p.Context(), cfg, session.AcceptUnsafeServers[redlatch.Option](), p.logs.Option())
	require.NoError(p, err)
	p.Cleanup(func() { _ = client.Close() })
	p.Client = client
	return client
}

// section takes the lock with a single attempt, and releases it.
func (p *tapped) section(l redlatch.Locker) error {
	hold, err := l.TryLock(p.Context())
	if err != nil {
		return err
	}
	return hold.Unlock(p.Context())
}

// waitsForReplica reports whether an acquisition, which must succeed, is followed by WAIT.
func (p *tapped) waitsForReplica() bool {
	p.Helper()
	var hold *redlatch.Hold
	sent := p.during(func() { hold = p.Take(p.Lock(), redlatch.WithWait(0)) })
	p.Release(hold)
	return sent["WAIT"] > 0
}

// isolate leaves the client with the master, but without the replica and the voters.
func (p *tapped) isolate() {
	p.Helper()
	p.replica.Stop(p)
	p.silenceVoters()
}

// silenceVoters keeps the voters from answering, until allow.
func (p *tapped) silenceVoters() {
	p.setRefusal(func(name string) string {
		if strings.HasPrefix(name, "SENTINEL") || name == "CLUSTER NODES" {
			return "LOADING the test keeps the voters from answering"
		}
		return ""
	})
}
