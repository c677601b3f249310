package failover_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// The multi-lock is the client's first request after the failover, or follows a single lock.
func TestOneAddress_FirstMultiLockAtANewMasterTakesAFewRoundTrips(t *testing.T) {
	t.Parallel()
	const roundTrip = 15 * time.Millisecond
	for _, noticed := range []bool{false, true} {
		behindOneAddress(t, allModes, 1, func(f *fronted) {
			f.front.RoundTrip(roundTrip)
			f.open()
			var members []redlatch.Locker
			for i := range 100 {
				members = append(members, rlock.New(f.Client, fmt.Sprint("item:", i)))
			}
			for range 3 {
				f.servers.Promote(f, f.promote(0))
				limit := 40 * roundTrip // with finding the master, and connecting
				if noticed {
					f.locksWithin(time.Second)
					limit = 10 * roundTrip
				}
				began := time.Now()
				hold := f.Take(multilock.New(members...), redlatch.WithWait(0))
				require.Less(f, time.Since(began), limit)
				require.Len(f, fixture.Locks(f.Server.Do(f, "KEYS", "item:*").Texts()), len(members))
				f.Release(hold)
				time.Sleep(20 * time.Second)
			}
		})
	}
}
