package fencedlock_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/fencedlock/gate"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// unlimitedHandOffs lets hand-offs follow each other without end.
func unlimitedHandOffs(c *config.Config) { c.HandOffLimit, c.HandOffWindow = 10_000, time.Minute }

// tokenLog has tokens in the order in which they were added.
type tokenLog struct {
	mu     sync.Mutex
	tokens []int64 // guarded by mu
}

func (l *tokenLog) add(h *redlatch.Hold) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tokens = append(l.tokens, h.Token())
}

// logged is a lock whose outermost holds are added to a log while they are live.
type logged struct {
	redlatch.Locker
	log *tokenLog
}

func (l logged) Lock(ctx context.Context, opts ...redlatch.AcquireOption) (*redlatch.Hold, error) {
	h, err := l.Locker.Lock(ctx, opts...)
	if err == nil && redlatch.HoldOf(ctx) == nil {
		l.log.add(h)
	}
	return h, err
}

// Clients wait for each other, hand off within a process and enter again. Tokens grow with each
// acquisition that is no re-entry.
func TestTokensGrowOverClientsAndHandOffs(t *testing.T) {
	t.Parallel()
	const clients, workers, rounds = 3, 4, 15
	server := redistest.Start(t)
	seen := server.Monitor(t)
	var log tokenLog
	var wg sync.WaitGroup
	for i := range clients {
		changes := []func(*config.Config){}
		if i > 0 {
			changes = append(changes, unlimitedHandOffs)
		}
		l := logged{fencedlock.New(fixture.Open(t, server.URL(), changes...), name), &log}
		for range workers {
			wg.Go(func() {
				for range rounds {
					if err := enterSomehow(l); err != nil {
						t.Errorf("work under the lock: %v", err)
						return
					}
				}
			})
		}
	}
	wg.Wait()
	// A last acquisition without a re-entry leaves its own token in the counter.
	fixture.Release(t, fixture.Take(t, logged{fencedlock.New(fixture.Open(t, server.URL()), name), &log}))
	require.Len(t, log.tokens, clients*workers*rounds+1)
	require.IsIncreasing(t, log.tokens)
	requireCounter(t, server, log.tokens[len(log.tokens)-1])

	handOff := fixture.RunsScript("fenced_hand_off")
	require.True(t, slices.ContainsFunc(seen.Commands(t), func(c redistest.Command) bool { return handOff(c.Args) }),
		"the test must see hand-offs too")
}

// enterSomehow takes the lock with or without a lease, and sometimes enters it again.
func enterSomehow(l redlatch.Locker) error {
	var opts []redlatch.AcquireOption
	if rand.IntN(2) == 0 {
		opts = append(opts, redlatch.WithLease(time.Hour))
	}
	return redlatch.Do(context.Background(), l, func(ctx context.Context) error {
		if rand.IntN(3) > 0 {
			return ctx.Err()
		}
		return redlatch.Do(ctx, l, func(ctx context.Context) error { return ctx.Err() }, opts...)
	}, opts...)
}

// Waiters leave, leases end under their holders, and locks are freed by force. No two acquisitions
// have the same token, and each is greater than any that was read before.
func TestTokensGrowThroughLossesAndThoseWhoGiveUp(t *testing.T) {
	t.Parallel()
	const clients, workers, rounds = 2, 4, 12
	server := redistest.Start(t)
	var log tokenLog // in no order, for the owner of a lost hold may be late
	var wg sync.WaitGroup
	for range clients {
		l := fencedlock.New(fixture.Open(t, server.URL(), unlimitedHandOffs), name)
		for range workers {
			wg.Go(func() {
				for range rounds {
					before, err := l.Token(context.Background())
					if err != nil {
						t.Errorf("read the token: %v", err)
						return
					}
					h := disturbed(t, l)
					if h == nil {
						continue
					}
					if h.Token() <= before {
						t.Errorf("token %d was drawn after %d had been read", h.Token(), before)
					}
					log.add(h)
				}
			})
		}
	}
	wg.Wait()
	require.NotEmpty(t, log.tokens)
	slices.Sort(log.tokens)
	require.IsIncreasing(t, log.tokens, "a token was drawn twice")
	require.GreaterOrEqual(t, server.Do(t, "GET", tokenKey).Int(), log.tokens[len(log.tokens)-1])
}

