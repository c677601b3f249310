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

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rwlock"
)

var seeds = flag.Uint64("seeds", 20, "how many random programs of sibling goroutines to run")

// search draws a tree of goroutines under one hold. Each takes some of its parent's locks, in any
// shape, so no such program can deadlock by itself. The seed fixes the program, but not the order
// in which Go runs its goroutines.
type search struct {
	world
	rnd   *rand.Rand
	locks []redlatch.Locker

	mu     sync.Mutex
	inside map[int][]*section // by the index of the lock; the innermost last
}

// section is the work of one goroutine under some locks.
type section struct {
	parent *section
	locks  []int
}

func TestRandomSiblingsExcludeEachOtherAndFinish(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inWorld(t, func(w world) {
				s := &search{world: w, rnd: rand.New(rand.NewPCG(seed, 1)), inside: make(map[int][]*section)}
				s.run()
			})
		})
	}
}

func (s *search) run() {
	s.locks = []redlatch.Locker{
		s.lock("plain"), fencedlock.New(s.client, "fenced"), fairlock.New(s.client, "fair"),
		rwlock.New(s.client, "write").Write(), multilock.NewRed(s.lock("red1"), s.lock("red2"), s.lock("red3")),
	}
	all := s.rnd.Perm(len(s.locks))
	s.relay.Delay(s.pause()/8, s.pause()/8)
	outer := fixture.Take(s, s.combine(all[:1+s.rnd.IntN(len(all))]))
	siblings, strangers := s.goroutines(nil, all, 8, 2), s.goroutines(nil, all, 2, 1)
	calls := []*fixture.Call{
		fixture.Go(s, func() error { return siblings(context.WithoutCancel(outer.Context())) }),
		fixture.Go(s, func() error { return strangers(bg) }),
	}
	time.Sleep(20 * s.pause())
	fixture.Release(s, outer)
	for _, call := range calls {
		fixture.WithinLimit(s, 5*time.Minute, call.Done, "the end of all goroutines")
		require.NoError(s, call.Err)
	}
	time.Sleep(time.Second)
	fixture.IsFree(s, s.locks...)
}

func (s *search) pause() time.Duration { return time.Duration(s.rnd.IntN(40)) * ms }

// combine returns a locker for the locks with these indexes.
func (s *search) combine(indexes []int) redlatch.Locker {
	var members []redlatch.Locker
	for _, i := range indexes {
		members = append(members, s.locks[i])
	}
	if len(members) > 2 && s.rnd.IntN(3) == 0 {
		members = append(members[2:], redlatch.With(multilock.New(members[0], members[1])))
	}
	for i, m := range members {
		if s.rnd.IntN(4) == 0 {
			members[i] = usersLocker{m}
		}
	}
	if len(members) == 1 {
		return members[0]
	}
	return multilock.New(members...)
}

// goroutines draws n children of parent. Each takes some of the locks, and may have children too.
func (s *search) goroutines(parent *section, locks []int, n, depth int) work {
	var parts []work
	for range n {
		own := &section{parent, slices.Clone(locks)}
		s.rnd.Shuffle(len(locks), func(i, j int) { own.locks[i], own.locks[j] = own.locks[j], own.locks[i] })
		own.locks = own.locks[:1+s.rnd.IntN(min(len(locks), 3))]
		children := nothing
		if depth > 0 {
			children = s.goroutines(own, own.locks, s.rnd.IntN(3), depth-1)
		}
		inner := after(s.pause(), children)
		parts = append(parts, after(s.pause(), s.call(s.combine(own.locks), func(ctx context.Context) error {
			s.enter(own)
			defer s.leave(own)
			return inner(ctx)
		})))
	}
	return together(parts...)
}

// call draws a way to run f under the lock. Only a call with a limit may fail.
func (s *search) call(lock redlatch.Locker, f work) work {
	way, limit := s.rnd.IntN(6), 3*s.pause()
	if way > 1 {
		return locked(lock, f)
	}
	return func(ctx context.Context) error {
		waiting, cancel := context.WithTimeout(ctx, time.Hour)
		defer cancel()
		opts := []redlatch.AcquireOption{redlatch.WithWait(limit)}
		if way == 0 {
			defer time.AfterFunc(limit, cancel).Stop()
			opts = nil
		}
		hold, err := lock.Lock(waiting, opts...)
		if errors.Is(err, redlatch.ErrNotAcquired) || errors.Is(err, redlatch.ErrUnavailable) || errors.Is(err, context.Canceled) {
			return nil
		}
		if err != nil {
			return err
		}
		return errors.Join(f(context.WithoutCancel(hold.Context())), hold.Unlock(bg))
	}
}

func (s *search) enter(own *section) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, i := range own.locks {
		if inside := s.inside[i]; len(inside) > 0 && inside[len(inside)-1] != own.parent {
			s.Errorf("two goroutines work under %q, and neither is the other's parent", s.locks[i].Name())
		}
		s.inside[i] = append(s.inside[i], own)
	}
}

func (s *search) leave(own *section) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, i := range own.locks {
		s.inside[i] = slices.DeleteFunc(s.inside[i], func(other *section) bool { return other == own })
	}
}
