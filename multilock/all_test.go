package multilock_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

func TestAllMembersAreHeldByOneOwnerAndReleasedTogether(t *testing.T) {
	t.Parallel()
	one, two, here, there, _ := twoServers(t)
	l := multilock.New(rlock.New(here, "a"), fairlock.New(there, "b"), rwlock.New(there, "c").Write())
	require.Equal(t, "a, b, c", l.Name())

	hold := fixture.Take(t, l)
	require.Equal(t, here.ID(), hold.Owner().ClientID(), "the owner of the first member")
	require.Zero(t, hold.Token())
	number := strconv.FormatInt(hold.Owner().ThreadID(), 10)
	require.Equal(t, "1", one.Do(t, "HGET", "a", here.ID()+":"+number).Text())
	require.Equal(t, "1", two.Do(t, "HGET", "b", there.ID()+":"+number).Text())
	require.Equal(t, "1", two.Do(t, "HGET", "c", there.ID()+":"+number+":write").Text())
	require.NoError(t, hold.Err())
	require.NoError(t, hold.Context().Err())

	fixture.Release(t, hold)
	fixture.RequireNothingLeft(t, one, two)
	require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrNotHeld)
}

func TestMembersAreTakenInOneOrderWhateverTheOneGiven(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	fixture.Release(t, fixture.Take(t, all(client, "a", "b", "c").InTurn())) // the server knows the scripts now
	rival := fixture.Take(t, rlock.New(client, "c"))

	seen := server.Monitor(t)
	hold, err := all(client, "b", "a", "c", "d").InTurn().TryLock(t.Context())
	require.ErrorIs(t, err, redlatch.ErrNotAcquired)
	require.ErrorContains(t, err, "member 3")
	require.Nil(t, hold)
	var keys []string
	for _, command := range seen.Commands(t) {
		if command.Name() == "EVALSHA" {
			keys = append(keys, command.Args[3])
		}
	}
	require.Equal(t, []string{"a", "b", "c"}, keys[:3])
	require.ElementsMatch(t, []string{"b", "a"}, keys[3:], "both are given back, and the fourth is not tried")
	fixture.Release(t, rival)
	fixture.RequireNothingLeft(t, server)
}

func TestMembersOfOneNameAreTakenInTheOrderOfTheirServers(t *testing.T) {
	t.Parallel()
	one, here := fixture.StartServer(t)
	two, there := fixture.StartServer(t)
	first, second := rlock.New(here, key), redlatch.With(rlock.New(there, key))
	if one.URL() > two.URL() {
		first, second = rlock.New(there, key), redlatch.With(rlock.New(here, key))
	}
	rivals := []*redlatch.Hold{
		fixture.Take(t, rlock.New(fixture.Open(t, one.URL()), key)), fixture.Take(t, rlock.New(fixture.Open(t, two.URL()), key)),
	}
	_, err := multilock.New(first, second).TryLock(t.Context())
	require.ErrorContains(t, err, "member 1")
	_, err = multilock.New(second, first).TryLock(t.Context())
	require.ErrorContains(t, err, "member 2")
	fixture.Release(t, rivals...)
	fixture.RequireNothingLeft(t, one, two)
}

func TestOfTenContendersAtOnceExactlyOneSucceeds(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		var wins atomic.Int32
		var work sync.WaitGroup
		ready := make(chan struct{})
		for range 10 {
			l := all(fixture.Open(t, server.URL()), "a", "b", "c")
			work.Go(func() {
				<-ready
				began := time.Now()
				_, err := l.TryLock(t.Context(), redlatch.WithLease(10*time.Second))
				if err == nil {
					wins.Add(1)
				} else if !isNotAcquired(err) {
					t.Errorf("one of ten contenders: %v", err)
				}
				if took := time.Since(began); took > 5*time.Second {
					t.Errorf("an attempt without a wait limit took %v", took)
				}
			})
		}
		close(ready)
		work.Wait()
		require.EqualValues(t, 1, wins.Load())
		for _, name := range []string{"a", "b", "c"} {
			fixture.RequireLease(t, server, name, 10*time.Second)
		}
	})
}

