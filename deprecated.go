package redlatch

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/ref"
)

// IdentityOf returns a value that is equal (==) for Lockers that are the same lock of the same
// client, and different for all others. It is nil if l is no lock, such as a nil pointer.
//
// Deprecated: It served to build locks of several locks. Use package multilock.
func IdentityOf(l Locker) any { return ref.Identity(l) }

// resolvedOptions is apart from the engine's request, because callers can read its fields.
type resolvedOptions = struct {
	Owner                ownership.Owner
	Lease, Wait, MaxHold time.Duration
}

// ResolveOptions reads the options of one acquisition; wait is the limit without WithWait. The
// result has the fields Owner, Lease, Wait and MaxHold. The owner is that of WithOwner or
// WithThreadID, or else a fresh one. Calls with the returned context act for it on all locks but
// those that ctx holds, which they enter again. The error says everything that is wrong.
//
// Deprecated: It served to build locks of several locks. Use package multilock, or [WithOwner].
//
//nolint:revive // the released signature
func ResolveOptions(ctx context.Context, wait time.Duration, opts []AcquireOption) (context.Context, resolvedOptions, error) {
	request, err := acquire.Parse(opts, wait)
	owner, given, ownerErr := ownership.Of(ctx, noLock{})
	if err = errors.Join(err, ownerErr); err != nil {
		return nil, resolvedOptions{}, err
	}
	if !given {
		owner.Thread = ownership.NewThread()
		ctx = ownership.WithDefaultOwner(ctx, owner)
	}
	return ctx, resolvedOptions{ownership.Owner{Thread: owner.Thread}, request.Lease, request.Wait, request.MaxHold}, nil
}

// noLock is a lock that no context holds.
type noLock struct{}

func (noLock) Overlaps(ownership.Lock) bool { return false }
func (noLock) HeldBy(ownership.Owner) bool  { return false }
func (noLock) Identity() any                { return noLock{} }
