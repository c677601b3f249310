package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reqerr"
)

// errRequestLockBusy reports that a call's context was done while another call of the same owner
// still held the request lock.
var errRequestLockBusy = fault.Marked(
	errors.New("another call by the same owner is still waiting for the server to respond"), reqerr.ErrNoAnswer)

// requestLockWaiter is a call's place in the queue for a request lock. Call
// awaitRequestLockRelocking exactly once on each such value.
//
// A request lock is an in-process FIFO mutex for one owner and one Redis lock. Unlike the client's
// mutex, it stays locked during a request, so only one request at a time changes the owner's hold
// count.
type requestLockWaiter struct {
	ownerState *ownerState
	// requestLockReceived is closed when the previous call passes the request lock to this call. It is
	// nil if the request lock was free and this call took it immediately.
	requestLockReceived chan struct{}
}

// queueForRequestLockLocked takes the request lock if it is free, and otherwise joins its queue. It
// never blocks.
func (o *ownerState) queueForRequestLockLocked() requestLockWaiter {
	place := requestLockWaiter{ownerState: o}
	if !o.tryTakeRequestLockLocked() {
		place.requestLockReceived = make(chan struct{})
		o.requestLockQueue = append(o.requestLockQueue, place.requestLockReceived)
	}
	return place
}

// awaitRequestLockRelocking waits for the request lock. If it returns true, the caller must call
// releaseRequestLockLocked. If ctx is done first, or ctx.Done panics, the call leaves the queue.
func (c requestLockWaiter) awaitRequestLockRelocking(ctx context.Context) (acquired bool) {
	if c.requestLockReceived == nil {
		return true
	}
	// Release the client's mutex while waiting, and lock it again on return. Defer Lock before calling
	// Unlock, because Unlock runs queued callbacks, which can panic.
	mu := c.ownerState.lock.Engine.mu
	defer func() {
		mu.Lock()
		if !acquired {
			c.leaveQueueLocked()
		}
	}()
	mu.Unlock()
	select {
	case <-c.requestLockReceived:
		return true
	case <-ctx.Done():
		return false
	}
}

// leaveQueueLocked removes the call from the queue. If the call has received the request lock in
// the meantime, leaveQueueLocked releases the request lock instead.
func (c requestLockWaiter) leaveQueueLocked() {
	o := c.ownerState
	if i := slices.Index(o.requestLockQueue, c.requestLockReceived); i >= 0 {
		o.requestLockQueue = slices.Delete(o.requestLockQueue, i, i+1)
	} else {
		o.releaseRequestLockLocked()
	}
}

// takeRequestLockRelocking waits until the caller may send a request that sets the owner's hold
// count, and takes the request lock. The current count must be certain. So if an earlier reply was
// lost, the function first waits for the resolver to clean up. It fails if ctx is done first, or if
// the resolver's next try fails.
//
// On success, the caller must defer releaseRequestLockLocked. The caller must not unlock the
// client's mutex between applying its reply and that release.
func (o *ownerState) takeRequestLockRelocking(ctx context.Context) (err error) {
	e := o.lock.Engine
	for err == nil {
		place := o.queueForRequestLockLocked()
		if !place.awaitRequestLockRelocking(ctx) {
			return reqerr.MarkFailedRequest(errRequestLockBusy)
		}
		if !o.hasUnresolvedRequests() {
			return nil
		}
		o.releaseRequestLockLocked() // the resolver needs the request lock to do its work
		e.mu.RunUnlocked(func() { err = e.awaitOneResolverTry(ctx, o) })
	}
	return err
}

// tryTakeRequestLockLocked takes the request lock if it is free, and reports whether it did.
// Hand-offs and the resolver use it, because they must not block.
func (o *ownerState) tryTakeRequestLockLocked() (acquired bool) {
	acquired = !o.requestLockTaken
	o.requestLockTaken = true
	return acquired
}

// releaseRequestLockLocked passes the request lock to the next queued call, or frees it. The
// resolver needs the request lock to clean up after a lost reply. So the function wakes the
// resolver if the request lock is now free and the owner has unresolved requests.
func (o *ownerState) releaseRequestLockLocked() {
	o.passOrFreeRequestLockLocked()
	if !o.requestLockTaken && o.hasUnresolvedRequests() {
		o.lock.Engine.resolver.enqueueOwnerLocked(o)
	}
}

// passOrFreeRequestLockLocked passes the request lock to the next queued call, or frees it if no
// call is queued. Unlike releaseRequestLockLocked, it does not wake the resolver.
func (o *ownerState) passOrFreeRequestLockLocked() {
	if len(o.requestLockQueue) == 0 {
		o.requestLockTaken = false
		o.lock.Engine.dropOwnerStateIfUnusedLocked(o)
		return
	}
	close(o.requestLockQueue[0])
	o.requestLockQueue = o.requestLockQueue[1:]
}
