package doctor

import (
	"context"
	"fmt"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/reply"
)

// trySubscription subscribes to a lock's channel and unsubscribes, and reports a refusal. The trial
// of the locks can miss that, because its waiter polls, or gets the lock before it subscribes. Any
// other failure is left to that trial.
func trySubscription(ctx context.Context, s *locks.Servers, lock string) []Finding {
	ctx, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	n, err := s.Master(lock)
	if err != nil {
		return nil
	}
	conn, release, err := n.Dedicate(ctx)
	if err != nil {
		return nil
	}
	defer release()
	defer conn.Close()
	// With RESP2, this opens the second connection that rueidis needs for subscriptions.
	conn.SetPubSubHooks(rueidis.PubSubHooks{OnMessage: func(rueidis.PubSubMessage) {}})

	channel, sharded := locks.CompanionsOf(lock).Channel, s.Topology.Sharded(lock)
	join, leave := conn.B().Subscribe().Channel(channel).Build(), conn.B().Unsubscribe().Channel(channel).Build()
	if sharded {
		join, leave = conn.B().Ssubscribe().Channel(channel).Build(), conn.B().Sunsubscribe().Channel(channel).Build()
	}
	advice := "Add this to the user's ACL rule: " + reply.PubSubACLRule(channel, sharded)
	if err = conn.Do(ctx, join).Error(); reply.FromError(err).CommandRefused() {
		return []Finding{{Level: Fault, Text: fmt.Sprintf("Waiters can't subscribe, so Go waiters poll, and calls cannot wait for a fair lock: %v", err), Advice: advice}}
	}
	if err = conn.Do(ctx, leave).Error(); reply.FromError(err).CommandRefused() {
		return []Finding{{Level: Warning, Text: fmt.Sprintf("Waiters cannot unsubscribe, so subscriptions pile up: %v", err), Advice: advice}}
	}
	return nil
}
