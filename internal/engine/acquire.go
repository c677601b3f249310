package engine

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// acquisition is one call of Lock or TryLock. Its waiter decides when the next attempt is made.
type acquisition struct {
	engine     *Engine
	lock       *Lock
	params     acquire.Params
	caller     context.Context // a grant that arrives after this context has ended is released
	began      time.Time
	ownerState *ownerState
	waiter     wait.Waiter[*acquisition]
	buffer     lua.Buffer
	hold       *Hold         // set by the attempt that succeeds
	roundTrip  time.Duration // of the request that was granted; 0 after a hand-off
	head       string        // the first waiter of a fair queue, if this call must check that it is alive
	crowded    bool          // the last reply tells this call to remove dead readers

	handedOff *Hold // the result of a hand-off, until the call collects it; guarded by engine.mu
}

// Acquire takes the lock. After an error the caller holds nothing. If the server may have granted
// the lock all the same, the resolver releases it; Acquire waits session.Overrun for that. ctx
// governs the waiting, and the hold's context descends from ctx.
func (e *Engine) Acquire(ctx context.Context, l *Lock, r acquire.Params) (hold *Hold, err error) {
	a := &acquisition{engine: e, lock: l, params: r, caller: l.Capture(ctx), began: time.Now()}
	if err = a.admit(); err == nil {
		hold, err = a.run()
	}
	switch {
	case err == nil:
		a.report(event.Acquired, nil)
	case e != nil:
		a.report(event.NotAcquired, err)
	}
	return hold, err
}

// admit applies the client's defaults, and registers the call with its owner's holding. It is apart
// from run, so that its copies of the terms are off the stack while the call waits: with more than
// 3 KB of frames, the stack of each waiter doubles.
func (a *acquisition) admit() (err error) {
	a.params = a.lock.WithDefaults(a.params)
	if a.params.Lease < 0 || a.params.MaxHold < 0 {
		return ErrTooOld
	}
	if err = a.lock.ReadyToAcquire(a.caller, a.params.Wait); err == nil {
		a.ownerState, err = a.engine.admit(a.lock, a.params)
	}
	return err
}

// run makes the attempts of an admitted call. Its clean-ups are deferred, because the caller's code
// (a context or a back-off) can panic.
func (a *acquisition) run() (hold *Hold, err error) {
	defer a.engine.finish(a.ownerState)
	a.begin()
	defer a.waiter.End()
	defer func() {
		if hold == nil {
			a.cleanUp()
			err = a.describe(a.waiter.AwaitEnd(err))
		} else {
			hold.section = a.waiter.BeginSection()
		}
	}()
	if a.params.Wait == 0 {
		err = a.waiter.TryOnce()
		return a.hold, err
	}
	panicked := true
	defer func() { hold, err = a.stopWaiting(hold, err, panicked) }()
	err = a.waiter.Wait()
	panicked = false
	return a.hold, err
}

// begin starts the wait limit, and tells the waiter how this kind of lock waits.
func (a *acquisition) begin() {
	if a.params.Wait > 0 { // connecting may have used a part of the wait limit
		a.params.Wait = max(min(a.params.Wait, config.MaxLease)-time.Since(a.began), 1) // with more, times overflow
	}
	a.waiter.Begin(a.caller, a.engine.waiters, a, wait.Params[*acquisition]{
		Key: a.lock.waitKey(a.ownerState.thread), Owner: &a.ownerState.waiters,
		Wait: a.params.Wait, MaxSleep: a.lock.order().maxSleep(a), Spin: a.lock.Spin,
		List: a.lock.waitList(), Within: a.params.Within, Continues: a.params.Continues, Ranked: a.lock.Kind.Queues(),
		Holds:    a.lock.Kind.Mode == lease.Exclusive, // readers do not keep each other out
		NoLinger: a.lock.Kind.HasReaders || a.lock.Kind.Values != nil,
	})
}

// waitKey names the wait queue of an owner's calls.
func (l *Lock) waitKey(thread int64) wait.Key {
	key := wait.Key{Name: l.Key, Kind: l.Kind.Identity}
	if l.Kind.QueuePerOwner {
		key.Owner = thread
	}
	return key
}

