package sqltx

import (
	"context"
	"sync"
	"time"
)

// gracePeriod is how long work may take to return once its context is done. An ordinary rollback
// keeps the connection, and a rollback under running work may not.
const gracePeriod = 100 * time.Millisecond

// rollback undoes a transaction unless it is called off. It does not wait for work that hangs
// beyond the end of its context, because that work would keep its rows from the next holder.
type rollback struct {
	ctx       context.Context
	run       func() error  // rolls back once, and then repeats the result
	unwatch   func() bool   // true if the watcher will never run
	returned  chan struct{} // closed when the work has returned
	watched   chan struct{} // closed when the watcher has run
	calledOff bool
}

// watch returns the rollback of tx, whose work has the context ctx. The caller must call finish.
func watch(ctx context.Context, tx interface{ Rollback() error }) *rollback {
	r := &rollback{ctx: ctx, run: sync.OnceValue(tx.Rollback), returned: make(chan struct{}), watched: make(chan struct{})}
	r.unwatch = context.AfterFunc(ctx, func() {
		defer close(r.watched)
		select {
		case <-r.returned:
		case <-time.After(gracePeriod):
			if interrupter, ok := tx.(Interrupter); ok {
				interrupter.Interrupt()
			} else {
				_ = r.run() // finish reads the result
			}
		}
	})
	return r
}

// callOff reports whether the transaction may commit, which it may not once the context is done.
// After true, nothing interrupts the transaction.
func (r *rollback) callOff() bool {
	r.calledOff = r.ctx.Err() == nil && r.unwatch()
	return r.calledOff
}

// finish rolls back after the work has returned, and returns the driver's error. It returns nil if
// the rollback was called off.
func (r *rollback) finish() error {
	if r.calledOff {
		return nil
	}
	close(r.returned)
	return awaitBriefly(inBackground(func() error {
		if !r.unwatch() {
			<-r.watched
		}
		return r.run()
	}))
}
