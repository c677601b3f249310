// Package intx marks the context of work that runs inside a database transaction.
//
// Package sqltx sets the mark. Calls that would return before the commit, or would publish what the
// transaction has not committed, look for the mark, and need not import database/sql for that.
package intx

import "context"

type key struct{}

// Mark returns the context for the work of a transaction.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, key{}) }

// Active reports whether ctx was made of a context from [Mark]. The answer stays the same after the
// transaction has ended. Otherwise a goroutine that the work has started would succeed or fail by
// chance.
func Active(ctx context.Context) bool { return ctx.Value(key{}) != nil }
