package conn

import (
	"context"
)

// Priority decides which in-flight slots a request may take. When a server replies slowly, many
// requests wait for a slot, and locks would be lost if renewals had to wait behind them.
type Priority uint8

// The priorities. Requests above PriorityNormal may also take the reserved in-flight slots.
const (
	PriorityNormal    Priority = iota
	PriorityUrgent             // a request that must not queue, such as a renewal or a release
	PriorityBriefWait          // a release whose caller waits only briefly for the reply
)

// PriorityKey is the context key for a Priority. The Priority is a context value so that derived
// contexts keep it.
type PriorityKey struct{}

// PriorityOf returns the priority of a request's context.
func PriorityOf(ctx context.Context) Priority {
	priority, _ := ctx.Value(PriorityKey{}).(Priority)
	return priority
}

// WithUrgentPriority returns a copy of ctx whose requests have PriorityUrgent.
func WithUrgentPriority(ctx context.Context) context.Context {
	return context.WithValue(ctx, PriorityKey{}, PriorityUrgent)
}
