package engine

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// acquisition is one call of Lock or TryLock. Its waiter decides when it asks, see wait.Call.
type acquisition struct {
	engine  *Engine
	lock    *Lock
	terms   acquire.Terms
	caller  context.Context // after its end a grant is not wanted any more
	began   time.Time
	holding *holding
	waiter  wait.Waiter[*acquisition]
	buffer  lua.Buffer
	hold    *Hold         // what an attempt that is Done has brought
	answer  time.Duration // how long the server took for the grant; 0 after a hand-off
	head    string        // of a fair queue, if the last refusal asks this call to look at it
	crowded bool          // the server asks this call to look for dead readers

	handedOff *Hold // guarded by engine.mu: what a hand-off has brought, while the waiter is Served
}

// Acquire takes the lock, or returns why not. After an error nothing is held. What may still be on
// the server is released, before Acquire returns if that takes a moment only, and otherwise in the
// background. ctx governs the waiting, and the hold's context descends from it.
func (e *Engine) Acquire(ctx context.Context, l *Lock, r acquire.Terms) (*Hold, error) {
	a := &acquisition{engine: e, lock: l, terms: r, caller: ctx, began: time.Now()}
	hold, err := a.admitAndRun()
	switch {
	case err == nil:
		a.report(event.Acquired, nil)
	case e != nil:
		a.report(event.NotAcquired, err)
	}
	return hold, err
}

// admit resolves the terms, and finds the holding. Its copies of the terms must not be in a frame
// that stays while the call waits: with more than 3 KB of those, the stack of each waiter doubles.
func (a *acquisition) admit() (err error) {
	a.terms = a.lock.Resolve(a.terms)
	if err = a.lock.checkTerms(a.caller, a.terms); err == nil {
		a.holding, err = a.engine.admit(a.caller, a.lock, a.terms)
	}
	return err
}

func (a *acquisition) admitAndRun() (hold *Hold, err error) {
	if err = a.admit(); err != nil {
		return nil, err
	}
	defer a.engine.finish(a.holding)
	if a.terms.Wait > 0 { // a part of it may have passed until the client was connected
		a.terms.Wait = max(min(a.terms.Wait, config.MaxLease)-time.Since(a.began), 1) // with more, times overflow
	}
	a.begin()
	defer a.waiter.End()
	hold, err = a.run()
	return hold, fault.Describe(err)
}

// begin makes the waiter.
func (a *acquisition) begin() {
	a.waiter.Begin(a.caller, a.engine.waiters, a, wait.Terms[*acquisition]{
		Key: a.lock.waitKey(a.holding.thread), Owner: &a.holding.waiters,
		Wait: a.terms.Wait, AskEvery: a.lock.order().askEvery(a), Spin: a.lock.Spin,
		Line: a.lock.line(), Within: a.terms.Within,
		NoLinger: a.lock.Kind.HasReaders || a.lock.Kind.Values != nil,
	})
}

// waitKey names the wait queue of an owner's calls.
func (l *Lock) waitKey(thread int64) wait.Key {
	key := wait.Key{Name: l.Key, Kind: l.Kind.Identity}
	if l.Kind.EachOwnerAsks {
		key.Owner = thread
	}
	return key
}

func (a *acquisition) run() (hold *Hold, err error) {
	defer func() { // also when a caller's code panics
		if hold == nil {
			a.cleanUp()
		}
		if fault.FromServer(err) {
			if end := a.waiter.Ended(); end != nil {
				err = fault.EndedBecauseOf(end, err)
			}
		}
	}()
	if a.terms.Wait != 0 {
		return a.wait()
	}
	err = a.waiter.TryOnce()
	return a.hold, err
}

// wait takes the lock as a waiter. A hand-off can bring the lock while the call ends. If only the
// wait limit is over, the caller still gets that hold. If its context has ended, the hold is given
// back. A hand-off that takes longer than Leave waits gives the lock back by itself, see
// handOffRelocking.
func (a *acquisition) wait() (hold *Hold, err error) {
	returned := false // stays so when a caller's code panics
	defer func() {
		if !a.waiter.Queued() {
			return
		}
		late := a.leave(err)
		if returned && hold == nil && late != nil && a.waiter.Unwanted() == nil {
			hold, err = late, nil
		} else if late != nil {
			a.discard(late)
		}
	}()
	err = a.waiter.Wait()
	returned = true
	return a.hold, err
}

// leave leaves the wait queue, and returns the hold that a hand-off has brought meanwhile.
func (a *acquisition) leave(err error) (late *Hold) {
	a.waiter.Leave(err)
	a.engine.mu.Lock()
	defer a.engine.mu.Unlock()
	return a.collectLocked()
}

// discard releases a hold that no caller has got. If the lock was passed on, the hold is not in the
// call's own holding. The call waits for the release there.
func (a *acquisition) discard(hold *Hold) {
	a.engine.mu.Lock()
	defer a.engine.mu.Unlock()
	a.holding = a.engine.giveBackLocked(hold)
	if len(a.holding.holds) == 0 {
		a.holding.keepUntil = 0
	}
}

// cleanUp is for a call without a hold. It waits a moment until nothing of the owner is in doubt.
func (a *acquisition) cleanUp() {
	leaves := a.engine.leaveFairQueueLater(a.holding, a.lock)
	moment := session.Within(&a.waiter.Limit, session.Overrun)
	defer moment.End()
	if a.engine.awaitSettled(moment, a.holding) != nil && leaves {
		a.awaitLeaving()
	}
}

// lease is the lease that the call asks for.
func (a *acquisition) lease() time.Duration { return a.engine.leaseOf(&a.terms) }

// report reports an event of this call.
func (a *acquisition) report(k event.Kind, err error) {
	if e := a.engine; e.session.Events.Wants(k) {
		owner := a.terms.Owner
		owner.Client = e.session.ID
		e.session.Events.Report(event.Event{
			Kind: k, Context: a.caller, Lock: a.lock.Name, LockKind: a.lock.Kind.Name, Owner: owner,
			Took: time.Since(a.began), RoundTrip: a.answer, Err: err,
		})
	}
}

// Report is part of wait.Call.
func (a *acquisition) Report(k event.Kind) { a.report(k, nil) }

// Channel is part of wait.Call.
func (a *acquisition) Channel() string {
	return a.lock.Kind.Channel(a.lock.Key, a.lock.Kind.Field(a.holding.owner().String()))
}

// AfterRefusal is part of wait.Call.
func (a *acquisition) AfterRefusal() (again bool) { return a.lock.order().afterRefusal(a) }

// ExpectsOfferLocked is part of wait.Call.
func (a *acquisition) ExpectsOfferLocked() <-chan struct{} {
	return a.lock.order().expectsOfferLocked(a)
}

// RightLocked is part of wait.Call. A named owner can hold a value of a grouped lock in another
// group, which only the server knows. So it asks once before it waits behind others: they could
// wait for the same value.
func (a *acquisition) RightLocked() wait.Right {
	switch {
	case len(a.holding.holds) > 0:
		return wait.Reenters
	case a.lock.Kind.Values != nil && !a.terms.Fresh:
		return wait.AskOnce
	default:
		return wait.InOrder
	}
}

// Standing is part of wait.Call.
func (a *acquisition) Standing() session.Standing {
	e, outer := a.engine, ownership.HeldLocks(a.caller)
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(a.holding.holds) > 0 {
		return session.Reentry
	}
	return e.session.StandingLocked(outer)
}
