package siblings

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

var firstSeed = flag.Uint64("from", 0, "the seed of the first program that runs with and without an outer hold")

// Each program runs without an outer hold and under one. The seed fixes the program, but neither
// the order of its goroutines nor the library's random delays. So a slow program runs nine times
// each way, and the medians count.
func TestRandomProgramsRunAsWithoutTheHold(t *testing.T) {
	const allowedRatio = 3
	median := func(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)/2] }
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			var alone, held []time.Duration
			for runs := 1; len(held) < runs && !t.Failed(); {
				alone = append(alone, runProgram(t, seed, false))
				held = append(held, runProgram(t, seed, true))
				if held[0] > allowedRatio*alone[0] {
					runs = 9
				}
			}
			t.Logf("ratio %.2f: %v without the hold, and %v under it", median(held).Seconds()/median(alone).Seconds(), alone, held)
			assert.LessOrEqual(t, median(held), allowedRatio*median(alone))
		})
	}
}

// A program has six locks, of which one has a read side.
const lockCount, readWriteIndex = 6, 3

func locksOf(c *redlatch.Client) []redlatch.Locker {
	return []redlatch.Locker{
		rlock.New(c, "a"), fairlock.New(c, "b"), fencedlock.New(c, "c"), rwlock.New(c, "d").Write(),
		multilock.NewRed(rlock.New(c, "e1"), rlock.New(c, "e2"), rlock.New(c, "e3")), rlock.New(c, "f"),
	}
}

// program has workers that take locks in any shape, with leases and wait limits, and nest calls.
type program struct {
	world
	rnd   *rand.Rand // only for drawing the program, before it runs
	locks []redlatch.Locker
	rank  []int // a nested call takes only held locks and those of a higher rank, so nothing deadlocks

	outer      *redlatch.Hold // nil in the run without the hold
	validUntil time.Time      // of an outer hold with a fixed lease

	mu     sync.Mutex
	inside []*visit
}

// visit is the work of one call under its locks.
type visit struct {
	parent *visit
	locks  []int
	reads  bool // it takes the read side of the read/write lock
}

func runProgram(t *testing.T, seed uint64, underHold bool) (took time.Duration) {
	inWorld(t, func(w world) {
		w.relay.Delay(ms/2, ms/2)
		p := &program{world: w, rnd: rand.New(rand.NewPCG(seed, 24)), locks: locksOf(w.client)}
		p.rank = p.rnd.Perm(lockCount)
		order := p.rnd.Perm(lockCount)
		held := order[:1+p.rnd.IntN(lockCount)]
		outer, fixed := p.combine(held, false), p.rnd.IntN(2) == 0
		workers := p.workers(held[0])

		ctx, cancel := context.WithTimeout(bg, 2*time.Minute)
		defer cancel()
		if underHold {
			ctx = p.takeOuter(ctx, outer, fixed)
		}
		stop := p.startStrangers(order[len(held):])
		began := time.Now()
		err := workers(ctx)
		took = time.Since(began).Round(ms)
		stop()
		require.NoError(w, err, "under the hold: %t", underHold)
		if underHold {
			time.Sleep(time.Second)
			p.checkOuter()
			fixture.Release(w, p.outer)
			fixture.IsFree(w, outer)
		}
	})
	return took
}

func (p *program) takeOuter(ctx context.Context, lock redlatch.Locker, fixed bool) context.Context {
	if fixed {
		p.outer = fixture.TakeAs(p, ctx, lock, redlatch.WithLease(time.Hour))
		p.validUntil = p.outer.ValidUntil().Add(-time.Second)
	} else {
		p.outer = fixture.TakeAs(p, ctx, lock)
	}
	return p.outer.Context()
}

// workers draws the goroutines. The locks from which they choose include the given one.
func (p *program) workers(held int) work {
	pool := p.rnd.Perm(lockCount)[:2+p.rnd.IntN(lockCount-1)]
	if !slices.Contains(pool, held) {
		pool[0] = held
	}
	workers := make([]work, 3+p.rnd.IntN(4))
	for i := range workers {
		workers[i] = inTurn(repeat(1+p.rnd.IntN(5), p.call(nil, pool, 0)), repeat(1+p.rnd.IntN(3), p.call(nil, pool, 0)))
	}
	return together(workers...)
}