// Somebody has one member at any time. The longer that goes on, the longer the other one is kept,
// so that it ends. The lease does not depend on it.
func TestLongWaitEndsWithAllMembersAndTheLeaseAskedFor(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, other := fixture.StartServer(t)
		seen := make(fixture.Events, 1000)
		a, b := rlock.New(other, "a"), rlock.New(other, "b")
		rival := fixture.Take(t, b)
		l := all(fixture.Observed(t, server.URL(), seen), "a", "b").Paced(brisk)
		waiter := fixture.Start(t, l, redlatch.WithLease(10*time.Second))
		var began time.Time
		for range 2 {
			seen.Await(t, redlatch.EventReleased, "a")
			next := fixture.Take(t, a)
			fixture.Release(t, rival)
			seen.Await(t, redlatch.EventReleased, "b")
			rival = fixture.Take(t, b)
			began = time.Now()
			fixture.Release(t, next)
		}
		seen.Await(t, redlatch.EventReleased, "a")
		require.Greater(t, time.Since(began), 3*brisk, "so long it had a")
		fixture.Release(t, rival)
		hold := waiter.Succeeds()
		fixture.RequireLease(t, server, "a", 10*time.Second)
		fixture.RequireLease(t, server, "b", 10*time.Second)
		left := time.Until(hold.ValidUntil())
		require.LessOrEqual(t, left, 10*time.Second)
		require.Greater(t, left, 6*time.Second)
		fixture.Release(t, hold)
		fixture.RequireNothingLeft(t, server)
	})
}

// While it waits for members, those held have a lease that soon ends if the caller dies.
func TestMembersHaveAShortLeaseUntilAllAreHeld(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		rival := fixture.Take(t, rlock.New(client, "b"))
		l := all(client, "a", "b").Paced(5 * time.Second)
		const first = 20 * time.Second // twice the patience, which may have to double
		waiter := fixture.Start(t, l, redlatch.WithLease(time.Hour), redlatch.WithWait(time.Minute))
		fixture.AwaitWaiter(t, server, "b")
		fixture.RequireLease(t, server, "a", first)
		fixture.Release(t, rival)
		hold := waiter.Succeeds()
		fixture.RequireLease(t, server, "a", time.Hour)
		fixture.RequireLease(t, server, "b", time.Hour)
		fixture.Release(t, hold)

		short := fixture.Take(t, l, redlatch.WithLease(2*time.Second)) // shorter than the first lease of members
		require.LessOrEqual(t, server.TTL(t, "a"), 2*time.Second)
		require.LessOrEqual(t, server.TTL(t, "b"), 2*time.Second)
		fixture.Release(t, short)
	})
}

func TestCallersWithOppositeOrdersBothSucceed(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, here := fixture.StartServer(t)
		there := fixture.Open(t, server.URL(), fixture.NoFallbackPoll)

		// The second caller has b already, as a Java client with another order can. It asks for a,
		// while the first has a and waits for b.
		owner := redlatch.WithOwner(t.Context(), there.NewOwner())
		b := fixture.TakeAs(t, owner, rlock.New(there, "b"))
		first := fixture.Start(t, all(here, "a", "b"))
		fixture.AwaitWaiter(t, server, "b")
		second := fixture.StartAs(t, owner, all(there, "b", "a"))
		hold := second.Succeeds()
		require.Less(t, second.Took, 2*time.Second, "the first does not keep a for longer than 0.1 s")
		fixture.Release(t, hold, b)
		fixture.Release(t, first.Succeeds())
		fixture.RequireNothingLeft(t, server)
	})
}

// With the short patience, callers give members back again and again.
func TestNoCallerStarvesWhateverMembersTheOthersTake(t *testing.T) {
	t.Parallel()
	for name, patience := range map[string]time.Duration{"Short": time.Millisecond, "Long": time.Minute} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				server := redistest.Start(t)
				var locks []*multilock.Lock
				for _, names := range []string{"abc", "cba", "da", "bdc", "cdba"} {
					l := all(fixture.Open(t, server.URL()), strings.Split(names, "")...)
					locks = append(locks, l.Paced(patience))
				}
				takeTurns(t, size.Sampled(10, 3), locks...)
				fixture.RequireNothingLeft(t, server)
			})
		})
	}
}

