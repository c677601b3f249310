package siblings

import (
	"context"
	"fmt"
	"strings"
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

// batched returns members that no single script can take.
func (w world) batched(n int) (members []redlatch.Locker) {
	for i := range n {
		members = append(members, fairlock.New(w.client, fmt.Sprintf("seat:%02d", i)))
	}
	return members
}

func TestSiblingsOfABatchedMultiLockLoseNoDeposit(t *testing.T) {
	inWorld(t, func(w world) {
		var a account
		m := w.batched(6)
		all := multilock.New(m...)
		require.NoError(w, times(3, locked(all, times(4, together(
			locked(all, a.deposit),
			locked(multilock.New(m[5], m[3], m[1]), a.deposit),
			locked(multilock.New(m[3], m[4], w.lock("new")), a.deposit),
			locked(m[3], a.deposit),
		))))(bg))
		assert.EqualValues(w, 48, a.Load())
		assert.NotContains(w, w.log.String(), "WARN")
		fixture.IsFree(w, m...)
	})
}

// Of several single attempts at a lock that no sibling has, one must succeed.
func TestOneOfTheSiblingsSingleAttemptsWins(t *testing.T) {
	inWorld(t, func(w world) {
		all := multilock.New(w.batched(20)...)
		outer := fixture.Take(w, all)
		withoutWinner := 0
		for range 20 {
			var won atomic.Int64
			_ = times(4, locked(all, after(20*ms, func(context.Context) error { won.Add(1); return nil }), redlatch.WithWait(0)))(outer.Context())
			require.LessOrEqual(w, won.Load(), int64(1))
			withoutWinner += 1 - int(won.Load())
		}
		assert.Zero(w, withoutWinner, "rounds of 20")
		fixture.Release(w, outer)
	})
}

// eachShape runs test for each way to combine three locks, and for the first and the last of them
// as the busy member. For a RedLock, the middle one is busy too.
func eachShape(t *testing.T, test func(w world, all, busy, free redlatch.Locker)) {
	type locker = redlatch.Locker
	with := func(l locker) locker { return redlatch.With(l, redlatch.WithNote("note")) }
	for name, combine := range map[string]func(a, b, c locker) locker{
		"plain":      func(a, b, c locker) locker { return multilock.New(a, b, c) },
		"with":       func(a, b, c locker) locker { return multilock.New(with(a), with(b), with(c)) },
		"nested":     func(a, b, c locker) locker { return multilock.New(a, with(multilock.New(b, c))) },
		"hidden":     func(a, b, c locker) locker { return multilock.New(usersLocker{a}, usersLocker{b}, usersLocker{c}) },
		"hidden two": func(a, b, c locker) locker { return multilock.New(usersLocker{a}, usersLocker{multilock.New(b, c)}) },
		"red":        func(a, b, c locker) locker { return multilock.NewRed(a, b, c) },
		"red hidden": func(a, b, c locker) locker { return multilock.NewRed(usersLocker{a}, usersLocker{b}, usersLocker{c}) },
		"red nested": func(a, b, c locker) locker { return multilock.New(multilock.NewRed(a, b, c)) },
	} {
		for _, busy := range []int{0, 2} {
			t.Run(fmt.Sprint(name, "/", busy), func(t *testing.T) {
				inWorld(t, func(w world) {
					m := []locker{w.lock("a"), w.lock("b"), w.lock("c")}
					taken := m[busy]
					if strings.HasPrefix(name, "red") {
						taken = multilock.New(taken, m[1])
					}
					test(w, combine(m[0], m[1], m[2]), taken, m[2-busy])
				})
			})
		}
	}
}

func TestRefusedSiblingKeepsTheOuterLease(t *testing.T) {
	eachShape(t, func(w world, all, busy, _ redlatch.Locker) {
		long := redlatch.WithLease(10 * time.Minute)
		outer := fixture.Take(w, all, long)
		fixture.StartAs(w, outer.Context(), busy, long).Succeeds()
		_, err := all.TryLock(outer.Context(), redlatch.WithLease(2*time.Second))
		require.ErrorIs(w, err, redlatch.ErrNotAcquired)
		assert.Greater(w, time.Until(outer.ValidUntil()), 9*time.Minute)
		time.Sleep(time.Minute)
		require.NoError(w, outer.Err())
	})
}

func TestWaitingSiblingKeepsTheOuterLeaseAndBlocksNobody(t *testing.T) {
	eachShape(t, func(w world, all, busy, free redlatch.Locker) {
		long := redlatch.WithLease(10 * time.Minute)
		outer := fixture.Take(w, all, long)
		inner := fixture.StartAs(w, outer.Context(), busy, long).Succeeds()
		waiter := fixture.StartAs(w, outer.Context(), all, redlatch.WithLease(5*time.Second))
		time.Sleep(24 * time.Second)
		waiter.Waits()
		require.NoError(w, outer.Err())
		require.NoError(w, redlatch.Run(outer.Context(), free, nothing, redlatch.WithWait(100*ms), long))
		fixture.Release(w, inner)
		fixture.Release(w, waiter.Succeeds(), outer)
	})
}

// The sibling that has the new member re-enters the held one, and must not find it blocked.
func TestMultiLockLetsSiblingsInWhileItWaitsForANewMember(t *testing.T) {
	inWorld(t, func(w world) {
		var a account
		held, other := w.lock("held"), w.lock("other")
		require.NoError(w, under(held, together(
			locked(other, after(time.Second, locked(held, after(time.Second, a.deposit), redlatch.WithWait(0)))),
			after(10*ms, locked(multilock.New(held, other), a.deposit)),
		)))
		assert.EqualValues(w, 2, a.Load())
	})
}

// The member has another name than its lock, so the call learns of the re-entry only by taking it.
func TestMultiLockWaitsForTheSiblingOfAHiddenMember(t *testing.T) {
	inWorld(t, func(w world) {
		held, other := w.lock("held"), w.lock("other")
		all := multilock.New(renamed{held, "a"}, other)
		outer := fixture.Take(w, held)
		stranger := fixture.Take(w, other)
		waiter := fixture.StartAs(w, outer.Context(), all)
		time.Sleep(time.Second)
		inner := reenterElsewhere(w, outer.Context(), held)
		fixture.Release(w, stranger)
		time.Sleep(time.Second)
		waiter.Waits()
		fixture.Release(w, inner)
		fixture.Release(w, waiter.Succeeds(), outer)
	})
}

type renamed struct {
	redlatch.Locker
	name string
}

func (r renamed) Name() string { return r.name }

// slowLocker takes longer than a multi-lock initially keeps its siblings out.
type slowLocker struct{ redlatch.Locker }

func (l slowLocker) Lock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	time.Sleep(100 * ms)
	return l.Locker.Lock(ctx, opts...)
}