// startStrangers lets another process keep some of the given locks busy.
func (p *program) startStrangers(indexes []int) (stop func()) {
	relay := redistest.NewRelay(p.T, p.server)
	relay.Delay(ms/2, ms/2)
	locks := locksOf(open(p.T, config.Single(relay.URL())))
	var stops []func()
	for _, i := range indexes {
		if p.rnd.IntN(3) == 0 {
			busy := p.guard(&visit{locks: []int{i}}, p.pause(100))
			stops = append(stops, meanwhile(bg, 1, inTurn(locked(locks[i], busy), p.pause(100))))
		}
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

func (p *program) pause(most int) work { return sleep(time.Duration(5+p.rnd.IntN(most)) * ms) }

// call draws one call for some locks of the pool, with its options and its work.
func (p *program) call(parent *visit, pool []int, depth int) work {
	v := &visit{parent: parent}
	for _, i := range p.rnd.Perm(len(pool))[:1+p.rnd.IntN(min(3, len(pool)))] {
		v.locks = append(v.locks, pool[i])
	}
	v.reads = p.rnd.IntN(2) == 0
	held := slices.Clone(v.locks)
	for up := parent; up != nil; up = up.parent {
		v.reads = v.reads || (up.reads && slices.Contains(up.locks, readWriteIndex)) // a reader may not write
		held = append(held, up.locks...)
	}
	lock, body := p.combine(v.locks, v.reads), p.pause(35)
	var opts []redlatch.AcquireOption
	switch shape := p.rnd.IntN(8); {
	case shape < 2 && depth < 2:
		body = inTurn(body, p.call(v, append(p.rankedAbove(held), v.locks[0]), depth+1))
	case shape == 2 && depth < 2:
		children := make([]work, 3)
		for i := range children {
			children[i] = p.call(v, v.locks, 2)
		}
		body = together(children...)
	case shape == 3:
		opts = append(opts, redlatch.WithLease(time.Duration(1+p.rnd.IntN(5))*time.Second))
	case shape == 4 && depth == 0 && p.rnd.IntN(2) == 0:
		return abandoning(lock, p.guard(v, body))
	}
	switch p.rnd.IntN(6) {
	case 0:
		opts = append(opts, redlatch.WithWait(0))
	case 1:
		opts = append(opts, redlatch.WithWait(time.Duration(20+p.rnd.IntN(500))*ms))
	}
	return retrying(locked(lock, p.guard(v, body), opts...), p.pause(30))
}

func (p *program) rankedAbove(held []int) (above []int) {
	for i := range lockCount {
		if !slices.ContainsFunc(held, func(h int) bool { return p.rank[h] >= p.rank[i] }) {
			above = append(above, i)
		}
	}
	return above
}

// abandoning leaves a short lease to run out. It has its own goroutine, because a goroutine would
// pass its own hold.
func abandoning(lock redlatch.Locker, f work) work {
	return together(func(ctx context.Context) error {
		hold, err := lock.Lock(ctx, redlatch.WithLease(200*ms))
		if err != nil {
			return err
		}
		return f(hold.Context())
	})
}

// retrying repeats an attempt that has run out of time to wait. Its pauses vary, because single
// attempts at a fixed interval could miss each gap between another process's holds.
func retrying(attempt, pause work) work {
	return func(ctx context.Context) error {
		for {
			err := attempt(ctx)
			gaveUp := errors.Is(err, redlatch.ErrNotAcquired) || errors.Is(err, fault.ErrWaitExpired)
			if !gaveUp || ctx.Err() != nil {
				return err
			}
			_ = after(rand.N(5*ms), pause)(ctx)
		}
	}
}

// combine draws a Locker for the locks: flat or nested, with plain, wrapped or hidden members.
func (p *program) combine(indexes []int, reads bool) redlatch.Locker {
	var members []redlatch.Locker
	for _, i := range indexes {
		m := p.locks[i]
		if i == readWriteIndex && reads {
			m = rwlock.New(p.client, "d").Read()
		}
		members = append(members, p.wrap(m))
	}
	switch shape := p.rnd.IntN(4); {
	case len(members) == 1 && shape > 0:
		return members[0]
	case len(members) > 2 && shape == 0:
		return multilock.New(members[0], p.wrap(redlatch.With(multilock.New(members[1:]...))))
	default:
		return multilock.New(members...)
	}
}

func (p *program) wrap(m redlatch.Locker) redlatch.Locker {
	switch p.rnd.IntN(12) {
	case 0:
		return redlatch.With(m)
	case 1:
		return usersLocker{m}
	case 2:
		return renamed{m, "other " + m.Name()}
	default:
		return m
	}
}

// guard runs body as the visit v, and fails if v conflicts with a visit other than its ancestors.
func (p *program) guard(v *visit, body work) work {
	return func(ctx context.Context) error {
		p.checkOuter()
		p.mu.Lock()
		if slices.ContainsFunc(p.inside, v.conflicts) {
			p.Errorf("two calls work under one of the locks %v; under the hold: %t", v.locks, p.outer != nil)
		}
		p.inside = append(p.inside, v)
		p.mu.Unlock()
		defer func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.inside = slices.DeleteFunc(p.inside, func(other *visit) bool { return other == v })
		}()
		return body(ctx)
	}
}

func (v *visit) conflicts(other *visit) bool {
	for up := v.parent; up != nil; up = up.parent {
		if up == other {
			return false
		}
	}
	return slices.ContainsFunc(v.locks, func(i int) bool {
		bothRead := i == readWriteIndex && v.reads && other.reads
		return slices.Contains(other.locks, i) && !bothRead
	})
}

func (p *program) checkOuter() {
	if p.outer != nil && (p.outer.Err() != nil || p.outer.ValidUntil().Before(p.validUntil)) {
		p.Errorf("the outer hold is lost or shortened: %v", p.outer.Err())
	}
}
