package topology

import (
	"context"
	"fmt"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/reply"
)

// strangerError says that a server of another cluster answers at an address. It has what that
// server says of the layout, since no connection to it is left that the follower could ask on.
type strangerError struct{ view layout.View }

func (e *strangerError) Error() string {
	return fmt.Sprintf("a node of another cluster, %s, answers at %s", e.view.By, e.view.At)
}

// checkCluster asks on a new connection to a cluster's node which cluster that belongs to. An
// address can be given to another server, and that one would grant every lock.
func (t *Topology) checkCluster(ctx context.Context, client rueidis.Client, address string) error {
	known := t.cluster.Load()
	if known == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	text, err := client.Do(ctx, client.B().ClusterNodes().Build()).ToString()
	if reply.Of(err).CommandRefused() {
		return nil // it can't be known
	}
	if err != nil {
		return err
	}
	v, err := t.readView(text, address)
	if err != nil || v.BelongsTo(known) {
		return err
	}
	return &strangerError{v}
}
