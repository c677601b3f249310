package siblings

import (
	"context"
	"fmt"
	"math/rand/v2"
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
	"github.com/redlatch/redlatch/rlock"
)

// Two workers take a multi-lock, and a third takes its members one after the other.
func TestMultiLocksBesideANestedWorkerFinishAsWithoutTheHold(t *testing.T) {
	for _, c := range []struct{ first, second, held string }{{"b", "a", "a"}, {"b", "a", "ab"}, {"a", "b", "a"}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			inWorld(t, func(w world) {
				w.relay.Delay(ms/2, ms/2)
				var jobs atomic.Int64
				job := func(ctx context.Context) error { return sleep(time.Duration(20+jobs.Add(13)%21) * ms)(ctx) }
				workers := together(
					times(2, repeat(30, locked(multilock.New(w.lock("a"), w.lock("b")), job))),
					repeat(30, locked(w.lock(c.first), inTurn(job, locked(w.lock(c.second), job)))),
				)
				var held []redlatch.Locker
				for _, name := range c.held {
					held = append(held, w.lock(string(name)))
				}
				alone := timed(w, func() error { return workers(bg) })
				assert.Less(w, timed(w, func() error { return under(multilock.New(held...), workers) }), 3*alone)
			})
		})
	}
}

func TestCrowdOfTransfersUnderAHoldFinishes(t *testing.T) {
	for seed := range uint64(2) {
		inWorld(t, func(w world) {
			w.relay.Delay(ms/2, ms/2)
			accounts := make([]redlatch.Locker, 10)
			for i := range accounts {
				accounts[i] = w.lock(fmt.Sprint("account:", i))
			}
			rnd := rand.New(rand.NewPCG(seed, 1))
			transfers := make([]work, 100)
			for i := range transfers {
				order := rnd.Perm(len(accounts))
				transfers[i] = locked(multilock.New(accounts[order[0]], accounts[order[1]]), sleep(20*ms))
			}
			assert.Less(w, timed(w, func() error { return under(multilock.New(accounts...), together(transfers...)) }), 15*time.Second)
		})
	}
}

// A member with another name gives the second multi-lock the opposite order. Both begin at once.
func TestMultiLocksInOppositeOrdersDoNotSwapTheirMembersForever(t *testing.T) {
	inWorld(t, func(w world) {
		w.relay.Delay(ms/2, ms/2)
		a, b := w.lock("a"), w.lock("b")
		assert.NoError(w, under(multilock.New(a, b), repeat(10, together(
			locked(multilock.New(usersLocker{a}, b), sleep(10*ms)),
			locked(multilock.New(renamed{a, "c"}, b), sleep(10*ms)),
		))))
	})
}

func TestSiblingThatWantsTwoBusyMembersIsServed(t *testing.T) {
	inWorld(t, func(w world) {
		a, b := w.lock("a"), w.lock("b")
		ctx := fixture.Take(w, multilock.New(a, b)).Context()
		defer meanwhile(ctx, 2, locked(a, sleep(200*ms)))()
		defer meanwhile(ctx, 2, locked(b, sleep(237*ms)))()
		time.Sleep(100 * ms)
		assert.NoError(w, redlatch.Run(ctx, multilock.New(a, b), nothing, redlatch.WithWait(10*time.Second)))
	})
}

func TestManyWaitingMultiLocksDoNotBlockAPlainReentry(t *testing.T) {
	inWorld(t, func(w world) {
		held, other := w.lock("a"), open(w.T, config.Single(w.server.URL()))
		parts := []work{after(60*ms, locked(held, nothing, redlatch.WithWait(time.Second)))}
		for i := range 50 {
			name := fmt.Sprint("order:", i)
			parts = append(parts,
				locked(rlock.New(other, name), sleep(3*time.Second)),
				after(50*ms, locked(multilock.New(held, w.lock(name)), nothing)))
		}
		require.NoError(w, under(held, together(parts...)))
	})
}

// The sibling that is inside may have a bare majority, and lose it. The waiting ones must get in.
func TestClosingOneClientOfARedLockFailsNoWaitingSibling(t *testing.T) {
	for closed := range 3 {
		inWorld(t, func(w world) {
			var members []redlatch.Locker
			var clients []*redlatch.Client
			for range 3 {
				client := open(w.T, config.Single(redistest.Start(w.T).URL()))
				clients = append(clients, client)
				members = append(members, rlock.New(client, "a"))
			}
			red := multilock.NewRed(members...)
			var entered atomic.Int64
			job := locked(red, after(20*ms, func(context.Context) error { entered.Add(1); return nil }))
			time.AfterFunc(50*ms, func() { _ = clients[closed].Close() })
			err := under(red, times(20, job))
			require.EqualValues(w, 20, entered.Load(), err)
		})
	}
}

// The sets overlap, and each begins with another member.
func TestOneOfTheSingleAttemptsAtOverlappingMembersWins(t *testing.T) {
	inWorld(t, func(w world) {
		m := w.batched(12)
		outer := fixture.Take(w, multilock.New(m...))
		for range 30 {
			var won atomic.Int64
			try := func(first redlatch.Locker) work {
				lock := multilock.New(append([]redlatch.Locker{first}, m[3:]...)...)
				return locked(lock, after(20*ms, func(context.Context) error { won.Add(1); return nil }), redlatch.WithWait(0))
			}
			_ = together(try(m[0]), try(m[1]), try(m[2]))(outer.Context())
			require.EqualValues(w, 1, won.Load())
		}
	})
}
