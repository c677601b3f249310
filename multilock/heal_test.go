package multilock_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// healTime is how long a member may be missing: until the next renewal, and two pauses.
const healTime = config.DefaultLockWatchdogTimeout/3 + 3*time.Second

// inMemory are independent servers, in the order in which callers wait for them.
type inMemory []*redlatchtest.Server

func newInMemory(t *testing.T, n int) (s inMemory) {
	t.Helper()
	for range n {
		s = append(s, redlatchtest.New(t))
	}
	slices.SortFunc(s, func(a, b *redlatchtest.Server) int { return strings.Compare(a.URL(), b.URL()) })
	return s
}

// members are the locks of one process, one on each server.
func (s inMemory) members(cfg config.Config) (members []redlatch.Locker) {
	for _, server := range s {
		members = append(members, rlock.New(server.Open(cfg), key))
	}
	return members
}

func (s inMemory) red(cfg config.Config) *multilock.Lock {
	return redOf(s.members(cfg))
}

func restart(server *redlatchtest.Server) {
	server.Down()
	server.Lose()
	server.Up()
}

// waitFor lets callers wait for each of the locks until stop. got counts those that succeed.
func waitFor(t *testing.T, callers int, locks ...*multilock.Lock) (got *atomic.Int64, stop func()) {
	t.Helper()
	got = new(atomic.Int64)
	ctx, cancel := context.WithCancel(t.Context())
	var waiters sync.WaitGroup
	for _, l := range slices.Repeat(locks, callers) {
		waiters.Go(func() {
			time.Sleep(rand.N(time.Second))
			for ctx.Err() == nil {
				_ = redlatch.Do(ctx, l, func(context.Context) error {
					got.Add(1)
					<-ctx.Done()
					return nil
				})
			}
		})
	}
	return got, func() {
		cancel()
		waiters.Wait()
	}
}

func requireHas(t *testing.T, hold *redlatch.Hold, member redlatch.Locker) {
	t.Helper()
	held, err := member.(*rlock.Lock).IsHeldBy(t.Context(), hold.Owner())
	require.NoError(t, err)
	require.True(t, held, "the holder does not have the member")
}

func TestRedHoldOutlivesARollingRestartBesideWaiters(t *testing.T) {
	t.Parallel()
	for _, servers := range size.SampleOf([]int{3, 5}) {
		synctest.Test(t, func(t *testing.T) {
			s := newInMemory(t, servers)
			members := s.members(config.Config{})
			hold := fixture.Take(t, redOf(members))
			got, stop := waitFor(t, 2, s.red(config.Config{}), s.red(config.Config{}), s.red(config.Config{}))
			defer stop()
			time.Sleep(2 * time.Second)
			for i, server := range s {
				restart(server)
				time.Sleep(healTime)
				requireHas(t, hold, members[i])
			}
			require.NoError(t, hold.Err())
			require.Zero(t, got.Load(), "a second holder")
		})
	}
}

// Somebody else holds a majority. It does not matter which member is free, nor that one is frozen.
func TestRedWaiterDoesNotSitOnAMinority(t *testing.T) {
	t.Parallel()
	for _, states := range []string{"-xx", "x-x", "xx-", "-?xxx", "?xx-x"} { // free, busy, frozen
		t.Run(states, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newInMemory(t, len(states))
				lock := s.red(config.Config{})
				var theirs []*redlatch.Hold
				for i, member := range s.members(config.Config{}) {
					switch states[i] {
					case 'x':
						theirs = append(theirs, fixture.Take(t, member))
					case '?':
						s[i].Freeze()
						t.Cleanup(s[i].Thaw)
					}
				}
				got, stop := waitFor(t, 1, lock)
				defer stop()
				const looks = 2000
				occupied := 0
				for range looks {
					time.Sleep(10 * time.Millisecond)
					occupied += len(fixture.Locks(s[strings.Index(states, "-")].Keys()))
				}
				require.Less(t, occupied, looks/10)
				fixture.Release(t, theirs...)
				time.Sleep(2*config.DefaultTimeout + time.Second) // what a frozen member costs
				require.EqualValues(t, 1, got.Load())
			})
		})
	}
}

// The other process takes the lock again the moment it has released it.
func TestRedWaiterGetsItsTurnBesideALoop(t *testing.T) {
	t.Parallel()
	for _, section := range []time.Duration{50 * time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := newInMemory(t, 3)
			theirs, ours := s.red(config.Config{}), s.red(config.Config{})
			for _, server := range s {
				server.Delay(time.Millisecond)
				t.Cleanup(func() { server.Delay(0) })
			}
			ctx, stop := context.WithCancel(t.Context())
			var loop sync.WaitGroup
			defer loop.Wait()
			defer stop()
			loop.Go(func() {
				for ctx.Err() == nil {
					_ = redlatch.Do(ctx, theirs, func(context.Context) error {
						time.Sleep(section)
						return nil
					})
				}
			})
			for range 3 {
				time.Sleep(section + rand.N(section))
				fixture.Release(t, fixture.Take(t, ours, redlatch.WithWait(3*time.Second+40*section)))
			}
		})
	}
}

