package session

import (
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/topology"
)

// ExplainVanishedHold adds likely causes to the error of a hold that has vanished from Redis. The
// causes are a recent flush, and a master that evicts keys. Without either, the error is unchanged.
func (s *Session) ExplainVanishedHold(lossErr error) error {
	flushedLately := func(n *topology.Node) bool {
		return time.Since(n.Server.LastFlushTime()) < flushCheckInterval+s.Config.Timeout
	}
	if slices.ContainsFunc(s.Servers.Masters(), flushedLately) {
		lossErr = fmt.Errorf("%w; it may have been flushed: someone just ran FLUSHDB or FLUSHALL", lossErr)
	}
	if _, policy := s.evictionPolicies.evictingMasters(); policy != "" {
		lossErr = fmt.Errorf("%w; it may have been evicted: maxmemory-policy is %s", lossErr, policy)
	}
	return lossErr
}
