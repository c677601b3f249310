package replication

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

// Deployment is what a [Master] needs to know of the other servers.
type Deployment interface {
	// Membership returns the same pointer as long as there is nothing new.
	Membership() *Membership
	// VoteIn returns what a voter's reply says about this master. It must not block.
	VoteIn(b *Ballot) Vote
	// AskReplica asks a server for its role. The role is empty if no server listens at the address.
	AskReplica(ctx context.Context, address string) (layout.Role, error)
	// MasterOf is the master of a key by the present layout; nil: nobody.
	MasterOf(key string) *Master
	// UnusedNames numbers names of locks that nobody uses, and that the user may touch.
	UnusedNames() func(i int) string
	// RequestRefresh says that the master may have been replaced. It must not block.
	RequestRefresh()
}

// Membership is what the config and the last scan say of a master's replicas and voters.
type Membership struct {
	Mode  config.Mode
	Peers []layout.Peer
	// Nodes has the addresses of all nodes of a cluster. After a failover, the others need a while
	// to learn which master a replica follows.
	Nodes  map[string]bool
	Voters []string        // the addresses to ask
	Silent map[string]bool // those of them that have not answered the scan
	// Size is how many voters there are, also those that nobody can ask.
	Size int
	// Forgettable is how many of them are silent sentinels that SENTINEL RESET would take off.
	Forgettable int
	// Replaced says that the voters name another master, which this client can't reach.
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
	Heard    time.Time // it has heard from the master at this time or later; zero: it has not
	Failover bool      // it is replacing the master, or knows its successor
	// Others says, by their ids, when it has heard from other voters.
	Others map[string]time.Time

	asked  time.Time // see Ballot.Asked
	serial int       // see Ballot.serial
}
