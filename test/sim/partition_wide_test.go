package sim_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
)

// wide is a number of shards of which a client does not ask all each time.
const wide = 7

// tagOf returns a hash tag whose slot is in a shard.
func (s *site) tagOf(shard int) string {
	for i := 0; ; i++ {
		if tag := fmt.Sprintf("{%d}", i); int(config.Slot(tag))/(config.Slots/max(s.voters, 1)) == shard {
			return tag
		}
	}
}

// lockOnOtherShards takes and releases free locks on all shards but the first, until ctx ends.
func (s *site) lockOnOtherShards(ctx context.Context, client *redlatch.Client, every time.Duration) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for i := 0; pause(ctx, every); i++ {
		lock := rlock.New(client, fmt.Sprint(s.tagOf(1+i%(s.voters-1)), client.ID(), i))
		calls.Go(func() {
			result := "locks on other shards"
			hold, err := lock.Lock(ctx, redlatch.WithWait(2*time.Second))
			if err != nil || hold.Unlock(ctx) != nil {
				result = "failures on other shards"
			}
			s.locked(func() { s.counts[result]++ })
		})
	}
}

// replicaOf returns the first replica of a shard.
func (s *site) replicaOf(shard int) *node {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *node) bool { return n.shard == shard && n != s.masters[shard] })]
}

// largestMinority returns the masters that are just no majority together with the first master.
func (s *site) largestMinority() (others []party) {
	for _, n := range s.masters[1 : s.voters/2] {
		others = append(others, n)
	}
	return others
}

// unlinkReplica stops the replication of the first shard. Its replica can still be elected.
func (s *site) unlinkReplica() {
	s.bar([]party{s.members[1]}, []party{s.master}, byRefusal, forGood)
}

// In each of these, the first shard gets a new master.
var widePartitions = map[string]func(s *site){
	"ClientInTheMinority": func(s *site) { s.strand(s.largestMinority()...) },
	"ClientInTheRefusedMinority": func(s *site) {
		s.cutOff(byRefusal, forGood, append(s.largestMinority(), s.master, s.services[0])...)
	},
	"ClientInTheMajority": func(s *site) { s.cutOff(silently, forGood, append(s.largestMinority(), s.master)...) },
	"ClientOnBothSides": func(s *site) {
		few := append(s.largestMinority(), s.master)
		most := s.parties(append(slices.Clone(few), s.services[0])...)
		s.bar(few, most, silently, forGood)
		s.bar(most, few, silently, forGood)
	},
	"ReplicaWasMissingBefore": func(s *site) {
		s.unlinkReplica()
		s.later(5*time.Second, func() { s.strand(s.largestMinority()...) })
	},
	"Takeover": func(s *site) {
		s.unlinkReplica()
		s.bar([]party{s.master}, s.parties(), silently, forGood)
		s.takeOver(s.members[1])
	},
	"TakeoverOfWhichOnlyVotersTell": func(s *site) {
		s.unlinkReplica()
		s.bar([]party{s.services[0]}, []party{s.members[1]}, silently, forGood)
		s.later(5*time.Second, func() {
			s.bar([]party{s.master}, s.parties(), silently, forGood)
			s.bar(s.parties(s.services[0]), []party{s.master}, silently, forGood)
			s.takeOver(s.members[1])
		})
	},
}

// The second shard has lost its replica before the fault, so the client already has recent votes
// for another master. With the long node timeout, a minority goes on serving, and only the client
// can refuse.
func TestKnownPartitionsOfAWideClusterBreakNoRule(t *testing.T) {
	for name, fault := range widePartitions {
		for _, downAfter := range size.Of([]time.Duration{8 * time.Second}, []time.Duration{2 * time.Second, 8 * time.Second}) {
			t.Run(fmt.Sprint(name, "/", downAfter), func(t *testing.T) {
				sh := shape{
					mode: config.ModeCluster, voters: wide + 2, replicas: 1, clients: 1, oneSeed: true, spread: true,
					downAfter: downAfter, dropAfter: time.Minute, watchdog: 6 * time.Second,
				}
				var played *site
				o := runSeed(t, setting(t, "REDLATCH_SEED", 1), func(seed uint64) outcome {
					return partition(seed, func(*world) shape { return sh }, func(s *site) time.Duration {
						played = s
						s.restart(s.replicaOf(1), comeback{after: forGood})
						s.later(3*time.Second, func() { fault(s) })
						return 14*time.Second + 2*downAfter
					})
				})
				t.Log(o.trace())
				require.Empty(t, o.faults)
				require.Equal(t, played.members[1].name, played.master.name, "the replica was promoted")
				require.Positive(t, o.calls["locks"])
				require.Positive(t, o.calls["locks on other shards"])
			})
		}
	}
}
