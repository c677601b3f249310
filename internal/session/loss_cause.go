package session

import (
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/topology"
)

// ExplainVanishedHold takes the error for a hold that has vanished from Redis, and adds the likely
// causes: a flush whose check of the holds may still be running, and a master that evicts keys.
// Without such a cause it returns loss unchanged.
func (s *Session) ExplainVanishedHold(loss error) error {
	flushedLately := func(n *topology.Node) bool {
		return time.Since(n.Server.LastFlush()) < flushCheckInterval+s.Config.Timeout
	}
	if slices.ContainsFunc(s.Servers.Masters(), flushedLately) {
		loss = fmt.Errorf("%w; it may have been flushed: someone just ran FLUSHDB or FLUSHALL", loss)
	}
	if _, policy := s.evictions.list(); policy != "" {
		loss = fmt.Errorf("%w; it may have been evicted: maxmemory-policy is %s", loss, policy)
	}
	return loss
}