func TestSiblingsWithSlowNewMembersAllGetThrough(t *testing.T) {
	inWorld(t, func(w world) {
		var a account
		var parts []work
		held := w.lock("held")
		for i := range 10 {
			parts = append(parts, locked(multilock.New(held, slowLocker{w.lock(fmt.Sprint("new", i))}), a.deposit))
		}
		require.NoError(w, under(held, together(parts...)))
		assert.EqualValues(w, 10, a.Load())
	})
}

// The new member takes seconds in each round, and other siblings keep the held lock busy.
func TestMultiLockWithABusyNewMemberIsNotStarvedBySiblings(t *testing.T) {
	for name, wrap := range map[string]func(redlatch.Locker) redlatch.Locker{
		"single": func(l redlatch.Locker) redlatch.Locker { return l },
		"nested": func(l redlatch.Locker) redlatch.Locker { return multilock.NewRed(l) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w world) {
				held := w.lock("held")
				busy := fairlock.New(open(w.T, config.Single(w.server.URL())), "busy")
				require.NoError(w, under(held, func(ctx context.Context) error {
					crowding, stop := context.WithCancel(ctx)
					crowd := func(lock redlatch.Locker, d time.Duration) work {
						return times(3, func(context.Context) error {
							for crowding.Err() == nil {
								_ = redlatch.Run(crowding, lock, after(d, nothing))
							}
							return nil
						})
					}
					return together(crowd(busy, time.Second), crowd(held, 200*ms), after(ms, func(ctx context.Context) error {
						defer stop()
						return redlatch.Run(ctx, multilock.New(held, wrap(fairlock.New(w.client, "busy"))), nothing)
					}))(ctx)
				}))
			})
		})
	}
}

// The outer hold ends during a sibling's re-entry. The multi-lock starts before that re-entry has
// revived the owner, and reaches the shared member afterwards.
func TestMultiLockWaitsForASiblingThatRevivesTheOwner(t *testing.T) {
	for name, wrap := range map[string]func(redlatch.Locker) redlatch.Locker{
		"built-in": func(l redlatch.Locker) redlatch.Locker { return l },
		"wrapped":  func(l redlatch.Locker) redlatch.Locker { return usersLocker{l} },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w world) {
				var inside atomic.Int64
				alone := func(context.Context) error {
					defer inside.Add(-1)
					assert.EqualValues(w, 1, inside.Add(1))
					time.Sleep(time.Second)
					return nil
				}
				lock, first := w.lock("b"), fairlock.New(w.client, "a")
				stranger, outer := fixture.Take(w, first), fixture.Take(w, lock)
				w.relay.Delay(10*ms, 10*ms)
				require.NoError(w, together(
					locked(lock, alone),
					after(ms, func(context.Context) error { return outer.Unlock(bg) }),
					after(2*ms, locked(multilock.New(first, wrap(lock)), alone)),
					after(100*ms, func(context.Context) error { return stranger.Unlock(bg) }),
				)(context.WithoutCancel(outer.Context())))
			})
		})
	}
}

// The outer hold takes its missing member later, and so does the re-entry.
func TestRedLockKeepsSiblingsFromAMemberThatItTakesLater(t *testing.T) {
	inWorld(t, func(w world) {
		late := rlock.New(w.client, "c")
		lock := multilock.NewRed(w.lock("a"), w.lock("b"), late)
		stranger := fixture.Take(w, rlock.New(open(w.T, config.Single(w.server.URL())), "c"))
		outer := fixture.Take(w, lock)
		inner := fixture.StartAs(w, outer.Context(), lock).Succeeds()
		fixture.Release(w, stranger)
		time.Sleep(5 * time.Second)
		count, err := late.HoldCount(bg, outer.Owner())
		require.NoError(w, err)
		require.Equal(w, 2, count)

		sibling := fixture.StartAs(w, outer.Context(), late)
		fixture.Release(w, reenterElsewhere(w, inner.Context(), late))
		time.Sleep(time.Second)
		sibling.Waits()
		fixture.Release(w, inner)
		fixture.Release(w, sibling.Succeeds(), outer)
	})
}