// Two callers take turns on each member alone, so no majority is ever free at one moment.
func TestRedWaiterCollectsMembersThatChangeOwners(t *testing.T) {
	t.Parallel()
	const section = time.Second
	synctest.Test(t, func(t *testing.T) {
		s := newInMemory(t, 3)
		ours := s.red(config.Config{})
		for _, server := range s { // without latency, the scheduler would decide who gets a free member
			server.Delay(time.Millisecond)
			t.Cleanup(func() { server.Delay(0) })
		}
		ctx, stop := context.WithCancel(t.Context())
		var loops sync.WaitGroup
		defer loops.Wait()
		defer stop()
		for _, member := range slices.Repeat(s.members(config.Config{}), 2) {
			loops.Go(func() {
				for ctx.Err() == nil {
					_ = redlatch.Do(ctx, member, func(context.Context) error {
						time.Sleep(section/2 + rand.N(section))
						return nil
					})
				}
			})
		}
		for range 10 {
			time.Sleep(section + rand.N(section))
			fixture.Release(t, fixture.Take(t, ours, redlatch.WithWait(15*section)))
		}
	})
}

// Callers that come and go have the free member nearly all the time, each for a moment.
func TestRedHoldHealsBesideAStreamOfAttempts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newInMemory(t, 3)
		members := s.members(config.Config{})
		hold := fixture.Take(t, redOf(members))
		other := rlock.New(s[0].Client(), key)
		forceUnlock(t, members[0])
		for range 30 {
			theirs, err := other.TryLock(t.Context())
			if err != nil {
				break
			}
			time.Sleep(97 * time.Millisecond)
			fixture.Release(t, theirs)
			time.Sleep(time.Millisecond)
		}
		requireHas(t, hold, members[0])
	})
}

func TestMemberThatWasTakenAgainIsWatchedLikeTheOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newInMemory(t, 3)
		members := s.members(config.Config{})
		hold := fixture.Take(t, redOf(members))
		for range 2 {
			s[0].Lose()
			time.Sleep(healTime)
			requireHas(t, hold, members[0])
		}
		forceUnlock(t, members[1])
		synctest.Wait() // the hold has found that it still has a majority
		forceUnlock(t, members[0])
		synctest.Wait()
		select {
		case <-hold.Lost():
		default:
			require.Fail(t, "the hold has not noticed that its majority is gone")
		}
	})
}

// With a bare majority, one restart would let a second owner in.
func TestRedHoldTakesAMemberThatWasMissingAtFirst(t *testing.T) {
	t.Parallel()
	for _, why := range []string{"busy", "down"} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newInMemory(t, 3)
				members, other := s.members(config.Config{}), s.red(config.Config{})
				if why == "busy" {
					fixture.Take(t, rlock.New(s[0].Client(), key), redlatch.WithLease(time.Second))
				} else {
					s[0].Down()
					time.AfterFunc(time.Second, s[0].Up)
				}
				hold := fixture.Take(t, redOf(members))
				owner := hold.Owner()
				time.Sleep(healTime)
				requireHas(t, hold, members[0])
				require.Equal(t, owner, hold.Owner())
				inner, err := members[0].TryLock(hold.Context())
				require.NoError(t, err, "the hold's context enters every member")
				fixture.Release(t, inner)

				restart(s[1])
				fixture.IsHeld(t, other)
				time.Sleep(healTime)
				fixture.Release(t, hold)
				for _, server := range s {
					require.Empty(t, fixture.Locks(server.Keys()))
				}
			})
		})
	}
}

