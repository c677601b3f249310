package multilock

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/engine"
	"github.com/redlatch/redlatch/internal/ref"
)

const (
	// fewestTogether: two members would save one round trip, and lose one if the first is busy.
	fewestTogether = 3
	// mostTogether bounds the goroutines, and how long other requests of a client wait behind them.
	mostTogether = 500
)

// together returns the first few of the members that are next in the order, if they are worth
// asking at the same time. Where callers compete they are not: each would take members that the one
// before it needs next, and single attempts could all fail.
func (a *acquisition) together(next []int) []int {
	if a.params.Wait == 0 || a.contention.Seen() {
		return nil
	}
	next = next[:min(len(next), mostTogether)]
	var before *engine.Lock
	for n, i := range next {
		// A user's locker may need the caller's goroutine. Of one key, the write side must come first.
		lock := ownLock(a.lock.members[i])
		if lock == nil || before != nil && lock.Key == before.Key || ref.Entered(a.caller, a.lock.members[i]) {
			next = next[:n]
			break
		}
		before = lock
	}
	if len(next) < fewestTogether {
		return nil
	}
	return next
}

// ownLock is the lock behind a member whose type is of this module, or nil. A user's type can embed
// a lock, and still have a TryLock of its own.
func ownLock(m redlatch.Locker) *engine.Lock {
	inner, _ := ref.Unwrap(m)
	t, module := reflect.TypeOf(inner), reflect.TypeFor[redlatch.Handle]().PkgPath()
	if t.Kind() != reflect.Pointer || !strings.HasPrefix(t.Elem().PkgPath()+"/", module+"/") {
		return nil
	}
	return ref.LockOf(inner)
}

// askTogether asks each of the members once, at the same time, so that their clients send one
// pipeline to each server. The result is as if they were asked in turn until one failed: the last
// answer, and the members before it. Those behind it are given back, which rules out a deadlock.
func (a *acquisition) askTogether(which []int) (before []member, last answer) {
	answers := make([]answer, len(which))
	var asking sync.WaitGroup
	for n, i := range which {
		asking.Go(func() {
			answers[n] = answer{err: errGoexit, panicked: errGoexit} // unless ask returns
			answers[n] = a.ask(newMemberContext(a.caller), i, 0, a.firstLease(2*a.patience))
		})
	}
	asking.Wait()
	end := slices.IndexFunc(answers, func(got answer) bool { return got.err != nil })
	if end < 0 {
		end = len(answers) - 1
	}
	var behind []member
	for n, got := range answers {
		switch {
		case got.panicked != nil:
			a.panicked = got.panicked
		case n < end:
			before = append(before, member{which[n], got.hold})
		case n > end && got.err == nil:
			behind = append(behind, member{which[n], got.hold})
		}
	}
	a.giveBack(behind)
	return before, answers[end]
}
