package multilock

import (
	"context"
	"fmt"

	"github.com/redlatch/redlatch"
)

// ownerChecker is implemented by lockers that can tell whether an owner holds them, as all locks of
// this module can.
type ownerChecker interface {
	IsHeldBy(ctx context.Context, o redlatch.Owner) (bool, error)
}

var _ ownerChecker = (*Lock)(nil)

// IsHeldBy reports whether o holds the lock: all members or, for NewRed, a majority. As with
// redlatch.WithOwner, o stands for the owner with the same number in each member's client. The
// members are queried concurrently. ctx limits the queries and their retries.
//
// If the lock was acquired with a context that already held some members, the members have two
// owners, and IsHeldBy is false for both. Check the hold's context instead.
//
// IsHeldBy returns false and the members' errors if too many queries fail to determine the result.
// A member without an IsHeldBy method counts as a failed query.
func (l *Lock) IsHeldBy(ctx context.Context, o redlatch.Owner) (bool, error) {
	const op = "is held by"
	l.prepare()
	if l.invalid != nil {
		return false, l.wrap(op, l.invalid)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type reply struct {
		held bool
		err  error
	}
	replies := make(chan reply, len(l.members))
	for i, m := range l.members {
		go func() {
			held, err := isHeldBy(ctx, m, o)
			replies <- reply{held, atMember(i, err)}
		}()
	}
	var held, notHeld int
	var failed []error
	for range l.members { // receive every reply, so that no query outlives the call
		r := <-replies
		switch {
		case r.err != nil:
			failed = append(failed, r.err)
		case r.held:
			held++
		default:
			notHeld++
		}
		if held >= l.need || notHeld > l.spare() {
			cancel() // the remaining replies can't change the result
		}
	}
	if held < l.need && notHeld <= l.spare() {
		return false, l.wrap(op, join(failed))
	}
	return held >= l.need, nil
}

func isHeldBy(ctx context.Context, m redlatch.Locker, o redlatch.Owner) (bool, error) {
	member, ok := m.(ownerChecker)
	if !ok {
		return false, fmt.Errorf("a %T cannot report who holds it; it has no IsHeldBy method", m)
	}
	return member.IsHeldBy(ctx, o)
}
