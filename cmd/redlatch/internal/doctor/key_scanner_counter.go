package doctor

import (
	"context"
	"slices"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/counter"
)

// permitsRead is the start index for ZRANGE that selects the 8 permits that expire last. These
// permits have no lease, or were acquired or renewed most recently.
const permitsRead = "-8"

// readCounter records whether Go or Java uses an integer key as a semaphore or a latch.
//
// The format of a permit's id shows which library created the permit. Without permit ids, the only
// evidence is subscribers and messages, which identify neither a database nor a client. listClients
// attributes such evidence to Java only if Java uses the key's database and no Go client is
// connected.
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
		k.gap("", "This user is not allowed to read semaphore keys or channels, so a semaphore may be missed.")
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