// stopWaiting leaves the wait queue, and returns the final result of the call. A hand-off can
// deliver the lock at this moment. If only the wait limit is over, the caller still gets that hold.
// Otherwise the hold is released. A hand-off that is slower than Waiter.Leave releases the lock by
// itself: see handOffRelocking.
func (a *acquisition) stopWaiting(hold *Hold, err error, panicked bool) (*Hold, error) {
	if !a.waiter.Queued() {
		return hold, err
	}
	if late := a.leave(err); late != nil {
		if !panicked && hold == nil && a.waiter.CallerErr() == nil {
			return late, nil
		}
		a.discard(late)
	}
	return hold, err
}

// describe makes the error for the caller. If a request has failed and the call has ended too, the
// error names both causes.
func (a *acquisition) describe(err error) error {
	if fault.FromServer(err) {
		if end := a.waiter.Err(); end != nil {
			err = fault.EndedBecauseOf(end, err)
		}
	}
	return fault.Describe(err)
}

// leave leaves the wait queue, and returns the hold that a hand-off has brought meanwhile.
func (a *acquisition) leave(err error) (late *Hold) {
	a.waiter.Leave(err)
	a.engine.mu.Lock()
	defer a.engine.mu.Unlock()
	return a.collectLocked()
}

// discard releases a hold that no caller will get. A lock that was passed on without a request
// stays in its former owner's holding, so cleanUp must wait for the release there.
func (a *acquisition) discard(hold *Hold) {
	a.engine.mu.Lock()
	defer a.engine.mu.Unlock()
	a.ownerState = a.engine.rollBackLocked(hold)
	if len(a.ownerState.holds) == 0 {
		a.ownerState.keepUntil = 0
	}
}

// cleanUp follows a failed call. It gives the resolver session.Overrun to release an orphaned grant
// and to leave the fair queue, so that most failed calls leave nothing in Redis when they return.
func (a *acquisition) cleanUp() {
	leaves := a.engine.leaveFairQueueLater(a.ownerState, a.lock)
	moment := session.WithTimeout(&a.waiter.Requests, session.CancelGrace)
	defer moment.End()
	if a.engine.awaitResolved(moment, a.ownerState) != nil && leaves {
		a.awaitLeaving()
	}
}

// lease is the lease that the call asks for.
func (a *acquisition) lease() time.Duration { return a.engine.leaseOf(&a.params) }

// report reports an event of this call.
func (a *acquisition) report(k event.Kind, err error) {
	if e := a.engine; e.session.Events.Wants(k) {
		owner := a.params.Owner
		owner.Client = e.session.ID
		e.session.Events.Report(event.Event{
			Kind: k, Context: a.caller, Lock: a.lock.Name, LockKind: a.lock.Kind.Name, Owner: owner,
			Took: a.params.Waited + time.Since(a.began), RoundTrip: a.roundTrip, Err: err,
		})
	}
}

// Report is part of wait.Call.
func (a *acquisition) Report(k event.Kind) { a.report(k, nil) }

// Channel is part of wait.Call. The waiter subscribes to this channel.
func (a *acquisition) Channel() string {
	return a.lock.Kind.Channel(a.lock.Key, a.lock.Kind.Field(a.ownerState.owner().String()))
}

// AfterRefusal is part of wait.Call.
func (a *acquisition) AfterRefusal() (again bool) { return a.lock.order().afterRefusal(a) }

// ExpectsOfferLocked is part of wait.Call.
func (a *acquisition) ExpectsHandOffLocked() <-chan struct{} {
	return a.lock.order().expectsHandOffLocked(a)
}

// RightLocked is part of wait.Call. A named owner can hold a value of a grouped lock in another
// group, which only the server knows. So its call makes one attempt before it queues behind other
// calls, which could be waiting for that same value.
func (a *acquisition) PriorityLocked() wait.Priority {
	switch {
	case len(a.ownerState.holds) > 0:
		return wait.Reenters
	case a.lock.Kind.Values != nil && !a.params.Fresh:
		return wait.TryFirst
	default:
		return wait.InOrder
	}
}

// Standing is part of wait.Call. It decides whether a drain rejects the call.
func (a *acquisition) DrainClass() session.DrainClass {
	a.engine.mu.Lock()
	reenters := len(a.ownerState.holds) > 0
	a.engine.mu.Unlock()
	if reenters {
		return session.ClassReentry
	}
	return a.engine.session.DrainClassOf(a.caller)
}
