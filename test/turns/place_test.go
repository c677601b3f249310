package turns_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cenkalti/backoff/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/waitlist"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

func allOf(total int) func(*redlatch.Client) redlatch.Locker {
	return func(c *redlatch.Client) redlatch.Locker {
		return semaphore.NewExpirable(c, name, semaphore.Total(total)).Permits(total)
	}
}

// sharedKinds are a way to hold a part of something, and a way to hold all of it.
var sharedKinds = map[string]struct {
	part, all func(*redlatch.Client) redlatch.Locker
}{"Reads": {reads, writes}, "Permits": {permitsOf(4), allOf(4)}}

// overlap lets three callers hold a lock for a second each, so that it is never free by chance.
func overlap(t *testing.T, lock redlatch.Locker) (stop func()) {
	defer time.Sleep(time.Second)
	return background(t, 3, func(ctx context.Context, i int) {
		for time.Sleep(time.Duration(i) * 333 * ms); ctx.Err() == nil; {
			_ = redlatch.Do(ctx, lock, func(context.Context) error { time.Sleep(time.Second); return nil }) // it ends with the test
		}
	})
}

func waited(t *testing.T, lock redlatch.Locker) time.Duration {
	t.Helper()
	return took(t, func() (*redlatch.Hold, error) { return lock.Lock(t.Context(), redlatch.WithWait(20*time.Second)) })
}

// withoutTheLinesChannel makes the server refuse that subscription, as an ACL would.
func withoutTheLinesChannel(relay *redistest.Relay) {
	relay.OnRequest(func(cmd []string) redistest.Action {
		if cmd[0] == "SUBSCRIBE" && strings.HasPrefix(cmd[1], "redisson_unlock_latch") {
			return redistest.AnswerError("NOPERM this user has no permissions to access one of the channels used as arguments")
		}
		return redistest.Pass()
	})
}

func TestWaiterForAllKeepsItsPlaceThroughTrouble(t *testing.T) {
	t.Parallel()
	script := redistest.Sends("EVALSHA", name)
	for trouble, c := range map[string]struct {
		prepare func(*redistest.Relay)
		bound   time.Duration
	}{
		"FailedRequest": {func(relay *redistest.Relay) { relay.Next(script, redistest.CutRequest()) }, 4 * time.Second},
		"Stall": {func(relay *redistest.Relay) {
			relay.Next(script, redistest.Pass())
			relay.Next(script, redistest.Pass())
			over := make(chan struct{})
			third := relay.Next(script, redistest.HoldRequest(over))
			go func() {
				<-third.Requested()
				time.Sleep(150*ms + usual/2) // the way to the server counts from the sending
				close(over)
			}()
		}, 1100 * ms},
		"RefusedChannel": {withoutTheLinesChannel, 1100 * ms},
	} {
		for kind, of := range sharedKinds {
			t.Run(trouble+"/"+kind, func(t *testing.T) {
				t.Parallel()
				virtual(t, func(t *testing.T, n *network) {
					relay := n.relay(usual)
					c.prepare(relay)
					client := n.openThrough(config.Config{}, relay)
					defer overlap(t, of.part(n.open(config.Config{}, usual)))()
					time.Sleep(100 * ms)
					require.Less(t, waited(t, of.all(client)), c.bound)
				})
			})
		}
	}
}

func TestWriterWithoutTheChannelOfTheLineKeepsItsPlaceDuringALongRead(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		read := reads(n.open(config.Config{}, usual))
		redlatchtest.Hold(t, read)
		relay := n.relay(usual)
		withoutTheLinesChannel(relay)
		write := writes(n.openThrough(config.Config{}, relay))
		defer background(t, 1, func(ctx context.Context, _ int) { _ = redlatch.Do(ctx, write, nothing) })()
		time.Sleep(time.Second)
		_, err := read.Lock(t.Context(), redlatch.WithWait(1900*ms))
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
	})
}

func TestCallInsideOfAHoldPassesAllLargerWaitersInOneRound(t *testing.T) {
	t.Parallel()
	for kind, of := range sharedKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			virtual(t, func(t *testing.T, n *network) {
				part := of.part(n.open(config.Config{}, usual))
				redlatchtest.Hold(t, part)
				defer background(t, 5, func(ctx context.Context, i int) {
					all := of.all(n.open(config.Config{}, usual))
					time.Sleep(time.Duration(i) * 50 * ms)
					_ = redlatch.Do(ctx, all, nothing, redlatch.WithWait(time.Duration(1+10*i)*time.Second)) // the first gives up
				})()
				time.Sleep(500 * ms)
				require.InDelta(t, 2*time.Second, waited(t, part), float64(100*ms))
			})
		})
	}
}

