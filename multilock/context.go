package multilock

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

// memberContext is the context in which one member is taken. During that it ends with the caller's
// context, or when the member is not wanted any more. Once the member is held it has no end. So the
// hold's context, a child of it, ends only with the hold, even when the caller's has ended before.
type memberContext struct {
	context.Context // the caller's values, and an end of its own
	cancel          context.CancelCauseFunc
	caller          context.Context

	settled atomic.Bool // it is decided whether the member is held or given up

	// The caller's end is watched from the first call of Done. stop, set within watch, ends that.
	watch sync.Once
	stop  func() bool
	// reading is held while followCaller reads the caller's context. settle waits for that.
	reading sync.Mutex
}

func newMemberContext(caller context.Context) *memberContext {
	c := &memberContext{caller: caller}
	c.Context, c.cancel = context.WithCancelCause(context.WithoutCancel(caller))
	return c
}

// Done is closed when the member is not wanted any more.
func (c *memberContext) Done() <-chan struct{} {
	c.watch.Do(func() {
		c.stop = context.AfterFunc(c.caller, c.followCaller)
	})
	return c.Context.Done()
}

// Err is context.DeadlineExceeded if the caller's deadline has ended the context.
func (c *memberContext) Err() error {
	err := c.Context.Err()
	if err != nil && errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

func (c *memberContext) followCaller() {
	c.reading.Lock()
	defer c.reading.Unlock()
	if !c.settled.Load() {
		c.giveUp(context.Cause(c.caller))
	}
}

// giveUp ends the context, unless it is settled.
func (c *memberContext) giveUp(cause error) {
	if c.settled.CompareAndSwap(false, true) {
		c.cancel(cause)
	}
}

// settle stops watching the caller. It returns false when the member was given up before.
func (c *memberContext) settle() (wanted bool) {
	c.reading.Lock()
	wanted = c.settled.CompareAndSwap(false, true)
	c.reading.Unlock()
	c.watch.Do(func() { c.stop = func() bool { return false } })
	c.stop()
	return wanted
}

// loan lends the values of the caller's context to the healing of a hold. Unlock does not wait for
// a try that is under way, so that try must not read the caller's context afterwards.
type loan struct {
	mu    sync.RWMutex // held for reading during each use of the context
	ended bool
}

// end returns when no try reads the context any more.
func (l *loan) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = true
}

// borrowed is the context of one try.
type borrowed struct {
	context.Context
	loan *loan
	kept atomic.Bool // the try has brought a member, whose events have the values as the others' do
}

// Value finds nothing after the end of the loan.
func (c *borrowed) Value(key any) any {
	c.loan.mu.RLock()
	defer c.loan.mu.RUnlock()
	if c.loan.ended && !c.kept.Load() {
		return nil
	}
	return c.Context.Value(key)
}
