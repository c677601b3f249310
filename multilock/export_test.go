package multilock

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/wait"
)

// InTurn makes the lock use the sequential strategy from the start. It must be called before the
// lock is used.
func (l *Lock) InTurn() *Lock {
	l.prepare()
	l.atomic = nil
	return l
}

// Paced sets how long a call first waits for a member while it holds others. It must be called
// before the lock is used.
func (l *Lock) Paced(d time.Duration) *Lock {
	l.waitBudget = d
	return l
}

// ContinuesAfterWait runs the sequential strategy for a lock with a busy member, until limit has
// expired. It reports whether the last member's call had the priority of acquire.Params.Continues.
func (l *Lock) ContinuesAfterWait(ctx context.Context, limit time.Duration) (bool, error) {
	l.prepare()
	a := &acquisition{lock: l, params: acquire.Params{Wait: limit}, parent: ctx, waitBudget: l.waitBudget}
	a.deadline = time.Now().Add(limit)
	a.contention = &wait.Contention{Context: ctx}
	a.caller = a.contention
	_, err := a.acquireSequential()
	return a.params.Continues, err
}