func TestWaitingAsksSeldomHoweverLongTheLease(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		rival := fixture.Take(t, rlock.New(fixture.Open(t, server.URL()), "b"))
		l := all(client, "a", "b").InTurn() // test/turns counts the requests of the first phase
		fixture.IsHeld(t, l)
		server.ResetStats(t)
		began := time.Now()
		_, err := l.TryLock(t.Context(), redlatch.WithWait(4*time.Second), redlatch.WithLease(30*time.Minute))
		require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		require.GreaterOrEqual(t, time.Since(began), 4*time.Second, "it waits as long as it may")
		// In a round or two, a is taken and given back, and b asked before and after its channel is
		// joined and by the poll.
		require.LessOrEqual(t, server.CommandStats(t)["evalsha"], int64(12))
		fixture.IsFree(t, rlock.New(client, "a"))
		fixture.Release(t, rival)
	})
}

func TestReleaseOfAnyMemberWakesItsWaiter(t *testing.T) {
	t.Parallel()
	server, here := fixture.StartServer(t)
	there := fixture.Open(t, server.URL(), fixture.NoFallbackPoll)
	for _, name := range []string{"a", "b", "c"} {
		rival := fixture.Take(t, rlock.New(here, name))
		waiter := fixture.Start(t, all(there, "a", "b", "c"))
		fixture.AwaitWaiter(t, server, name)
		if name == "a" { // the first member is waited for without holding another
			fixture.IsFree(t, plain(here, "b", "c")...)
		}
		fixture.Release(t, rival)
		fixture.Release(t, waiter.Succeeds())
	}
	fixture.RequireNothingLeft(t, server)
}

func TestCancelledCallerLeavesNoMemberHeld(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, other := fixture.StartServer(t)
		seen := make(fixture.Events, 1000)
		client := fixture.Observed(t, server.URL(), seen)
		rival := fixture.Take(t, rlock.New(other, "c"))
		l := all(client, "a", "b", "c").Paced(time.Minute)
		for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithLease(time.Hour)}, {redlatch.WithWait(time.Hour)}} {
			waiter := fixture.Start(t, l, opts...)
			fixture.AwaitWaiter(t, server, "c")
			fixture.Until(t, func() bool { return server.Do(t, "EXISTS", "a", "b").Int() == 2 })
			waiter.GiveUp(fixture.ErrCallerLeft)
			err := waiter.Fails()
			require.ErrorIs(t, err, context.Canceled)
			require.ErrorIs(t, err, fixture.ErrCallerLeft)
			require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
			fixture.Until(t, func() bool { return server.Do(t, "EXISTS", "a", "b").Int() == 0 })
			seen.Await(t, redlatch.EventReleased, "a")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_, err := l.Lock(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
		fixture.Release(t, rival)
		fixture.RequireNothingLeft(t, server)
		require.NoError(t, client.Shutdown(t.Context()), "the client has no hold that it must wait for")
	})
}

// A broken member ends the call with its error, and the others are given back.
func TestBrokenMemberIsAnErrorAndTheOthersAreGivenBack(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		server.Do(t, "SET", "b", "no lock")
		for _, opts := range waits {
			began := time.Now()
			_, err := all(client, "a", "b").Lock(t.Context(), opts...)
			require.ErrorIs(t, err, redlatch.ErrWrongType)
			require.ErrorContains(t, err, "member 2")
			require.Less(t, time.Since(began), 10*time.Second, "it is not tried again")
			require.Equal(t, []string{"b"}, server.Snapshot(t).Keys())
		}
	})
}

// behindRelay is a multi-lock of a on one server and b on another one, which has a relay before it.
func behindRelay(t *testing.T) (one, two *redistest.Server, relay *redistest.Relay, seen fixture.Events, l *multilock.Lock) {
	t.Helper()
	one, here := fixture.StartServer(t)
	two, seen = redistest.Start(t), make(fixture.Events, 1000)
	relay = redistest.NewRelay(t, two)
	l = multilock.New(rlock.New(here, "a"), rlock.New(fixture.Observed(t, relay.URL(), seen), "b"))
	return one, two, relay, seen, l
}

func TestWaiterSucceedsWhenItsServerComesBack(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		one, two, relay, seen, l := behindRelay(t)
		relay.Down()
		waiter := fixture.Start(t, l)
		seen.Await(t, redlatch.EventWaiting, "b")
		relay.Up(t)
		fixture.Release(t, waiter.Succeeds())
		fixture.RequireNothingLeft(t, one, two)
	})
}

