package topology

import (
	"context"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
)

// Client returns the connection to the master of a key, for commands that are not in the catalog of
// scripts. It does not follow redirects.
func (t *Topology) Client(ctx context.Context, key string) (rueidis.Client, error) {
	n := t.Master(key)
	if n == nil {
		t.RequestRefresh()
		return nil, conn.ErrNoMaster
	}
	return t.connAt(ctx, n)
}

// Addresses are those of all masters.
func (t *Topology) Addresses() []string {
	var list []string
	for _, n := range t.Masters() {
		list = append(list, n.address)
	}
	return list
}
