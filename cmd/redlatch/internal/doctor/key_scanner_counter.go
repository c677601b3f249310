package doctor

import (
	"context"
	"slices"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/counter"
)

// permitsRead is the ZRANGE index that selects a semaphore's last permits. These have no lease, or
// were taken or renewed most recently.
const permitsRead = "-8"

// readCounter looks who uses a number as a semaphore or a latch.
//
// The id of a permit tells who has made it. Without such permits there are only waiters and
// messages, which name neither a database nor a client. They count for Java where the number is in
// a database that Java uses, and no Go client is connected.
func (k *keyScanner) readCounter(ctx context.Context, at place) error {
	var members []rueidis.ZScore
	var waiters int
	var refused bool
	for _, q := range slices.Concat(
		[]locks.Query{locks.IfAny(&members, (*rueidis.RedisMessage).AsZScores, "ZRANGE", counter.PermitsKey(at.Key), permitsRead, "-1", "WITHSCORES")},
		k.Subscribers(&waiters, at.Key, counter.SemaphoreChannel(at.Key)), k.LatchWaiters(&waiters, at.Key),
	) {
		if err := k.one(ctx, at.Database, q.IfAllowed(&refused)); err != nil {
			return err
		}
	}
	if refused {
		k.muted[at] = true
		k.gap("", "This user may not read the keys or channels of semaphores, so one can be missed.")
	}
	members = slices.DeleteFunc(members, func(m rueidis.ZScore) bool { return !locks.IsPermit(m) })
	for _, m := range members {
		s := Sighting{place: at, By: ByJava, Counter: true}
		if locks.MayBeOfRedlatch(m.Member) {
			s.By = ByGo
		}
		k.see(s)
	}
	if len(members) == 0 && at == k.own() {
		k.see(Sighting{place: at, By: ByNumber})
	}
	if len(members) == 0 && (waiters > 0 || k.wasCounted(at.Key)) {
		k.unknown[at] = Sighting{place: at, Counter: true}
	}
	return nil
}
