package sqltx

import (
	"context"
	"sync"
	"time"
)

// gracePeriod is how long work may take to return once its context is done. An ordinary rollback
// keeps the connection, and a rollback under running work may not.
const gracePeriod = 100 * time.Millisecond

// rollbackWatch rolls a transaction back, unless cancelForCommit is called first. It does not wait
// for work that hangs beyond the end of its context, because that work would keep its rows from the
// next holder.
type rollbackWatch struct {
	ctx          context.Context
	rollBack     func() error  // rolls back once, and then repeats the result
	unwatch      func() bool   // true if the watcher will never run
	workReturned chan struct{} // closed when the work has returned
	watcherDone  chan struct{} // closed when the watcher has run
	cancelled    bool
}

// watchForRollback arranges to roll tx back when ctx, the context of the work, ends. The caller
// must call finish.
func watchForRollback(ctx context.Context, tx interface{ Rollback() error }) *rollbackWatch {
	r := &rollbackWatch{ctx: ctx, rollBack: sync.OnceValue(tx.Rollback), workReturned: make(chan struct{}), watcherDone: make(chan struct{})}
	r.unwatch = context.AfterFunc(ctx, func() {
		defer close(r.watcherDone)
		select {
		case <-r.workReturned:
		case <-time.After(gracePeriod):
			if interrupter, ok := tx.(Interrupter); ok {
				interrupter.Interrupt()
			} else {
				_ = r.rollBack() // finish reads the result
			}
		}
	})
	return r
}

// cancelForCommit cancels the rollback, and reports whether the transaction may commit. The result
// is false once the context is done. After a result of true, nothing interrupts the transaction.
func (r *rollbackWatch) cancelForCommit() bool {
	r.cancelled = r.ctx.Err() == nil && r.unwatch()
	return r.cancelled
}

// finish rolls back after the work has returned, and returns the driver's error. It returns nil if
// the rollback was cancelled.
func (r *rollbackWatch) finish() error {
	if r.cancelled {
		return nil
	}
	close(r.workReturned)
	return awaitBriefly(inBackground(func() error {
		if !r.unwatch() {
			<-r.watcherDone
		}
		return r.rollBack()
	}))
}
