package doctor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
)

const (
	freeLockTries = 8
	// A free lock is slow if it takes more than slowLockFactor round trips, and more than
	// slowLockFloor. A replica in a neighbouring zone stays below that floor.
	slowLockFactor = 5
	slowLockFloor  = 20 * time.Millisecond
)

// checkFreeLock returns a warning if a free lock takes many round trips. Each acquisition is
// followed by its release, which is one round trip that waits for no replica. So the load of this
// machine and the disk of the server slow both alike.
func checkFreeLock(ctx context.Context, lock redlatch.Locker) []Finding {
	var acquisitions, releases timings
	for range freeLockTries {
		began := time.Now()
		hold, err := lock.TryLock(ctx, redlatch.WithLease(trialLease))
		acquired := time.Now()
		if err == nil {
			err = hold.Unlock(ctx)
		}
		if err != nil {
			return []Finding{{Level: Warning, Text: "Cannot measure how long it takes to acquire a free lock: " + err.Error()}}
		}
		acquisitions, releases = append(acquisitions, acquired.Sub(began)), append(releases, time.Since(acquired))
	}
	slices.Sort(acquisitions)
	slices.Sort(releases)
	return judgeFreeLock(acquisitions, releases)
}

// judgeFreeLock returns a warning if the acquisitions are slow compared with the releases. It
// judges by the quicker acquisitions, because a busy machine delays only some of them, while a slow
// replica delays nearly all.
func judgeFreeLock(acquisitions, releases timings) []Finding {
	took, trip := acquisitions.percentile(25), releases.percentile(50)
	if took <= max(slowLockFactor*trip, slowLockFloor) {
		return nil
	}
	return []Finding{{
		Level: Warning, Text: fmt.Sprintf("Acquiring a free lock takes %s, although a round trip takes %s.", exact(took), exact(trip)),
		Advice: "Each acquisition waits for the replicas. Check INFO replication for a distant replica, " +
			"or for a replication tool that announces a port. With Dragonfly, WAIT itself is slow.",
	}}
}
