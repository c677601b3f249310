package session

import (
	"context"
	"fmt"

	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/topology"
)

// checkEviction warns once if a master deletes keys with a TTL when it is full: every lock is one.
// A server that does not tell is taken for one that keeps them.
func (s *Session) checkEviction(ctx context.Context, servers *topology.Topology, master *topology.Node) {
	answers, err := servers.Ask(ctx, master, []string{"INFO", "memory"})
	if err != nil {
		return
	}
	text, _ := answers[0].ToString() // a refusal names no policy
	info := layout.Info(text)
	policy := info.Field("maxmemory_policy")
	if policy != "" && policy != "noeviction" && info.Field("maxmemory") != "0" && s.eviction.CompareAndSwap(nil, &policy) {
		s.Log.Warn("the server deletes held locks when its memory is full; set maxmemory-policy to noeviction",
			"server", master.Address(), "policy", policy)
	}
}

// ExplainGone adds a likely cause, if the client knows one, to the loss of a hold that the server
// does not have any more.
func (s *Session) ExplainGone(loss error) error {
	if policy := s.eviction.Load(); policy != nil {
		return fmt.Errorf("%w; it may have been evicted: maxmemory-policy is %s", loss, *policy)
	}
	return loss
}
