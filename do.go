package redlatch

import (
	"context"
	"errors"
	"fmt"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ref"
)

// Do runs fn under the lock. It takes the lock with Lock and the given options, calls fn with the
// hold's context, and releases the lock however fn ends, also by a panic. fn should stop when its
// context ends, because it no longer has the lock then. After fn, Do waits for a silent server for
// one command timeout at most.
//
// Do returns the error of Lock, after which fn did not run, or the errors of fn and Unlock joined.
// Test for these first, because they can come together with ErrUnavailable:
//
//   - ErrNotStarted: fn has not run. If fn returns the ErrNotStarted of a nested Do, the result of
//     this Do matches the cause of that error, but not ErrNotStarted, because fn itself has run.
//   - ErrLost: fn has run, and its work was not protected to its end, also because of Close.
//   - ErrUnreleased: fn has returned nil under the lock. Only the release has failed.
//
// The error of fn is passed on. If a Do within fn returns ErrUnreleased, that work is done, so fn
// should go on. If fn returns that error, this Do returns it too, unless its own lock was lost.
func Do(ctx context.Context, l Locker, fn func(context.Context) error, opts ...AcquireOption) (err error) {
	if l == nil || fn == nil {
		return notStarted(errors.New("redlatch: Do needs a lock and a function"))
	}
	hold, err := l.Lock(ctx, opts...)
	if err != nil {
		return notStarted(err)
	}
	ref.CountWork(hold.held(), +1)
	defer ref.CountWork(hold.held(), -1)
	defer func() { err = releaseAfter(context.WithoutCancel(ctx), hold, err) }()
	return fault.Without(fn(ref.WithHold(hold.Context(), hold)), ErrNotStarted)
}

// notStarted adds ErrNotStarted to an error. An *Error stays one, for callers that assert its type.
func notStarted(err error) error {
	if e, ok := err.(*Error); ok { //nolint:errorlint // what wraps it must not be dropped
		marked := *e
		marked.Err = fault.Marked(e.Err, ErrNotStarted)
		return &marked
	}
	return fault.Marked(err, ErrNotStarted)
}

// HoldOf returns the hold under which [Do] or leader.Run has called a function, from the context of
// that function or one made of it. Of several, it is the innermost. Without one it is nil, which is
// a Hold that holds nothing.
//
// The function can Detach or Unlock the hold. Do then has nothing to release, and returns the error
// of the function.
func HoldOf(ctx context.Context) *Hold {
	hold, _ := ref.HoldOf(ctx).(*Hold)
	return hold
}

// releaseAfter releases a hold whose work has returned work, and makes the error of Do.
func releaseAfter(ctx context.Context, hold *Hold, work error) error {
	loss := hold.held().Err()
	if errors.Is(loss, ErrNotHeld) && !errors.Is(loss, ErrLost) { // the work has ended the hold, and knows what came of that
		return work
	}
	release := hold.Unlock(ctx)
	var lost error
	switch {
	case loss == nil && !errors.Is(release, ErrLost):
		if work == nil && release != nil {
			return fmt.Errorf("%w: %w", ErrUnreleased, release)
		}
		return errors.Join(work, release)
	case loss == nil || !errors.Is(work, loss):
		lost = errors.Join(work, release)
	case work.Error() == loss.Error(): // it is the bare cause of its context, without the lock's name
		lost = &oneLoss{release, work}
	default:
		lost = &oneLoss{work, release}
	}
	if errors.Is(lost, ErrLost) && !errors.Is(lost, ErrUnreleased) {
		return lost
	}
	return &lostWork{lost}
}

// lostWork is an error of work that has lost its lock. It matches ErrLost, also if the end of the
// client was the reason. It hides the ErrUnreleased of an inner Do, so it has no Unwrap.
type lostWork struct{ err error }

func (e *lostWork) Error() string      { return e.err.Error() }
func (e *lostWork) As(target any) bool { return errors.As(e.err, target) }

func (e *lostWork) Is(target error) bool {
	return !errors.Is(target, ErrUnreleased) && (errors.Is(target, ErrLost) || errors.Is(e.err, target))
}

// oneLoss is two errors that tell of the same loss. It matches both, and has the text of the first.
type oneLoss [2]error

func (e *oneLoss) Error() string   { return e[0].Error() }
func (e *oneLoss) Unwrap() []error { return e[:] }