func TestWaiterThatLosesEachRaceAgainstJavaLetsNearerOnesPass(t *testing.T) {
	t.Parallel()
	near := service{callers: 1, work: 50 * ms}
	distant, inJava := near, near
	distant.trip, inJava.java, inJava.think = 100*ms, &java{}, 25*ms
	before := fleet(t, 2*length, near, inJava, inJava, inJava)[0]
	require.Greater(t, fleet(t, 2*length, near, distant, inJava, inJava, inJava)[0].sections, before.sections/2)
}

func TestPollerGetsASpinLockThatAnotherProcessKeepsBusy(t *testing.T) {
	t.Parallel()
	spins := func(c *redlatch.Client) redlatch.Locker { return rlock.New(c, name, rlock.Spin(nil)) }
	got := fleet(t, 2*length, service{callers: 4, lock: spins, work: 100 * ms}, service{callers: 1, lock: spins, work: 100 * ms, think: 50 * ms})
	require.Less(t, got[1].longest, 1500*ms)
	require.Greater(t, inUse(got, 2*length), 0.65)
}

// Java's pollers ignore a place. If each usual wait took one, Go would leave its share to them.
func TestPoller_HoldsBackOtherPollersOnlyAfterALongWait(t *testing.T) {
	t.Parallel()
	for age, holdsBack := range map[time.Duration]bool{230 * ms: false, 430 * ms: true} {
		virtual(t, func(t *testing.T, n *network) {
			spins := func() redlatch.Locker {
				return rlock.New(n.open(config.Config{}, usual), name, rlock.Spin(rlock.ConstantSpin(100*ms)))
			}
			early, late, hold := spins(), spins(), redlatchtest.Hold(t, spins())
			defer background(t, 1, func(ctx context.Context, _ int) {
				_ = redlatch.Do(ctx, early, nothing)
				<-ctx.Done()
			})()
			time.Sleep(age)
			require.NoError(t, hold.Unlock(t.Context()))
			require.Equal(t, holdsBack, waited(t, late) > 30*ms, "after %v", age)
		})
	}
}

func TestPoller_GetsNoPlaceForWaitingBehindItsOwnProcess(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		spins := func(trip time.Duration) redlatch.Locker {
			return rlock.New(n.open(config.Config{HandOffLimit: config.NoHandOff}, trip), name, rlock.Spin(rlock.ConstantSpin(100*ms)))
		}
		busy, near := spins(20*ms), spins(ms)
		require.NoError(t, redlatch.Do(t.Context(), near, nothing)) // loads the scripts
		hold := redlatchtest.Hold(t, busy)
		defer background(t, 1, func(ctx context.Context, _ int) {
			_ = redlatch.Do(ctx, busy, nothing)
			<-ctx.Done()
		})()
		time.Sleep(time.Second)
		require.NoError(t, hold.Unlock(t.Context()))
		hold = redlatchtest.Hold(t, near) // before the next attempt of busy arrives
		time.Sleep(30 * ms)
		require.NoError(t, hold.Unlock(t.Context()))
		require.Less(t, waited(t, near), 30*ms)
	})
}

func TestPollerWhosePausesGrowLongDoesNotWaitBehindItself(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		poller := rlock.New(n.open(config.Config{}, usual), name, rlock.Spin(func() backoff.BackOff {
			return backoff.NewExponentialBackOff(backoff.WithInitialInterval(800*ms), backoff.WithRandomizationFactor(0))
		}))
		hold := redlatchtest.Hold(t, plain(n.open(config.Config{}, usual)))
		require.Less(t, afterRelease(t, hold, poller), 1100*ms, "it polls after 0.8 s and after 2 s")
	})
}

func TestPollerTakesOverThePlaceOfOneThatGivesUp(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		poller := rlock.New(n.open(config.Config{}, usual), name, rlock.Spin(func() backoff.BackOff {
			return backoff.NewConstantBackOff(300 * ms)
		}))
		hold := redlatchtest.Hold(t, plain(n.open(config.Config{}, usual)))
		giveUp := background(t, 1, func(ctx context.Context, _ int) { _ = redlatch.Do(ctx, poller, nothing) })
		time.Sleep(400 * ms)
		require.NoError(t, hold.Unlock(t.Context()))
		time.AfterFunc(10*ms, giveUp)
		require.Less(t, waited(t, poller), 30*ms)
	})
}

