package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/redlatch/redlatch/internal/fault"
)

// slotClaim is a call's claim to the request slot of a holding. Each claim must be used once.
type slotClaim struct {
	holding *holding
	passed  chan struct{} // closed when the call has the slot; nil: it got it at once
}

// claimSlotLocked takes the slot, or else the next position among the calls that wait for it.
func (h *holding) claimSlotLocked() slotClaim {
	claim := slotClaim{holding: h}
	if !h.tryAcquireSlotLocked() {
		claim.passed = make(chan struct{})
		h.slotQueue = append(h.slotQueue, claim.passed)
	}
	return claim
}

// useRelocking runs work with the slot, and releases the slot however work ends. It returns false
// if ctx ends before the call has the slot. work runs with the mutex, so that its last change and
// the release of the slot are one step. It sends its request within Mutex.Without.
//
// No call takes the slot in another way. A hand-off takes it for its waiter (offerToLocked), and
// the resolver for a round (acquireIdleSlots).
func (c slotClaim) useRelocking(ctx context.Context, work func()) (used bool) {
	defer c.endLocked()
	if used = c.passed == nil; !used {
		c.holding.lock.Engine.mu.Without(func() {
			select {
			case <-c.passed:
				used = true
			case <-ctx.Done():
			}
		})
	}
	if used {
		work()
	}
	return used
}

// endLocked releases the slot, or withdraws the claim.
func (c slotClaim) endLocked() {
	h := c.holding
	if c.passed != nil {
		if i := slices.Index(h.slotQueue, c.passed); i >= 0 {
			h.slotQueue = slices.Delete(h.slotQueue, i, i+1)
			return
		}
	}
	h.releaseSlotLocked()
}

// withSettledSlot runs work as useRelocking does, when nothing of the owner is in doubt: the next
// request sets the count, so the count before it must be certain. ctx bounds the waiting.
func (e *Engine) withSettledSlot(ctx context.Context, h *holding, work func()) (err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for {
		settled := false
		used := h.claimSlotLocked().useRelocking(ctx, func() {
			if settled = !h.inDoubt(); settled {
				work()
			}
		})
		switch {
		case !used:
			return fault.OfRequest(errSlotBusy)
		case settled:
			return nil
		}
		e.mu.Without(func() { err = e.awaitOneTry(ctx, h) })
		if err != nil {
			return err
		}
	}
}

// errSlotBusy: another call had the request slot until the caller's time was over.
var errSlotBusy = errors.New("another call of the same owner is still waiting for the server's answer")

func (h *holding) tryAcquireSlotLocked() (acquired bool) {
	acquired = !h.busy
	h.busy = true
	return acquired
}

// releaseSlotLocked passes the slot on, or lets the resolver know that it is free.
func (h *holding) releaseSlotLocked() {
	h.passSlotLocked()
	if !h.busy && h.inDoubt() {
		h.lock.Engine.resolver.addLocked(h)
	}
}

// passSlotLocked passes the slot to the next call, if any.
func (h *holding) passSlotLocked() {
	if len(h.slotQueue) == 0 {
		h.busy = false
		h.lock.Engine.dropIfUnusedLocked(h)
		return
	}
	close(h.slotQueue[0])
	h.slotQueue = h.slotQueue[1:]
}
