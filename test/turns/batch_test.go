package turns_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

// unbatched never tries two members together, because they are lockers of the user's own type.
func unbatched(c *redlatch.Client, names ...string) redlatch.Locker {
	members := make([]redlatch.Locker, len(names))
	for i, name := range names {
		members[i] = &struct{ redlatch.Locker }{rlock.New(c, name)}
	}
	return multilock.New(members...)
}

// The loop lasts for seconds, so it includes the pauses that a client leaves to unseen waiters.
func TestTwoFreeMembersAreTakenAndReleasedInTwoRoundTrips(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		const trip, sections = 10 * ms, 150
		lock, quick := inTurn(n.open(config.Config{}, trip), "a", "b"), 0
		for range sections {
			began := time.Now()
			require.NoError(t, fixture.Take(t, lock).Unlock(t.Context()))
			if time.Since(began) < 3*trip {
				quick++
			}
		}
		require.GreaterOrEqual(t, quick, sections-5)
	})
}

func TestWaitingMultiLockHoldsNothingBehindTheBusyMember(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "c", "d"}
	for i, busy := range names {
		virtual(t, func(t *testing.T, n *network) {
			other := fixture.Take(t, rlock.New(n.open(config.Config{}, usual), busy))
			client := n.open(config.Config{}, usual)
			fixture.Release(t, fixture.Take(t, rlock.New(client, "loads the scripts")))
			held := func(names []string) (count int64) {
				for _, name := range names {
					exists, err := n.redis.Do("EXISTS", name)
					require.NoError(t, err)
					count += exists.(int64)
				}
				return count
			}
			got := make(chan *redlatch.Hold)
			go func() { got <- fixture.Take(t, inTurn(client, "d", "c", "b", "a")) }()
			time.Sleep(2*usual + ms) // for the batch, and for the release of what it has taken in vain
			for range 100 {
				require.Zero(t, held(names[i+1:]), busy)
				time.Sleep(ms / 2)
			}
			fixture.Release(t, other)
			hold := <-got
			require.EqualValues(t, len(names), held(names))
			fixture.Release(t, hold)
		})
	}
}

func releaseChannel(name string) string { return "redisson_lock__channel:{" + name + "}" }

// No section uses the last member, because the multi-locks all wait in vain for an earlier one.
func TestMultiLocksThatWaitLeaveALaterMemberToTryLock(t *testing.T) {
	t.Parallel()
	plain := func(c *redlatch.Client) redlatch.Locker { return redlatch.With(rlock.New(c, "busy")) }
	fair := func(c *redlatch.Client) redlatch.Locker { return fairlock.New(c, "busy") }
	for label, c := range map[string]struct {
		busy      func(*redlatch.Client) redlatch.Locker
		afterFree bool
	}{"First": {plain, false}, "FirstIsFair": {fair, false}, "Second": {plain, true}} {
		t.Run(label, func(t *testing.T) {
			t.Parallel()
			virtual(t, func(t *testing.T, n *network) {
				defer fixture.Release(t, fixture.Take(t, c.busy(n.open(config.Config{}, usual))))
				var callers sync.WaitGroup
				end := time.Now().Add(3 * time.Second)
				for i := range 8 {
					client := n.open(config.Config{}, usual)
					members := []redlatch.Locker{c.busy(client), rlock.New(client, name)}
					if c.afterFree {
						members = append(members, rlock.New(client, "account:"+strconv.Itoa(i)))
					}
					callers.Go(func() {
						for time.Sleep(time.Duration(i) * 13 * ms); time.Now().Before(end); {
							_, err := multilock.New(members...).Lock(t.Context(), redlatch.WithWait(100*ms))
							assert.ErrorIs(t, err, redlatch.ErrNotAcquired)
						}
					})
				}
				single, refused, calls := rlock.New(n.open(config.Config{}, usual), name), 0.0, 0.0
				for ; time.Now().Before(end); time.Sleep(7 * ms) {
					calls++
					if hold, err := single.TryLock(t.Context()); err != nil {
						refused++
					} else {
						fixture.Release(t, hold)
					}
				}
				callers.Wait()
				t.Logf("%.0f of %.0f were refused", refused, calls)
				require.Less(t, refused/calls, 0.02)
			})
		})
	}
}

