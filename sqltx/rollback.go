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
	ctx             context.Context
	rollBack        func() error  // rolls back once, and then repeats the result
	rollBackBriefly func() error  // the same, but all callers together wait for a moment only
	interrupt       func()        // makes the database roll back once, although the work still runs
	unwatch         func() bool   // true if the watcher will never run
	workReturned    chan struct{} // closed when the work has returned
	watcherDone     chan struct{} // closed when the watcher has run
	exclusive       bool          // rollBack must not run beside the work
	cancelled       bool
}

// watchForRollback arranges to roll tx back when ctx, the context of the work, ends. The caller
// must call finish.
func watchForRollback(ctx context.Context, tx interface{ Rollback() error }) *rollbackWatch {
	r := &rollbackWatch{ctx: ctx, workReturned: make(chan struct{}), watcherDone: make(chan struct{})}
	r.rollBack = callOnce(tx.Rollback)
	r.rollBackBriefly = callOnce(func() error { return awaitBriefly(inBackground(r.rollBack)) })
	r.interrupt = func() { _ = r.rollBack() } // finish reads the result
	if interrupter, ok := tx.(Interrupter); ok {
		r.interrupt, r.exclusive = sync.OnceFunc(interrupter.Interrupt), true
	}
	r.unwatch = context.AfterFunc(ctx, func() {
		defer close(r.watcherDone)
		select {
		case <-r.workReturned:
		case <-time.After(gracePeriod):
			r.interrupt()
		}
	})
	return r
}

// callOnce is sync.OnceValue for a call of the driver. Its callers wait on a channel, because a
// wait for a mutex would stop the virtual clock of a test.
func callOnce(f func() error) func() error {
	var err error
	done := make(chan struct{})
	start := sync.OnceFunc(func() {
		go func() {
			defer close(done)
			err = <-inBackground(f)
		}()
	})
	return func() error {
		start()
		<-done
		return err
	}
}

// rollBackEarly rolls back while the work still runs, so that the driver refuses the work's further
// statements. The wait is bounded, because the rollback queues behind any running statement.
//
// An Interrupter is left to finish, because an interrupt would cost its connection. That is safe
// for pgx: PostgreSQL stays in a failed transaction until the client ends it.
func (r *rollbackWatch) rollBackEarly() {
	if !r.exclusive {
		_ = r.rollBackBriefly() // finish reads the result
	}
}

// cancelForCommit cancels the rollback, and reports whether the transaction may commit. The result
// is false once the context is done. After a result of true, nothing interrupts the transaction.
func (r *rollbackWatch) cancelForCommit() bool {
	r.cancelled = r.ctx.Err() == nil && r.unwatch()
	return r.cancelled
}

// finish rolls back after the work has returned, and returns the driver's error. It returns nil if
// the rollback was cancelled. leftBehind is nil unless a Join still uses the transaction, and is
// closed when that Join has returned.
func (r *rollbackWatch) finish(leftBehind <-chan struct{}) error {
	if r.cancelled {
		return nil
	}
	close(r.workReturned)
	return awaitBriefly(inBackground(func() error {
		if !r.unwatch() {
			<-r.watcherDone
		}
		if leftBehind != nil && r.exclusive {
			r.interrupt()
			<-leftBehind
		}
		return r.rollBack()
	}))
}
