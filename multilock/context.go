package multilock

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

// memberContext is the context for one attempt to take a member. During the attempt, it is
// cancelled when the caller's context is done or the call abandons the member. After detach it can
// no longer be cancelled. That matters because the member's hold derives its own context from the
// memberContext, and must keep a live context even if the caller's context is cancelled.
type memberContext struct {
	context.Context // has the caller's values, but only cancel cancels it
	cancel          context.CancelCauseFunc
	caller          context.Context

	decided atomic.Bool // set by detach or abandon; only the first of those calls takes effect

	watch   sync.Once   // starts watching the caller's context at the first call of Done
	stop    func() bool // stops watching the caller's context; assigned only inside watch.Do
	reading sync.Mutex  // held while followCaller reads the caller's context, so detach waits for that
}

func newMemberContext(caller context.Context) *memberContext {
	c := &memberContext{caller: caller}
	c.Context, c.cancel = context.WithCancelCause(context.WithoutCancel(caller))
	return c
}

// Done returns a channel that is closed when the attempt is abandoned. The first call starts to
// watch the caller's context.
func (c *memberContext) Done() <-chan struct{} {
	c.watch.Do(func() {
		c.stop = context.AfterFunc(c.caller, c.followCaller)
	})
	return c.Context.Done()
}

// Err returns context.DeadlineExceeded if the caller's deadline caused the cancellation. The
// embedded context alone would always return context.Canceled.
func (c *memberContext) Err() error {
	err := c.Context.Err()
	if err != nil && errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// followCaller runs when the caller's context is done, and abandons the attempt with that cause.
func (c *memberContext) followCaller() {
	c.reading.Lock()
	defer c.reading.Unlock()
	if !c.decided.Load() {
		c.abandon(context.Cause(c.caller))
	}
}

// abandon cancels the attempt. It does nothing after detach, or after an earlier abandon.
func (c *memberContext) abandon(cause error) {
	if c.decided.CompareAndSwap(false, true) {
		c.cancel(cause)
	}
}

// detach prevents any later cancellation, and stops watching the caller's context. It returns false
// if the attempt was already abandoned.
func (c *memberContext) detach() (wanted bool) {
	c.reading.Lock()
	wanted = c.decided.CompareAndSwap(false, true)
	c.reading.Unlock()
	c.watch.Do(func() { c.stop = func() bool { return false } })
	c.stop()
	return wanted
}

// valueGate controls whether a hold's background attempts to take missing members may read values
// from the caller's context. The library must not use that context after Unlock has returned. But
// Unlock does not wait for an attempt in flight, so it closes the gate instead.
type valueGate struct {
	mu     sync.RWMutex // read-locked during each lookup in the caller's context
	closed bool
}

// close waits for the lookups in progress, and makes all later lookups return nil.
func (g *valueGate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
}

// healContext is the context for one background attempt to take a missing member. It reads the
// caller's values only while gate is open.
type healContext struct {
	context.Context
	gate *valueGate
	// joined is set once the attempt's member has joined the hold. The gate then no longer applies,
	// so that this member's events carry the caller's values like those of the other members.
	joined atomic.Bool
}

// Value returns nil once the gate is closed, unless the attempt's member has joined the hold.
func (c *healContext) Value(key any) any {
	c.gate.mu.RLock()
	defer c.gate.mu.RUnlock()
	if c.gate.closed && !c.joined.Load() {
		return nil
	}
	return c.Context.Value(key)
}
