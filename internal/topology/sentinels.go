package topology

import (
	"context"

	"github.com/redlatch/redlatch/internal/layout"
)

// CountSentinels asks all sentinels now, within about Timeout. It returns how many count as voters,
// and how many of them are alive: they answer, or one that answers has just heard from them. It is
// only for a topology with Sentinel, and fails if no sentinel answers.
func (t *Topology) CountSentinels(ctx context.Context) (alive, voters int, err error) {
	r := t.membership.Load()
	views, err := gather(ctx, t.cfg.Timeout, t.nodesAt(r.Voters, asSentinel), t.sentinelView, func([]layout.View) bool { return false })
	return min(len(layout.LivingSentinels(layout.Related(r.evidence, views))), r.Size), r.Size, err
}
