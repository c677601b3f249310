package multilock_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// These promises hold for each member of any multi-lock, and for several members at once.

const (
	// promptly is the time in which a message leads to a grant, also in a RedLock's next round.
	promptly = 500 * time.Millisecond
	// settleTime lets a RedLock take its missing members, and a client repeat a failed release.
	settleTime = 2 * time.Second
)

func TestMix_HoldHasEachMemberAsItWasAskedFor(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		for i, member := range m.own.members { // so that no two counters agree
			if m.sites[i].kind == "fenced" {
				fixture.IsFree(m, slices.Repeat([]redlatch.Locker{member}, i)...)
			}
		}
		for _, wait := range waits {
			ctx, leave := context.WithCancel(m.Context())
			hold, err := m.own.Lock.Lock(ctx, append([]redlatch.AcquireOption{redlatch.WithLease(time.Minute)}, wait...)...)
			require.NoError(m, err)
			for i, s := range m.sites {
				fixture.RequireLease(m, s.server, s.key(), time.Minute)
				if fenced, ok := m.rival.members[i].(*fencedlock.Lock); ok && m.servers <= 1 {
					token, err := fenced.Token(ctx)
					require.NoError(m, err)
					require.Equal(m, token, hold.Tokens()[s.name], s.name)
				}
			}
			require.NoError(m, hold.Extend(ctx, time.Hour))
			for i, s := range m.sites {
				fixture.RequireLease(m, s.server, s.key(), time.Hour)
				fixture.Release(m, fixture.TakeAs(m, hold.Context(), m.own.members[i], redlatch.WithWait(0)))
			}
			m.requireHeld(m.everyMember())
			leave()
			require.NoError(m, hold.Unlock(hold.Context()))
			m.requireHeld(nil)
		}
	})
}

func TestMix_BusyMembersAreNamedAndAwaited(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		for n, busy := range m.draws(m.tooMany()) {
			holder := []pod{m.rival, m.own}[n%2]
			holds := m.take(holder, busy)
			_, err := m.own.TryLock(m.Context())
			require.ErrorIs(m, err, redlatch.ErrNotAcquired)
			require.Subset(m, busy, m.blamed(err))
			_, err = m.own.TryLock(m.Context(), redlatch.WithWait(promptly), redlatch.WithLease(time.Hour))
			require.ErrorIs(m, err, redlatch.ErrNotAcquired)
			require.NotErrorIs(m, err, redlatch.ErrUnavailable)
			time.Sleep(promptly)
			m.requireHeld(busy)

			waiter := fixture.Start(m, m.own.Lock)
			for _, hold := range holds {
				time.Sleep(promptly)
				fixture.Release(m, hold)
			}
			fixture.WithinLimit(m, promptly, waiter.Done, "the waiter")
			time.Sleep(settleTime)
			m.requireHeld(m.everyMember())
			fixture.Release(m, waiter.Succeeds())
		}
	})
}

func TestMix_ReleaseWakesTheWaitersOfEachMember(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		for _, wanted := range m.draws(2) {
			for _, p := range []pod{m.rival, m.own} {
				hold := fixture.Take(m, m.own.Lock, redlatch.WithLease(time.Hour))
				waiters := []*fixture.Call{fixture.Start(m, p.members[wanted[0]]), fixture.Start(m, p.members[wanted[1]])}
				time.Sleep(promptly)
				fixture.Release(m, hold)
				time.Sleep(promptly)
				m.requireHeld(wanted)
				fixture.Release(m, waiters[0].Succeeds(), waiters[1].Succeeds())
			}
		}
	})
}

func TestMix_MembersThatTheCallerHoldsStayHeld(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		for n, entered := range m.draws(2) {
			ctx := m.Context()
			if n%2 == 0 { // one owner has both members; otherwise each has its own
				ctx = redlatch.WithThreadID(ctx, 47)
			}
			first := fixture.TakeAs(m, ctx, m.own.members[entered[0]])
			second := fixture.TakeAs(m, first.Context(), m.own.members[entered[1]])
			hold := fixture.TakeAs(m, second.Context(), m.own.Lock, redlatch.WithWait(0))
			m.requireHeld(m.everyMember())
			fixture.Release(m, hold)
			m.requireHeld(entered)
			fixture.Release(m, second, first)
		}
	})
}

// Another program has put its data in the place of the members, or Redis has lost them.
func TestMix_UnlockNamesEachLostMemberAndFreesTheRest(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		for _, lost := range m.draws(m.tooMany()) {
			for _, overwritten := range []bool{false, true} {
				hold := fixture.Take(m, m.own.Lock, redlatch.WithWait(0))
				var kept []int
				for _, i := range lost {
					s := m.sites[i]
					s.server.Do(m, "DEL", s.key())
					if overwritten {
						s.server.Do(m, "SET", s.key(), "data")
						kept = append(kept, i)
					}
				}
				require.ElementsMatch(m, lost, m.blamed(hold.Unlock(m.Context())))
				m.requireHeld(kept)
				for _, i := range kept {
					m.sites[i].server.Do(m, "DEL", m.sites[i].key())
				}
				time.Sleep(settleTime)
			}
		}
	})
}

