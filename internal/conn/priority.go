package conn

import (
	"context"
)

// Priority says which seats a request may take. If a server answers slowly, many requests wait for a
// seat, and locks would be lost if renewals had to wait behind them.
type Priority uint8

// The ranks.
const (
	Normal Priority = iota
	Urgent          // a renewal or a release
	Brief           // a release whose caller waits only briefly for the reply, see Server.AcquireSynchronous
)

// PriorityKey is the key of a context's Priority. As a context value, the Priority survives any wrapper.
type PriorityKey struct{}

// PriorityOf returns the priority of a request's context.
func PriorityOf(ctx context.Context) Priority {
	priority, _ := ctx.Value(PriorityKey{}).(Priority)
	return priority
}

// AsUrgent gives the requests of a context the priority Urgent.
func AsUrgent(ctx context.Context) context.Context {
	return context.WithValue(ctx, PriorityKey{}, Urgent)
}
