package locktest

import (
	"testing"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// RedisServer is one redis-server.
var RedisServer = Topology{
	Name: "redis-server",
	Start: func(t testing.TB) *Deployment {
		t.Helper()
		server := redistest.Start(t)
		d := Single(&server.Endpoint)
		d.Commands, d.ResetCommands = server.CommandStats, server.ResetStats
		return d
	},
	Counts: true,
}

// Managed and ManagedReading are a server behind what stands for a managed cluster. The second one
// reads scripts, see redistest.ManagedProxy.
var (
	Managed        = Topology{Name: "managed", Start: behindProxy(false), Slots: true, Slow: !full}
	ManagedReading = Topology{Name: "managed-reading", Start: behindProxy(true), Slots: true, Slow: !full}
)

func behindProxy(readsScripts bool) func(t testing.TB) *Deployment {
	return func(t testing.TB) *Deployment {
		t.Helper()
		server := redistest.Start(t)
		relay := redistest.NewRelay(t, server)
		relay.OnRequest(redistest.ManagedProxy(readsScripts))
		d := Single(&server.Endpoint)
		d.Servers = []config.Servers{config.Single(relay.URL())}
		return d
	}
}

// Single is a deployment of one server.
func Single(e *redistest.Endpoint) *Deployment {
	return &Deployment{
		Servers:  []config.Servers{config.Single(e.URL())},
		Keys:     func(t testing.TB) []string { return e.Snapshot(t).Keys() },
		Channels: e.Channels,
		Do:       func(t testing.TB, args ...string) { e.Do(t, args...) },
		masters:  []*redistest.Endpoint{e},
	}
}
