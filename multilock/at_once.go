package multilock

import (
	"context"
	"errors"
	"reflect"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/engine"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/ref"
)

// This file takes and releases all members by one script each, where the engine can.

var packageOfPlainLocks = reflect.TypeFor[redlatch.Handle]().PkgPath() + "/rlock"

// plainLocks are the locks behind the members, in the order that all callers have. It is nil unless
// each member is just what rlock.New has returned: a type around that can have options or a Lock
// of its own.
func (l *Lock) plainLocks() []*engine.Lock {
	if l.invalid != nil || len(l.members) > engine.MaxAtomicLocks {
		return nil
	}
	locks := make([]*engine.Lock, len(l.order))
	for place, i := range l.order {
		if t := reflect.TypeOf(l.members[i]); t.Kind() != reflect.Pointer || t.Elem().PkgPath() != packageOfPlainLocks {
			return nil
		}
		locks[place] = ref.LockOf(l.members[i])
	}
	return locks
}

// takeAtOnce takes all members or none. It returns engine.ErrInTurn if it leaves them to takeAll.
func (a *acquisition) takeAtOnce() ([]member, error) {
	l, params := a.lock, a.params
	if l.plain == nil || params.Member { // a multi-lock around this one decides how its members wait
		return nil, engine.ErrInTurn
	}
	params.Owner, params.Fresh = a.owner, true
	for _, lock := range l.plain {
		owner, named, err := ownership.Of(a.parent, lock)
		if err != nil || named && owner != a.owner {
			return nil, engine.ErrInTurn
		}
		params.Fresh = params.Fresh && !named
	}
	holds, place, err := engine.AcquireAtomic(a.caller, l.plain, params)
	if errors.Is(err, engine.ErrInTurn) {
		return nil, err
	}
	if err != nil {
		op := "lock"
		if params.Wait == 0 {
			op = "try lock"
		}
		return nil, atMember(l.order[place], &redlatch.Error{Op: op, Name: l.plain[place].Name, Err: err})
	}
	members := make([]member, len(holds))
	for place, i := range l.order {
		members[i] = member{i, ref.New[redlatch.Hold, ref.Holder](holds[place])}
	}
	return members, nil
}

// unlockAtOnce releases the members of a lock that has plainLocks. It returns false if it leaves
// each to its own Unlock.
func unlockAtOnce(ctx context.Context, members []member) (failed []error, done bool) {
	holds := make([]*engine.Hold, len(members))
	for i, m := range members {
		holds[i] = ref.Get(m.Hold).(*engine.Hold)
	}
	errs := engine.UnlockAtomic(ctx, holds)
	for i, err := range errs {
		if err != nil {
			failed = append(failed, atMember(members[i].index, &redlatch.Error{Op: "unlock", Name: holds[i].Name(), Err: err}))
		}
	}
	return failed, errs != nil
}