func TestHealingDoesNotStartALimitAgain(t *testing.T) {
	t.Parallel()
	const limit, lease = time.Minute, 3 * time.Second
	with := func(o redlatch.AcquireOption) func(redlatch.Locker) redlatch.Locker {
		return func(m redlatch.Locker) redlatch.Locker { return redlatch.With(m, o) }
	}
	for name, c := range size.Sample(map[string]struct {
		maxHold time.Duration
		wrap    func(redlatch.Locker) redlatch.Locker
		opts    []redlatch.AcquireOption
	}{
		"call":        {wrap: with(redlatch.WithWait(time.Hour)), opts: []redlatch.AcquireOption{redlatch.WithMaxHold(limit)}},
		"config":      {maxHold: limit, wrap: func(m redlatch.Locker) redlatch.Locker { return m }},
		"wrapped":     {maxHold: limit, wrap: func(m redlatch.Locker) redlatch.Locker { return wrapped{m} }},
		"nested":      {maxHold: limit, wrap: func(m redlatch.Locker) redlatch.Locker { return multilock.New(m) }},
		"WithMaxHold": {wrap: with(redlatch.WithMaxHold(limit))},
		"nested WithLease": {wrap: func(m redlatch.Locker) redlatch.Locker {
			return redlatch.With(multilock.New(m), redlatch.WithLease(limit))
		}},
		"WithLease": {wrap: with(redlatch.WithLease(limit))},
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newInMemory(t, 3)
				cfg := config.Config{LockWatchdogTimeout: lease, MaxHold: c.maxHold}
				members := s.members(cfg)
				var parts []redlatch.Locker
				for _, m := range members {
					parts = append(parts, c.wrap(m))
				}
				hold, began := fixture.Take(t, multilock.NewRed(parts...), c.opts...), time.Now()
				for _, m := range members {
					time.Sleep(10 * time.Second)
					forceUnlock(t, m)
				}
				time.Sleep(time.Until(began.Add(limit - lease)))
				require.NoError(t, hold.Err())
				time.Sleep(2 * lease)
				require.ErrorIs(t, hold.Err(), redlatch.ErrLost)
				for _, server := range s {
					require.Empty(t, fixture.Locks(server.Keys()))
				}
			})
		})
	}
}

func TestMemberThatNeverConnectedCostsNoMoreThanABrokenOne(t *testing.T) {
	t.Parallel()
	for how, cost := range map[string]time.Duration{"down": 0, "frozen": time.Second} {
		for broken := range 3 {
			t.Run(fmt.Sprint(how, broken), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					s := newInMemory(t, 3)
					if how == "down" {
						s[broken].Down()
					} else {
						s[broken].Freeze()
					}
					members := s.members(config.Config{LazyOpen: true, Timeout: time.Second})
					lock := redOf(members)
					synctest.Wait() // for the first attempts to connect
					for _, opts := range waits {
						began := time.Now()
						fixture.Release(t, fixture.Take(t, lock, opts...))
						require.LessOrEqual(t, time.Since(began), cost+time.Millisecond)
					}
					hold := fixture.Take(t, lock)
					s[broken].Up()
					s[broken].Thaw()
					time.Sleep(healTime)
					requireHas(t, hold, members[broken])
				})
			})
		}
	}
}

func TestMaxWaitOfTheClientsDoesNotEndAMultiLock(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]func(m ...redlatch.Locker) *multilock.Lock{
		"all":        multilock.New,
		"red":        multilock.NewRed,
		"red of two": func(m ...redlatch.Locker) *multilock.Lock { return multilock.NewRed(m[1], m[2]) },
		"nested": func(m ...redlatch.Locker) *multilock.Lock {
			return multilock.New(multilock.New(m[0], m[1]), wrapped{m[2]})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newInMemory(t, 3)
				for i, m := range s.members(config.Config{})[1:] {
					fixture.Take(t, m, redlatch.WithLease(time.Duration(i+1)*10*time.Second))
				}
				hold, err := create(s.members(config.Config{MaxWait: time.Second})...).Lock(t.Context())
				require.NoError(t, err)
				fixture.Release(t, hold)
			})
		})
	}
}

// The members expire one after the other, so the inner hold would have time to replace each.
func TestReentryDoesNotEscapeMaxHoldByTakingMembersAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newInMemory(t, 3)
		var members []redlatch.Locker
		for i, server := range s {
			cfg := config.Config{LockWatchdogTimeout: time.Duration(i+1) * 10 * time.Second}
			members = append(members, rlock.New(server.Open(cfg), key))
		}
		red := redOf(members)
		outer := fixture.Take(t, red, redlatch.WithMaxHold(time.Minute))
		inner := fixture.TakeAs(t, outer.Context(), red)
		time.Sleep(time.Minute + 31*time.Second)
		require.ErrorIs(t, inner.Err(), redlatch.ErrLost)
		fixture.IsFree(t, s.red(config.Config{}))
	})
}

// afterGrant is a member that calls a function between the grant and the return of its Lock.
type afterGrant struct {
	redlatch.Locker
	then func()
}

func (l afterGrant) Lock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	hold, err := l.Locker.Lock(ctx, opts...)
	if err == nil {
		l.then()
	}
	return hold, err
}

// Unlock does not know this member yet, and the watchdog would renew the member for ever.
func TestMemberThatIsTakenAgainDuringUnlockIsReleased(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newInMemory(t, 3)
		members := s.members(config.Config{})
		granted, unlocked := make(chan struct{}), make(chan struct{})
		members[2] = afterGrant{members[2], func() {
			close(granted)
			<-unlocked
		}}
		other := fixture.Take(t, rlock.New(s[2].Client(), key))
		hold, err := redOf(members).TryLock(t.Context())
		require.NoError(t, err)
		fixture.Release(t, other)
		fixture.Within(t, granted, "the grant of the missing member")
		err = hold.Unlock(t.Context())
		close(unlocked)
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.Empty(t, fixture.Locks(s[2].Keys()))
	})
}
