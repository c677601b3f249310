package multilock_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// tie has a RedLock, its servers in the common order, and another process's lock at each server.
type tie struct {
	red     redlatch.Locker
	servers []*redlatchtest.Server
	rivals  []redlatch.Locker
}

// withTie runs a test once for each member with which the list of the RedLock can begin.
func withTie(t *testing.T, name any, members int, test func(*testing.T, tie)) {
	for first := range members {
		withTieFrom(t, fmt.Sprint(name, "/listed from ", first), members, first, test)
	}
}

func withTieFrom(t *testing.T, name string, members, first int, test func(*testing.T, tie)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fixture.Virtual(t, func(t *testing.T) {
			var r tie
			for range members {
				r.servers = append(r.servers, redlatchtest.New(t))
			}
			slices.SortFunc(r.servers, func(a, b *redlatchtest.Server) int { return cmp.Compare(a.URL(), b.URL()) })
			var own []redlatch.Locker
			for i, server := range r.servers {
				own, r.rivals = append(own, rlock.New(server.Client(), key)), append(r.rivals, rlock.New(server.Client(), key))
				fixture.IsFree(t, own[i]) // so that the server knows the scripts
			}
			r.red = multilock.NewRed(rotated(own, first)...)
			test(t, r)
		})
	})
}

// rivalsRollBack lets rivals hold the members from the given one on, for d.
func (r tie) rivalsRollBack(t *testing.T, from int, d time.Duration) {
	var holds []*redlatch.Hold
	for _, rival := range r.rivals[from:] {
		holds = append(holds, fixture.Take(t, rival))
	}
	for _, hold := range holds {
		time.AfterFunc(d, func() { _ = hold.Unlock(context.Background()) })
	}
}

func TestSingleAttemptWithTheFirstMemberWinsATie(t *testing.T) {
	t.Parallel()
	for _, trip := range []time.Duration{2 * time.Millisecond, 40 * time.Millisecond, 100 * time.Millisecond} {
		withTie(t, trip, 3, func(t *testing.T, r tie) {
			r.rivalsRollBack(t, 1, 3*trip/2)
			for _, server := range r.servers {
				server.Delay(trip)
			}
			fixture.IsFree(t, r.red)
		})
	}
}

func TestRefusedAttemptAwaitsTheFirstReachableMember(t *testing.T) {
	t.Parallel()
	withTie(t, "the first is down", 5, func(t *testing.T, r tie) {
		r.servers[0].Down()
		r.servers[1].Delay(30 * time.Millisecond)
		r.rivalsRollBack(t, 2, 10*time.Millisecond)
		fixture.IsFree(t, r.red)
	})
}

func TestBusyRedLockRefusesSoonBesideAFrozenMember(t *testing.T) {
	t.Parallel()
	for frozen := range 3 {
		withTie(t, frozen, 3, func(t *testing.T, r tie) {
			for i, rival := range r.rivals {
				fixture.Take(t, rival)
				r.servers[i].Delay(2 * time.Millisecond)
			}
			r.servers[frozen].Freeze()
			defer r.servers[frozen].Thaw()
			began := time.Now()
			_, err := r.red.TryLock(t.Context(), redlatch.WithLease(time.Minute))
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
			require.Less(t, time.Since(began), 200*time.Millisecond)
		})
	}
}

func TestHolderWithoutTheFirstMemberCausesNoTimeout(t *testing.T) {
	t.Parallel()
	withTie(t, "50 ms", 3, func(t *testing.T, r tie) {
		for i, rival := range r.rivals[1:] {
			fixture.Take(t, rival)
			r.servers[1+i].Delay(2 * time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := r.red.TryLock(ctx)
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.NoError(t, ctx.Err())
		fixture.IsFree(t, r.rivals[0])
	})
}

// Each process is nearest to another server, so that their attempts always split the members.
func TestProcessesThatTryAFreeRedLockTogetherHaveOneWinner(t *testing.T) {
	t.Parallel()
	for down := -1; down < 3; down++ {
		t.Run(fmt.Sprint("down: ", down), func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				servers := []*redistest.Server{redistest.Start(t), redistest.Start(t), redistest.Start(t)}
				var locks []redlatch.Locker
				for process := range servers {
					locks = append(locks, redLockNear(t, servers, process))
				}
				if down >= 0 {
					servers[down].Kill(t)
				}
				var winners atomic.Int32
				var calls sync.WaitGroup
				for _, lock := range locks {
					calls.Go(func() {
						if _, err := lock.TryLock(t.Context()); err == nil {
							winners.Add(1)
						} else {
							assert.ErrorIs(t, err, redlatch.ErrNotAcquired)
						}
					})
				}
				calls.Wait()
				require.EqualValues(t, 1, winners.Load())
			})
		})
	}
}

// redLockNear returns a RedLock whose requests reach one server before the others.
func redLockNear(t *testing.T, servers []*redistest.Server, near int) redlatch.Locker {
	var members []redlatch.Locker
	for i, server := range servers {
		relay := redistest.NewRelay(t, server)
		if i != near {
			relay.RoundTrip(4 * time.Millisecond)
		}
		// The common order goes by the addresses, so all processes must name the server alike.
		client := fixture.Open(t, server.URL(), func(c *config.Config) {
			c.NATMapper = func(string) string { return relay.Addr() }
		})
		members = append(members, rlock.New(client, key))
	}
	return multilock.NewRed(rotated(members, near)...)
}
