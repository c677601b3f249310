package acquire

import "context"

type firstLeaseKey struct{}

// AsFirstLease marks the context of an Extend with which a multi-lock finishes its acquisition, by
// replacing its members' provisional leases with the requested lease. Unlike a user's Extend, this
// Extend neither postpones a MaxHold nor wakes the waiters. The mark travels in the context,
// because a member can be a multi-lock or a user's Locker.
func AsFirstLease(ctx context.Context) context.Context {
	return context.WithValue(ctx, firstLeaseKey{}, true)
}

// IsFirstLease reports whether ctx comes from AsFirstLease.
func IsFirstLease(ctx context.Context) bool { return ctx.Value(firstLeaseKey{}) != nil }
