package turns_test

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// way makes a multi-lock of plain locks.
type way func(c *redlatch.Client, names ...string) redlatch.Locker

// atOnce first asks for all members by one script.
func atOnce(c *redlatch.Client, names ...string) redlatch.Locker {
	members := make([]redlatch.Locker, len(names))
	for i, name := range names {
		members[i] = rlock.New(c, name)
	}
	return multilock.New(members...)
}

// inTurn takes one member after the other from the start, because these are wrapped.
func inTurn(c *redlatch.Client, names ...string) redlatch.Locker {
	members := make([]redlatch.Locker, len(names))
	for i, name := range names {
		members[i] = redlatch.With(rlock.New(c, name))
	}
	return multilock.New(members...)
}

// withAccount is the lock of a service: the fleet's lock, and one that only multi-locks want.
func (w way) withAccount(c *redlatch.Client) redlatch.Locker { return w(c, "account", name) }

// drawing is the lock of a service that draws other names for each call. The fleet's lock is one of
// those that it draws from.
func (w way) drawing(names, among int) func(*redlatch.Client) redlatch.Locker {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	return func(c *redlatch.Client) redlatch.Locker {
		return drawn{next: func() redlatch.Locker {
			mu.Lock()
			defer mu.Unlock()
			var some []string
			for _, i := range random.Perm(among)[:names] {
				some = append(some, "order:"+strconv.Itoa(1001+i))
			}
			return w(c, some...)
		}}
	}
}

type drawn struct {
	redlatch.Locker
	next func() redlatch.Locker
}

func (d drawn) Lock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return d.next().Lock(ctx, opts...)
}

func times(n int, s service) (all []service) {
	for range n {
		all = append(all, s)
	}
	return all
}

func TestSingleCallersKeepTheirRateBesideBusyMultiLocks(t *testing.T) {
	t.Parallel()
	for who, single := range map[string]service{
		"Go":   {callers: 1},
		"Java": {callers: 2, java: &java{}},
	} {
		for load, multi := range map[string]func(way) []service{
			"OneClient":   func(w way) []service { return times(1, service{callers: 4, lock: w.withAccount}) },
			"FourClients": func(w way) []service { return times(4, service{callers: 1, lock: w.withAccount}) },
			"Pauses":      func(w way) []service { return times(8, service{callers: 1, lock: w.withAccount, think: 40 * ms}) },
			"Drawn":       func(w way) []service { return times(8, service{callers: 1, lock: w.drawing(2, 6)}) },
		} {
			if load == "Drawn" && size.Of(true, false) { // it needs the longest runs
				continue
			}
			t.Run(who+"/"+load, func(t *testing.T) {
				t.Parallel()
				runs := length
				if load == "Drawn" { // the single caller gets few sections, and chance must not decide
					runs *= 5
				}
				if who == "Java" && (load == "OneClient" || load == "Drawn") { // two equal short runs differ too much
					runs *= 3
				}
				before := fleet(t, runs, append([]service{single}, multi(inTurn)...)...)
				after := fleet(t, runs, append([]service{single}, multi(atOnce)...)...)
				require.GreaterOrEqual(t, float64(after[0].sections), 0.8*float64(before[0].sections))
			})
		}
	}
}

// The master can't count a Java that listens at a replica, or polls. Java has Go's round trip
// here. With a longer round trip, Java misses its turns for seconds at a time, however the
// multi-lock takes its members, and two equal runs differ by a third.
func TestUncountedJavaKeepsItsRateBesideBusyMultiLocks(t *testing.T) {
	t.Parallel()
	for who, single := range map[string]service{
		"AtAReplica": {callers: 1, java: &java{uncounted: true}},
		"Spinning":   {callers: 1, java: &java{spins: true}},
	} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			long := 25 * time.Second // the client forgets Java twice, and a second's wait weighs little
			if single.java.spins {
				long *= 3 // by chance, a poller can lose each race for five seconds
			}
			before := fleet(t, long, single, service{callers: 4, lock: way(inTurn).withAccount})
			after := fleet(t, long, single, service{callers: 4, lock: way(atOnce).withAccount})
			require.GreaterOrEqual(t, float64(after[0].sections), 0.8*float64(before[0].sections))
		})
	}
}

func TestMultiLockBesideABusyLockWaitsAMomentLongerAtMost(t *testing.T) {
	t.Parallel()
	for who, singles := range map[string][]service{
		"Go":   times(2, service{callers: 2}),
		"Java": times(2, service{callers: 2, java: &java{}}),
	} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			longest := func(w way) time.Duration {
				return fleet(t, length, append([]service{{callers: 1, lock: w.withAccount, think: 50 * ms}}, singles...)...)[0].longest
			}
			const oneRound = 50 * ms // of the others' turns, in which a call can arrive at any point
			require.LessOrEqual(t, longest(atOnce), longest(inTurn)+150*ms+oneRound)
		})
	}
}

func TestMultiLockThatWaitsLongSendsWhatOneInTurnDoes(t *testing.T) {
	t.Parallel()
	later := func(w way) (scripts int64) {
		virtual(t, func(t *testing.T, n *network) {
			busy, err := rlock.New(n.open(config.Config{}, usual), name).Lock(t.Context(), redlatch.WithLease(time.Hour))
			require.NoError(t, err)
			client := n.open(config.Config{FallbackPoll: time.Hour}, usual)
			fixture.AwaitColocation(t, client)
			lock := w.withAccount(client)
			n.running.Go(func() { _, _ = lock.Lock(t.Context(), redlatch.WithWait(time.Minute)) })
			time.Sleep(200 * ms)
			require.Less(t, n.scripts.Load(), int64(50))
			scripts = -n.scripts.Load()
			time.Sleep(50 * time.Second)
			scripts += n.scripts.Load()
			require.NoError(t, busy.Err())
		})
		return scripts
	}
	require.LessOrEqual(t, later(atOnce), later(inTurn))
}

func TestOverlappingSetsAreFasterAtOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ names, among, clients int }{{5, 100, 1}, {2, 20, 16}} {
		t.Run(strconv.Itoa(c.names)+"Of"+strconv.Itoa(c.among)+"On"+strconv.Itoa(c.clients), func(t *testing.T) {
			t.Parallel()
			sections := func(w way) (sum float64) {
				for _, r := range fleet(t, time.Second, times(c.clients, service{callers: 16 / c.clients, lock: w.drawing(c.names, c.among)})...) {
					sum += float64(r.sections)
				}
				return sum
			}
			require.Greater(t, sections(atOnce), 1.2*sections(inTurn))
		})
	}
}