func TestJavaKeepsItsShareOfAMemberWhenMultiLocksBatch(t *testing.T) {
	t.Parallel()
	for position, other := range map[string]string{"First": "z", "Last": "a"} {
		t.Run(position, func(t *testing.T) {
			t.Parallel()
			share := func(w way) float64 {
				inGo := service{callers: 1, lock: func(c *redlatch.Client) redlatch.Locker { return w(c, name, other) }}
				return float64(fleet(t, length, append([]service{{callers: 2, java: &java{}}}, times(4, inGo)...)...)[0].sections)
			}
			require.GreaterOrEqual(t, share(inTurn), 0.8*share(unbatched))
		})
	}
}

// Java's share varies by about 15 % from one round to the next, with or without batches. So the
// test adds up rounds until the ratio is well above the bound, or maxRounds have run.
func TestJavaKeepsItsShareOfPairsThatItTakesInReverseOrder(t *testing.T) {
	t.Parallel()
	const clients, inGo, inJava, maxRounds = 4, 12, 4, 10
	share := func(w way, round uint64) float64 {
		var sections atomic.Int64
		virtual(t, func(t *testing.T, n *network) {
			var pods []*redlatch.Client
			for range clients {
				pods = append(pods, n.open(config.Config{}, usual))
			}
			var callers sync.WaitGroup
			end := time.Now().Add(3 * time.Second)
			for i := range inGo + inJava {
				callers.Go(func() {
					p := &jvm{network: n, trip: usual}
					for random := rand.New(rand.NewPCG(round, uint64(i))); time.Now().Before(end); { //nolint:gosec // i is small
						drawn := random.Perm(20)
						pair := []string{"n" + strconv.Itoa(drawn[0]), "n" + strconv.Itoa(drawn[1])}
						if i < inGo {
							err := redlatch.Run(t.Context(), w(pods[i%clients], pair...), func(context.Context) error {
								time.Sleep(ms)
								return nil
							})
							assert.NoError(t, err) //nolint:testifylint // this is not the test's goroutine
							continue
						}
						release := p.acquireAll(slices.Max(pair), slices.Min(pair))
						time.Sleep(ms)
						release()
						sections.Add(1)
					}
				})
			}
			callers.Wait()
		})
		t.Logf("Java had %d sections", sections.Load())
		return float64(sections.Load())
	}
	var with, without float64
	for round := range uint64(maxRounds) {
		with += share(inTurn, round)
		without += share(unbatched, round)
		if with >= 0.9*without {
			break
		}
	}
	require.GreaterOrEqual(t, with, 0.8*without)
}

// acquireAll takes plain locks in the order given, and keeps each while it waits for the next.
func (p *jvm) acquireAll(names ...string) (release func()) {
	field := "c3590200-9223-43d0-9f98-6203ca7bd700:" + strconv.FormatInt(threads.Add(1), 10)
	for _, name := range names {
		try := func() bool { return p.request("EVAL", javaAcquire, "1", name, field, "false") == int64(1) }
		if try() {
			continue
		}
		woken := make(chan struct{}, 1)
		time.Sleep(p.trip / 2)
		leave := p.subscribe(releaseChannel(name), func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		})
		for time.Sleep(p.trip / 2); !try(); time.Sleep(p.trip / 2) {
			<-woken
		}
		leave()
	}
	return func() {
		var releases sync.WaitGroup
		for _, name := range names {
			releases.Go(func() { p.request("EVAL", javaRelease, "2", name, releaseChannel(name)) })
		}
		releases.Wait()
	}
}
