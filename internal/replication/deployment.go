package replication

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

// Deployment gives a [Master] the information that it needs about the other servers.
type Deployment interface {
	// Membership returns the master's replicas and voters. It returns the same pointer until there
	// is new information.
	Membership() *Membership
	// VoteIn returns what a voter's reply says about this master. It must not block.
	VoteIn(b *Ballot) Vote
	// AskReplica asks a server for its role. The role is empty if no server listens at the address.
	AskReplica(ctx context.Context, address string) (layout.Role, error)
	// MasterOf returns the master of a key in the current layout, or nil if the key has no master.
	MasterOf(key string) *Master
	// KnownMasters returns the Master of each server that the client knows, including former masters.
	KnownMasters() []*Master
	// UnusedNames returns a function that makes a lock name from a number. No lock has such a name,
	// and the Redis user is allowed to write its keys.
	UnusedNames() func(i int) string
	// RequestRefresh asks for a new scan of the topology, because the master may have been
	// replaced. It must not block.
	RequestRefresh()
}

// Membership describes a master's replicas and voters, according to the config and the last scan of
// the topology.
type Membership struct {
	Mode  config.Mode
	Peers []layout.Peer
	// Nodes has the addresses of all nodes of a cluster. A node that is not in Peers can still be a
	// replica of this master, because the cluster needs a while to learn that after a failover.
	Nodes  map[string]bool
	Voters []string        // the addresses of the voters to query
	Silent map[string]bool // the voters that did not reply during the scan
	// Size is the total number of voters, including voters that the client can't query.
	Size int
	// Forgettable is how many voters are silent sentinels that SENTINEL RESET would remove.
	Forgettable int
	// Replaced says that the voters name another master, even if this client can't reach it.
	Replaced bool
}

// Ballot is one reply of a voter, from which each master reads its own [Vote].
type Ballot struct {
	View   layout.View
	Asked  time.Time // when the query was sent; the [Poller] sets this field
	serial int       // numbers the replies from 1, so that a master reads each reply only once
}

// Vote is what one voter says of a master.
type Vote struct {
	By       string    // the voter's id
	Heard    time.Time // the voter heard from the master at this time or later; zero if it did not
	Failover bool      // the voter is replacing the master, or knows the master's successor
	// Others says when this voter last heard from each other voter, by id.
	Others map[string]time.Time

	queried time.Time // when the query was sent
	serial  int       // the serial number of the Ballot that the vote was read from
}
