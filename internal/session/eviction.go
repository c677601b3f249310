package session

import (
	"fmt"

	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/topology"
)

// noteEviction logs a warning, once per client, if the master evicts keys when its memory is full.
// Every eviction policy can delete a held lock, because lock keys have a TTL. A server that does
// not reveal its policy is assumed not to evict.
func (s *Session) noteEviction(master *topology.Node, info layout.Info) {
	policy := info.Field("maxmemory_policy")
	evicts := policy != "" && policy != "noeviction" && info.Field("maxmemory") != "0"
	if !evicts {
		return
	}
	if s.evictionPolicy.CompareAndSwap(nil, &policy) {
		s.Log.Warn("the server deletes held locks when its memory is full; set maxmemory-policy to noeviction",
			"server", master.Address(), "policy", policy)
	}
}

// ExplainGone takes the error for a hold that has vanished from Redis, and adds eviction as a
// likely cause if a master is known to evict keys. Otherwise it returns loss unchanged.
func (s *Session) ExplainGone(loss error) error {
	if policy := s.evictionPolicy.Load(); policy != nil {
		return fmt.Errorf("%w; it may have been evicted: maxmemory-policy is %s", loss, *policy)
	}
	return loss
}
