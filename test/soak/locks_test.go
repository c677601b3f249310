//go:build unix

package soak

import (
	"context"
	"strconv"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// The kinds of locks. Each kind has one contended lock, whose name is that of the kind.
var kinds = [...]string{"plain", "fair", "fenced", "read-write", "multi", "grouped"}

// The numbers of some kinds.
const fair, fenced, readWrite, multi, groups = 1, 2, 3, 4, 5

// uncontended is how many other locks each kind has. Their workers seldom meet, so that there are
// many sections while an owner of the contended lock is stopped or dead.
const uncontended = 200

// workers are those of each process, contenders are those of them that use the contended locks. The
// others are many, so that requests go together.
const workers, contenders = 64, 4

// writers are the last workers of go1. They share one write lock, because the contenders hardly
// ever hand a write lock off on a busy machine: a turn is short, and ends when Java waits.
const writers = 3

// names are the names of all locks in Redis. The resource has a word for each.
var names = func() (all []string) {
	for i := range 1 + uncontended {
		for _, name := range kinds {
			if i > 0 {
				name += ":" + strconv.Itoa(i)
			}
			all = append(all, name)
		}
	}
	return all
}()

// kindOf is the number of the kind of a lock.
func kindOf(number int) int { return number % len(kinds) }

// lock is a lock as a worker sees it, in either language.
type lock struct {
	number  int // in names
	shared  bool
	acquire acquire
}

// acquire takes a lock. Wait 0 is one attempt, forever ends with ctx. Without a lease the watchdog
// renews.
type acquire func(ctx context.Context, wait, lease time.Duration) (hold, error)

// forever is a wait without a limit. Of a waiter with a limit, the fair lock's queue would keep the
// place that long if its process is killed.
const forever time.Duration = -1

// hold is a redlatch.Hold, or one in Java.
type hold interface {
	Err() error
	ValidUntil() time.Time
	Token() int64
	Context() context.Context
	Extend(ctx context.Context, lease time.Duration) error
	Unlock(ctx context.Context) error
}

// locksOf are the locks that the i-th worker of a process uses: the contended ones, or all others.
// With a number in names, group returns the locks from there, one of each kind.
func locksOf(i int, group func(first int) []lock) (locks []lock) {
	if i < contenders {
		return group(0)
	}
	for first := len(kinds); first < len(names); first += len(kinds) {
		locks = append(locks, group(first)...)
	}
	return locks
}

// goLocks are some locks of a client in Go, see locksOf.
func goLocks(c *redlatch.Client, first int) (locks []lock) {
	name := names[first:]
	rw := rwlock.New(c, name[readWrite])
	for _, l := range []struct {
		redlatch.Locker
		kind   int
		shared bool
	}{
		{rlock.New(c, name[0]), 0, false},
		{fairlock.New(c, name[fair]), fair, false},
		{fencedlock.New(c, name[fenced]), fenced, false},
		{rw.Read(), readWrite, true},
		{rw.Read(), readWrite, true},
		{rw.Write(), readWrite, false},
		{multilock.New(rlock.New(c, name[multi]+":a"), rlock.New(c, name[multi]+":b")), multi, false},
		{grouped.New(c, name[groups], "a", "b"), groups, false},
	} {
		locks = append(locks, lock{first + l.kind, l.shared, goAcquire(l.Locker)})
	}
	return locks
}

func goAcquire(l redlatch.Locker) acquire {
	return func(ctx context.Context, wait, lease time.Duration) (hold, error) {
		var opts []redlatch.AcquireOption
		if wait != forever {
			opts = append(opts, redlatch.WithWait(wait))
		}
		if lease > 0 {
			opts = append(opts, redlatch.WithLease(lease))
		}
		return l.Lock(ctx, opts...)
	}
}