// A RedLock has taken two members late, and its caller has left.
func TestMix_LossNamesTheMembersThatAreGone(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		for _, lost := range m.draws(m.tooMany()) {
			var late []*redlatch.Hold
			if m.red {
				late = m.take(m.rival, m.everyMember()[:2])
			}
			ctx, leave := context.WithCancel(m.Context())
			hold := fixture.TakeAs(m, ctx, m.own.Lock)
			leave()
			fixture.Release(m, late...)
			time.Sleep(settleTime)
			m.requireHeld(m.everyMember())
			for _, i := range lost {
				forceUnlock(m.T, m.own.members[i])
			}
			fixture.Within(m, hold.Lost(), "the loss")
			require.Subset(m, lost, m.blamed(hold.Err()))
			require.ErrorIs(m, hold.Unlock(m.Context()), redlatch.ErrLost)
			m.requireHeld(nil)
		}
	})
}

// hit lets a fault happen to the next script of each of the members.
func (m *mix) hit(members []int, fault redistest.Action) {
	for _, i := range members {
		m.sites[i].relay.Next(redistest.SendsScript(m.sites[i].key()), fault)
	}
}

func TestMix_LostRepliesOfSeveralMembersCountOnce(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		fixture.IsFree(m, m.own.Lock) // so that the servers know the scripts
		for _, hit := range m.draws(2) {
			m.hit(hit, redistest.LoseReply())
			hold := fixture.Take(m, m.own.Lock)
			time.Sleep(settleTime)
			m.requireHeld(m.everyMember())
			m.hit(hit, redistest.LoseReply())
			fixture.Release(m, hold)
			time.Sleep(settleTime)
			m.requireHeld(nil)
		}
	})
}

func TestMix_CallerThatLeavesBeforeSeveralRepliesHoldsNothing(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		fixture.IsFree(m, m.own.Lock)
		for n, slow := range m.draws(m.tooMany()) {
			late := make(chan struct{})
			m.hit(slow, redistest.HoldReply(late))
			call := fixture.Start(m, m.own.Lock, redlatch.WithLease(time.Hour))
			time.Sleep(promptly)
			call.GiveUp(fixture.ErrCallerLeft)
			time.Sleep(time.Duration(n%2) * promptly) // the replies come before or after the call's end
			close(late)
			require.ErrorIs(m, call.Fails(), fixture.ErrCallerLeft)
			time.Sleep(promptly)
			m.requireHeld(nil)
			fixture.IsFree(m, m.own.Lock) // also springs the traps that the call has not reached
		}
	})
}

func TestMix_CloseOfAnyClientLetsRunReleaseItsMembers(t *testing.T) {
	t.Parallel()
	eachMix(t, func(m *mix) {
		for _, opts := range [][]redlatch.AcquireOption{nil, {redlatch.WithLease(time.Hour)}} {
			for closed := range m.deployments {
				p := m.pod()
				run := fixture.Go(m, func() error {
					return redlatch.Run(m.Context(), p.Lock, func(context.Context) error {
						time.Sleep(2 * promptly)
						return nil
					}, opts...)
				})
				time.Sleep(promptly)
				i := slices.IndexFunc(m.sites, func(s site) bool { return s.client == closed })
				require.NoError(m, p.clients[i].Close())
				fixture.Within(m, run.Done, "Run")
				ended, cancel := context.WithCancelCause(m.Context())
				cancel(redlatch.ErrClosed) // as the context of a hold of that client
				_, err := p.TryLock(ended)
				require.ErrorIs(m, err, redlatch.ErrClosed)
				m.requireHeld(nil)
			}
		}
	})
}

// The script knows nothing of the waiters behind a holder of the same client.
func TestMix_CallSendsNoScriptWhileItsClientHoldsAnyMember(t *testing.T) {
	t.Parallel()
	withMix(t, "one script", func(m *mix) {
		for _, busy := range m.draws(1) {
			holds, server := m.take(m.own, busy), m.sites[0].server
			monitor := server.Monitor(m)
			_, err := m.own.TryLock(m.Context(), redlatch.WithWait(promptly))
			require.ErrorIs(m, err, redlatch.ErrNotAcquired)
			for _, command := range monitor.Commands(m) {
				require.False(m, redistest.SendsScript(m.sites[0].key(), m.sites[1].key())(command.Args), command)
			}
			fixture.Release(m, holds...)
		}
	})
}
