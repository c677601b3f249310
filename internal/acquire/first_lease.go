package acquire

import "context"

type initialExtendKey struct{}

// MarkInitialExtend marks ctx as the context of a multi-lock's own Extend. A multi-lock takes its
// members with provisional leases, and then calls Extend to set the requested lease. Unlike a
// user's Extend, that call neither postpones a MaxHold nor wakes the waiters. The mark travels in
// the context, because a member can be a multi-lock or a user's Locker.
func MarkInitialExtend(ctx context.Context) context.Context {
	return context.WithValue(ctx, initialExtendKey{}, true)
}

// IsInitialExtend reports whether ctx belongs to the Extend with which a multi-lock sets the first
// lease of its members.
func IsInitialExtend(ctx context.Context) bool { return ctx.Value(initialExtendKey{}) != nil }
