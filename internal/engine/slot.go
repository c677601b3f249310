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
type slotClaim struct {
	holding *holding
	passed  chan struct{} // closed when the call gets the request slot; nil if that was free
}

// claimSlotLocked takes the request slot if it is free, and otherwise queues for it.
func (h *holding) claimSlotLocked() slotClaim {
	claim := slotClaim{holding: h}
	if !h.tryAcquireSlotLocked() {
		claim.passed = make(chan struct{})
		h.slotQueue = append(h.slotQueue, claim.passed)
	}
	return claim
}

// awaitRelocking waits for the claimed request slot. If it returns true, the caller must call
// releaseSlotLocked. If ctx ends first or panics, the claim is withdrawn.
func (c slotClaim) awaitRelocking(ctx context.Context) (acquired bool) {
	if c.passed == nil {
		return true
	}
	mu := c.holding.lock.Engine.mu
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
func (c slotClaim) withdrawLocked() {
	h := c.holding
	if i := slices.Index(h.slotQueue, c.passed); i >= 0 {
		h.slotQueue = slices.Delete(h.slotQueue, i, i+1)
	} else {
		h.releaseSlotLocked()
	}
}

// acquireSlotRelocking takes the request slot when no request of the owner is in doubt. The next
// request sets the hold count, so the count before it must be certain. ctx bounds the waiting.
//
// Unless there is an error, the caller must defer releaseSlotLocked. The caller's last change and
// the release of the request slot are then one step under the mutex.
func (h *holding) acquireSlotRelocking(ctx context.Context) (err error) {
	e := h.lock.Engine
	for err == nil {
		if !h.claimSlotLocked().awaitRelocking(ctx) {
			return fault.OfRequest(errSlotBusy)
		}
		if !h.inDoubt() {
			return nil
		}
		h.releaseSlotLocked() // the resolver needs the request slot
		e.mu.Without(func() { err = e.awaitOneTry(ctx, h) })
	}
	return err
}

// errSlotBusy: another call had the request slot until the caller's time was over.
var errSlotBusy = errors.New("another call of the same owner is still waiting for the server's answer")

// tryAcquireSlotLocked takes the request slot if it is free. A hand-off does so for its waiter, and
// the resolver for one round.
func (h *holding) tryAcquireSlotLocked() (acquired bool) {
	acquired = !h.busy
	h.busy = true
	return acquired
}

// releaseSlotLocked gives the request slot to the next call. If no call waits and a request is in
// doubt, it wakes the resolver.
func (h *holding) releaseSlotLocked() {
	h.passSlotLocked()
	if !h.busy && h.inDoubt() {
		h.lock.Engine.resolver.addLocked(h)
	}
}

// passSlotLocked gives the request slot to the next call, or frees it.
func (h *holding) passSlotLocked() {
	if len(h.slotQueue) == 0 {
		h.busy = false
		h.lock.Engine.dropIfUnusedLocked(h)
		return
	}
	close(h.slotQueue[0])
	h.slotQueue = h.slotQueue[1:]
}
