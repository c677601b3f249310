package topology

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/replication"
)

// installLocked puts a layout in force, with the present node of each master's address, and reports
// whether that changes anything. It needs Topology.routing.
func (t *Topology) installLocked(next routes) (changed bool) {
	next.masters = slices.Clone(next.masters)
	for i, n := range next.masters {
		next.masters[i] = t.node(n.address, n.as)
	}
	before := t.layout.Load()
	if before.same(&next) {
		return false
	}
	t.layout.Store(&next)
	if len(before.masters) > 0 || before.slots != nil { // else it is the first layout
		t.log.Info("the masters have changed", "masters", t.Addresses())
		t.changed(func(key string) bool {
			slot := config.Slot(key)
			return before.master(slot) != next.master(slot) || before.shards(slot) != next.shards(slot)
		})
	}
	for _, n := range before.masters {
		n.Writes.Reroute()
		if !slices.Contains(next.masters, n) {
			n.Server.Dismiss(replication.ErrRerouted)
		}
	}
	return true
}

// retire closes the connections of servers that nobody has named for a while. Those that the config
// names stay: where all servers have gone and come again under other addresses, these are asked.
func (t *Topology) retire(masters []string) {
	named := slices.Concat(masters, t.seeds(), t.discovery.knownServers())
	for _, n := range t.Masters() {
		for _, p := range t.membershipOf(n).Peers {
			named = append(named, p.Address)
		}
	}
	var gone []*Node
	t.mu.Lock()
	for key, n := range t.nodes {
		switch {
		case slices.Contains(named, key.address):
			n.unseen = time.Time{}
		case n.unseen.IsZero():
			n.unseen = time.Now()
		case time.Since(n.unseen) > retireAfter:
			delete(t.nodes, key)
			gone = append(gone, n)
		}
	}
	t.mu.Unlock()
	closeAll(gone)
}