func TestWaitingReadersCauseFewMessages(t *testing.T) {
	t.Parallel()
	const readers = 60
	virtual(t, func(t *testing.T, n *network) {
		redlatchtest.Hold(t, writes(n.open(config.Config{}, usual)))
		locks := []redlatch.Locker{reads(n.open(config.Config{}, usual)), reads(n.open(config.Config{}, usual))}
		defer background(t, readers, func(ctx context.Context, i int) {
			time.Sleep(time.Duration(i) * ms)
			_ = redlatch.Do(ctx, locks[i%2], nothing) // it ends with the test
		})()
		time.Sleep(time.Second)
		require.Less(t, n.heard.Load(), int64(readers/6), "each reader of a process reads each message")
	})
}

func TestBacklogOfADistantProcessGetsPermitsBesideLaterCalls(t *testing.T) {
	t.Parallel()
	const calls, trip = 8, 40 * ms
	virtual(t, func(t *testing.T, n *network) {
		distant := permitsOf(2)(n.open(config.Config{HandOffLimit: config.NoHandOff}, trip))
		waited(t, distant) // loads the scripts
		defer busy(t, permitsOf(2)(n.open(config.Config{}, usual)), 4)()
		began := time.Now()
		var backlog sync.WaitGroup
		for range calls {
			backlog.Go(func() { assert.NoError(t, redlatch.Do(t.Context(), distant, nothing)) })
		}
		backlog.Wait()
		require.Less(t, time.Since(began), calls*(2*trip+config.DefaultHandOffWindow))
	})
}

func TestWaitersForOneValueDelayNoCallForAnother(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		redlatchtest.Hold(t, group("taken")(n.open(config.Config{}, usual)))
		defer background(t, 5, func(ctx context.Context, _ int) {
			_ = redlatch.Do(ctx, group("taken")(n.open(config.Config{}, usual)), nothing) // it ends with the test
		})()
		client := n.open(config.Config{}, usual)
		time.Sleep(time.Second)
		for seat := range 10 {
			require.Equal(t, usual, waited(t, group(strconv.Itoa(seat))(client)))
		}
		got := n.run(time.Second, service{callers: 1, lock: group("own"), work: 200 * ms}, service{callers: 1, lock: group("other")})
		require.Less(t, got[0].longest, 60*ms, "releases of another value are no turn")
	})
}

// Each set of values has its own wait list, so the busy client knows the other client only as a
// subscriber, and pauses for it after a turn. If the busy client sees no hold during the pause, it
// takes the subscriber for idle, and makes no pause for 15 grace periods. That happens when a whole
// hold fits between two of its attempts, and when both clients pause for each other.
//
// So the longest wait spans a pause, a turn, the pause that seems unused, the idle time, and the
// turn that is running then. The waiter also needs a round trip each to be refused, to subscribe
// and to acquire. With a round trip above the grace period, it meets a pause only by chance.
func TestGroupsWithAValueInCommonTakeTurns(t *testing.T) {
	t.Parallel()
	const (
		work  = 5 * ms
		turn  = config.DefaultHandOffWindow + work + work/10 + 3*usual // grant, last hand-off, release
		pause = waitlist.Grace + 2*usual
		idle  = 15 * waitlist.Grace
	)
	for trip := 2 * ms; trip <= waitlist.Grace; trip += 2 * ms {
		bound := 2*(pause+turn) + idle + 3*trip
		got := fleet(t, 2*bound,
			service{callers: 4, lock: group("a"), work: work},
			service{callers: 1, lock: group("a", "b"), work: work, trip: trip})
		assert.Less(t, got[1].longest, bound, "with a round trip of %v", trip)
	}
}

func group(values ...string) func(*redlatch.Client) redlatch.Locker {
	return func(c *redlatch.Client) redlatch.Locker { return grouped.New(c, name, values...) }
}

func TestRacesThatJavaWinsCountAgainstItsTurn(t *testing.T) {
	t.Parallel()
	inGo := service{callers: 4, lock: writes, trip: usual + 260*time.Microsecond} // so it loses some
	got := fleet(t, 3*length, inGo, inGo, service{callers: 4, java: &java{writes: true}})
	require.Greater(t, float64(got[0].sections), 0.75*float64(got[2].sections))
}

func TestTwoServicesOnABareCounterBothRaceAgainstJava(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T, n *network) {
		n.setFree(4)
		inGo := service{callers: 4, bare: true}
		got := n.run(3*length, inGo, inGo, service{callers: 4, java: &java{permits: true}})
		require.Greater(t, float64(got[0].sections+got[1].sections), 0.85*float64(got[2].sections))
	})
}