func TestServerThatStaysAwayEndsTheCallWithItsError(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		one, _, relay, _, l := behindRelay(t)
		relay.Down()
		for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithWait(time.Minute)}, {redlatch.WithWait(time.Second)}} {
			err := fixture.Start(t, l, opts...).Fails()
			require.NotErrorIs(t, err, redlatch.ErrNotAcquired, "a broken server is no contention")
			require.ErrorContains(t, err, "member 2")
			require.ErrorContains(t, err, "refused")
			fixture.RequireNothingLeft(t, one)
		}
	})
}

func TestMemberWhoseAnswerWasLostIsNotLeftHeld(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		one, here := fixture.StartServer(t, fixture.Hasty, fixture.OneRetry)
		two := redistest.Start(t)
		relay := redistest.NewRelay(t, two)
		there := fixture.Open(t, relay.URL(), fixture.Hasty, fixture.OneRetry)
		l := multilock.New(rlock.New(here, "a"), rlock.New(there, "b"))
		fixture.Release(t, fixture.Take(t, l)) // the servers know the scripts now

		lost := relay.Next(redistest.SendsScript("b"), redistest.LoseReply())
		hold, err := l.TryLock(t.Context())
		lost.AwaitReply(t) // so the server has granted it
		if err == nil {    // and the client has found out
			fixture.Release(t, hold)
		}
		fixture.AwaitNothingLeft(t, one, two)

		answer := make(chan struct{})
		held := relay.Next(redistest.SendsScript("b"), redistest.HoldReply(answer))
		_, err = l.TryLock(t.Context())
		require.Error(t, err)
		require.NotErrorIs(t, err, redlatch.ErrNotAcquired)
		held.AwaitReply(t)
		fixture.RequireNothingLeft(t, one)
		close(answer)
		fixture.AwaitNothingLeft(t, two)
		fixture.Release(t, fixture.Take(t, l))
	})
}

// The first member has the least validity left when the last one is held.
func TestAcquisitionWithoutValidityLeftFailsAndIsUndone(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		one, seen, two := redistest.Start(t), make(fixture.Events, 100), redistest.Start(t)
		relay := redistest.NewRelay(t, two)
		l := multilock.New(rlock.New(fixture.Observed(t, one.URL(), seen), "a"), rlock.New(fixture.Open(t, relay.URL()), "b"))
		fixture.Release(t, fixture.Take(t, l))

		late := make(chan struct{})
		relay.Next(redistest.SendsScript("b"), redistest.HoldRequest(late))
		try := fixture.Go(t, func() error {
			_, err := l.TryLock(t.Context(), redlatch.WithLease(time.Second))
			return err
		})
		seen.Await(t, redlatch.EventLost, "a")
		close(late)
		err := try.Fails()
		require.ErrorIs(t, err, redlatch.ErrUnavailable)
		require.NotErrorIs(t, err, redlatch.ErrLost, "the caller never had it")
		require.ErrorContains(t, err, "longer")
		require.Zero(t, two.Do(t, "EXISTS", "b").Int())
	})
}

func TestLeaseThatNoAcquisitionCanKeepIsAnErrorInTheEnd(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		hold, err := all(client, "a", "b").Lock(t.Context(), redlatch.WithLease(time.Millisecond))
		if err == nil { // a fast machine
			fixture.Within(t, hold.Lost())
			require.ErrorIs(t, hold.Unlock(t.Context()), redlatch.ErrLost)
		} else {
			require.ErrorIs(t, err, redlatch.ErrNotAcquired)
		}
		fixture.AwaitNothingLeft(t, server)
	})
}

// stubborn is a member that is granted only after the caller has given up.
type stubborn struct{ redlatch.Locker }

func (s stubborn) Lock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	<-ctx.Done()
	return s.Locker.Lock(context.WithoutCancel(ctx), opts...)
}

func (s stubborn) TryLock(context.Context, ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	return nil, redlatch.ErrNotAcquired
}

func TestMemberThatIsGrantedTooLateIsGivenBack(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, client := fixture.StartServer(t)
		l := multilock.New(rlock.New(client, "a"), stubborn{rlock.New(client, "b")})
		waiter := fixture.Start(t, l.Paced(time.Minute))
		fixture.Until(t, func() bool { return server.Do(t, "EXISTS", "a").Int() == 1 })
		waiter.GiveUp(fixture.ErrCallerLeft)
		require.ErrorIs(t, waiter.Fails(), fixture.ErrCallerLeft)
		fixture.RequireNothingLeft(t, server)
	})
}