// disturbed takes the lock and loses or releases it, or gives up waiting for it; nil then.
func disturbed(t *testing.T, l *fencedlock.Lock) *redlatch.Hold {
	ctx, fate := context.Background(), rand.IntN(4)
	var opts []redlatch.AcquireOption
	switch fate {
	case 0: // gives up when it may just be getting the lock
		opts = append(opts, redlatch.WithWait(time.Duration(rand.IntN(2000))*time.Microsecond))
	case 1:
		opts = append(opts, redlatch.WithLease(fixture.Span(20*time.Millisecond)))
	}
	h, err := l.Lock(ctx, opts...)
	if err != nil {
		if fate > 1 {
			t.Errorf("lock: %v", err)
		}
		return nil
	}
	switch fate {
	case 1: // leaves it to expire
		<-h.Lost()
	case 2:
		if _, err := l.ForceUnlock(ctx); err != nil {
			t.Errorf("force unlock: %v", err)
		}
	default:
		_ = h.Unlock(ctx) // ErrLost where another worker freed it by force
	}
	return h
}

// A request whose answer was lost may have drawn a token. The hold has the newest token all the
// same.
func TestLostAnswerLeavesTheHoldWithTheNewestToken(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"fenced_acquire", "fenced_reenter", "fenced_hand_off"} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			relay := redistest.NewRelay(t, server)
			l := fencedlock.New(fixture.Open(t, relay.URL(), unlimitedHandOffs), name)
			fixture.Release(t, drawThrice(t, server, l)) // the server knows the scripts now
			trap := relay.Next(fixture.RunsScript(script), redistest.LoseReply())
			last := drawThrice(t, server, l)
			for tries := 0; !sprung(trap); tries++ { // the waiter was just asking, and so not handed the lock
				require.Less(t, tries, 100)
				fixture.Release(t, last)
				last = drawThrice(t, server, l)
			}
			trap.AwaitReply(t)
			requireCounter(t, server, last.Token())
			fixture.Release(t, last)
		})
	}
}

// drawThrice takes the lock, enters it again and lets a waiter have it, which can be handed the
// lock.
func drawThrice(t *testing.T, server *redistest.Server, l *fencedlock.Lock) *redlatch.Hold {
	t.Helper()
	outer := fixture.Take(t, l)
	inner := fixture.TakeAs(t, outer.Context(), l)
	require.Equal(t, outer.Token(), inner.Token())
	waiter := fixture.Start(t, l)
	fixture.Until(t, func() bool { return len(server.Channels(t)) > 0 })
	fixture.IsHeld(t, l) // answered after the waiter's second attempt: they share a connection
	_ = inner.Unlock(t.Context())
	_ = outer.Unlock(t.Context()) // an error when it is this answer that was lost
	next := waiter.Succeeds()
	require.Greater(t, next.Token(), inner.Token())
	return next
}

func sprung(trap *redistest.Trap) bool {
	select {
	case <-trap.Requested():
		return true
	default:
		return false
	}
}

// A holder that goes on after its lock has passed to another one has an older token.
func TestLateWriterHasTheOlderToken(t *testing.T) {
	t.Parallel()
	server, client := fixture.StartServer(t)
	l, next := fencedlock.New(client, name), fencedlock.New(fixture.Open(t, server.URL()), name)
	var resource gate.Memory
	for range 5 {
		late := fixture.Take(t, l, redlatch.WithLease(time.Hour))
		server.Do(t, "PEXPIRE", name, "1") // its lease ends, and it does not notice
		hold := fixture.Take(t, next)
		require.NoError(t, late.Err())
		require.Greater(t, hold.Token(), late.Token())
		require.NoError(t, resource.Admit(name, hold.Token()))
		require.ErrorIs(t, resource.Admit(name, late.Token()), gate.ErrStale)
		fixture.Release(t, hold)
		require.ErrorIs(t, resource.Admit(name, late.Token()), gate.ErrStale, "nor when the lock is free again")
		require.ErrorIs(t, late.Unlock(t.Context()), redlatch.ErrLost)
	}
}
