package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/redlatch/redlatch/internal/fault"
)

// slotClaim is a call's place in the queue for a request slot, which is a mutex for one owner and
// one lock. Unlike the client's mutex, the request slot stays taken during a request, so an owner's
// hold count changes by one request at a time. Each claim must be awaited once.
type lockClaim struct {
	ownerState *ownerState
	passed     chan struct{} // closed when the call gets the request slot; nil if that was free
}

// claimSlotLocked takes the request slot if it is free, and otherwise queues for it.
func (o *ownerState) claimRequestLockLocked() lockClaim {
	claim := lockClaim{ownerState: o}
	if !o.tryRequestLockLocked() {
		claim.passed = make(chan struct{})
		o.requestQueue = append(o.requestQueue, claim.passed)
	}
	return claim
}

// awaitRelocking waits for the claimed request slot. If it returns true, the caller must call
// releaseSlotLocked. If ctx ends first or panics, the claim is withdrawn.
func (c lockClaim) awaitRelocking(ctx context.Context) (acquired bool) {
	if c.passed == nil {
		return true
	}
	mu := c.ownerState.lock.Engine.mu
	defer func() {
		mu.Lock()
		if !acquired {
			c.withdrawLocked()
		}
	}()
	mu.Unlock()
	select {
	case <-c.passed:
		return true
	case <-ctx.Done():
		return false
	}
}

// withdrawLocked leaves the queue, or releases the request slot if it has arrived meanwhile.
func (c lockClaim) withdrawLocked() {
	o := c.ownerState
	if i := slices.Index(o.requestQueue, c.passed); i >= 0 {
		o.requestQueue = slices.Delete(o.requestQueue, i, i+1)
	} else {
		o.releaseRequestLockLocked()
	}
}

// acquireSlotRelocking takes the request slot when no request of the owner is in doubt. The next
// request sets the hold count, so the count before it must be certain. ctx bounds the waiting.
//
// Unless there is an error, the caller must defer releaseSlotLocked. The caller's last change and
// the release of the request slot are then one step under the mutex.
func (o *ownerState) takeRequestLockRelocking(ctx context.Context) (err error) {
	e := o.lock.Engine
	for err == nil {
		if !o.claimRequestLockLocked().awaitRelocking(ctx) {
			return fault.OfRequest(errRequestLockBusy)
		}
		if !o.inDoubt() {
			return nil
		}
		o.releaseRequestLockLocked() // the resolver needs the request slot
		e.mu.Without(func() { err = e.awaitOneTry(ctx, o) })
	}
	return err
}

// errSlotBusy: another call had the request slot until the caller's time was over.
var errRequestLockBusy = errors.New("another call of the same owner is still waiting for the server's answer")

// tryAcquireSlotLocked takes the request slot if it is free. A hand-off does so for its waiter, and
// the resolver for one round.
func (o *ownerState) tryRequestLockLocked() (acquired bool) {
	acquired = !o.requestLocked
	o.requestLocked = true
	return acquired
}

// releaseSlotLocked gives the request slot to the next call. If no call waits and a request is in
// doubt, it wakes the resolver.
func (o *ownerState) releaseRequestLockLocked() {
	o.passRequestLockLocked()
	if !o.requestLocked && o.inDoubt() {
		o.lock.Engine.resolver.addLocked(o)
	}
}

// passSlotLocked gives the request slot to the next call, or frees it.
func (o *ownerState) passRequestLockLocked() {
	if len(o.requestQueue) == 0 {
		o.requestLocked = false
		o.lock.Engine.dropIfUnusedLocked(o)
		return
	}
	close(o.requestQueue[0])
	o.requestQueue = o.requestQueue[1:]
}
