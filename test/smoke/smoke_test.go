// Package smoke runs the core of the contract for every kind of lock, and for permits, on real
// servers. It is one program, so that make test links once and all kinds share the clusters.
package smoke

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/locktest"
)

var topologies = []locktest.Topology{locktest.RedisServer, locktest.Cluster, locktest.Sentinel}

func TestMain(m *testing.M) { locktest.Main(m, 12) }

func TestLocks_KeepTheContractOnRealServers(t *testing.T) {
	t.Parallel()
	for _, wiring := range locktest.Wirings() {
		// On a busy machine, the polls of a spin lock get into the count of a hand-off's scripts.
		// Package rlock counts them on a single server, where that takes less time.
		wiring.HandsOff = wiring.HandsOff && wiring.Listens
		locktest.Repeat(t, wiring, topologies...)
	}
}

func TestPermits_KeepTheContractOnRealServers(t *testing.T) {
	t.Parallel()
	for _, topology := range topologies {
		t.Run(topology.Name, func(t *testing.T) {
			t.Parallel()
			locktest.RunOn(t, topology, locktest.Permit)
		})
	}
}
