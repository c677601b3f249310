package acquire

import "context"

type firstLeaseKey struct{}

// AsFirstLease marks the context of an Extend that is a part of an acquisition: a multi-lock
// replaces its members' provisional leases with it. Like a lease from WithLease, that lease neither
// puts off a MaxHold nor wakes the waiters. The mark travels in the context, because a member can
// be a multi-lock or a user's Locker.
func AsFirstLease(ctx context.Context) context.Context {
	return context.WithValue(ctx, firstLeaseKey{}, true)
}

// IsFirstLease reports whether ctx comes from AsFirstLease.
func IsFirstLease(ctx context.Context) bool { return ctx.Value(firstLeaseKey{}) != nil }
