package sqltx

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/intx"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/ref"
)

// stage is how far a call has got. The last stage decides the result of Run.
type stage int

const (
	preparing stage = iota // the work has not run
	working                // the work has begun, and nothing is committed
	committed
	inDoubt // the transaction may have committed
)

const endedByWork = "the function has called Commit or Rollback, which only Run may do"

// call is one Run. Only the caller's goroutine uses it.
type call[Tx any] struct {
	pool   Pool[Tx]
	caller context.Context
	work   func(context.Context, Tx) error

	stage stage
	doubt string // the reason for inDoubt; a text, because the result must not match the cause
}

// transact runs under the lock. ctx is the context of the hold.
func (c *call[Tx]) transact(ctx context.Context) (err error) {
	hold := redlatch.HoldOf(ctx)
	ref.Get(hold).Links().NoteWork(c.work, lifetime.ForWork)
	admissions, err := admissionsOf(hold)
	if err != nil {
		return err
	}

	// Drivers keep the context of the begin, and cancel the commit when that context ends. So the
	// transaction has its own context.
	txCtx, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	tx, err := c.begin(ctx, txCtx, abandon)
	if err != nil {
		return fmt.Errorf("sqltx: begin: %w", err)
	}

	undo := watch(ctx, tx)
	defer func() { // also after a panic
		if errors.Is(undo.finish(), sql.ErrTxDone) {
			c.stage, c.doubt = inDoubt, endedByWork
			if err != nil {
				c.doubt += "; it has returned: " + err.Error()
			}
		}
	}()
	if err := c.admitAndWork(ctx, tx, admissions); err != nil {
		return withEnd(ctx, err)
	}
	if err := hold.Err(); err != nil { // reads the clock, and so knows of a pause before ctx does
		return err
	}
	if !undo.callOff() {
		return ctx.Err()
	}
	return c.commit(hold, tx)
}

// begin begins a transaction with the context txCtx, which abandon cancels if ctx ends meanwhile.
func (c *call[Tx]) begin(ctx, txCtx context.Context, abandon func()) (Transaction[Tx], error) {
	detach := context.AfterFunc(ctx, abandon)
	tx, err := c.pool.Begin(txCtx)
	if detach() {
		return tx, err
	}
	if err == nil {
		_ = awaitBriefly(inBackground(tx.Rollback)) // nothing was written
	}
	return nil, ctx.Err() // the driver has seen a cancellation, also in place of a deadline
}

func (c *call[Tx]) admitAndWork(ctx context.Context, tx Transaction[Tx], admissions []admission) error {
	for _, a := range admissions {
		if err := a.fence.admit(ctx, tx, a.token); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	c.stage = working
	ctx = intx.Mark(ctx)
	return c.work(ctx, tx.Handle(ctx))
}

// withEnd makes an error match the end of ctx. Drivers report that end as a broken connection, or
// as a transaction that is over.
func withEnd(ctx context.Context, err error) error {
	if end := ctx.Err(); end != nil && !errors.Is(err, end) {
		return fmt.Errorf("%w: %w", end, err)
	}
	return err
}
