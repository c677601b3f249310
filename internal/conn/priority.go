package conn

import (
	"context"
)

// Rank says which seats a request may take. If a server answers slowly, many requests wait for a
// seat, and locks would be lost if renewals had to wait behind them.
type Rank uint8

// The ranks.
const (
	Usual  Rank = iota
	Urgent      // a renewal or a release
	Brief       // a release whose caller waits only briefly for the reply, see Server.AcquireLone
)

// RankKey is the key of a context's Rank. As a context value, the Rank survives any wrapper.
type RankKey struct{}

// RankOf returns the rank of a request's context.
func RankOf(ctx context.Context) Rank {
	rank, _ := ctx.Value(RankKey{}).(Rank)
	return rank
}

// AsUrgent gives the requests of a context the rank Urgent.
func AsUrgent(ctx context.Context) context.Context {
	return context.WithValue(ctx, RankKey{}, Urgent)
}
