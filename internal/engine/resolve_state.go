package engine

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/internal/topology"
)

// unresolvedRequest describes a failed request that may have left data of its owner in Redis. That
// data is a hold count that is too high, or an entry in the fair queue. The resolver removes it.
type unresolvedRequest struct {
	lock *Lock

	// requestNumber identifies the request whose reply was lost. The resolver writes a tombstone key
	// with this number, which keeps the request from running later. The number is 0 if the request
	// can't run any more.
	requestNumber uint64

	// awaitsLateReply is true if the request's call was cancelled, and the reply may still arrive. If
	// the reply arrives, the request can't run again, and needs no tombstone key. That saves memory: a
	// tombstone stays in Redis for lifetime.TombstoneTTL, and callers can cancel thousands of requests
	// a second.
	awaitsLateReply bool

	// keepsForMinHold is true for a release that leaves the lock taken until MinHold is over.
	keepsForMinHold bool

	// fairEntryTTL is how long other clients treat the owner's entry in the fair queue as a live
	// waiter. It is 0 if this request concerns a hold count and not the fair queue.
	fairEntryTTL time.Duration

	// leaseExpiredBy is the time by which the request's data in Redis has expired by itself. That
	// assumes that Redis ran the request within the command timeout. The resolver never gives up
	// before this time.
	leaseExpiredBy clock.Instant
}

// unresolvedRequestSet collects the unresolved requests of one owner state, and lets calls wait for
// the resolver. The owner is "in doubt" for as long as it has such a set.
type unresolvedRequestSet struct {
	allResolved      chan struct{} // closed when the resolver has cleaned up after the last request
	waitingCallCount atomic.Int32  // counts the calls in awaitRequestsResolved

	// The client's mutex guards the fields below.

	requests          []unresolvedRequest // the unresolved requests, oldest first
	workerQueue       *[]*ownerState      // points to the worker's queue that contains the owner state; nil if none
	lastErr           error               // the latest error that has kept the requests unresolved
	failedOnMaster    *topology.Node      // the master on which the resolver's last try failed
	resolverTryFailed chan struct{}       // closed and replaced each time that a try of the resolver fails

	// returnLockToTicket is set only after a failed Resume, and is that call's ticket. The resolver
	// gives the lock back to this ticket instead of releasing the lock.
	returnLockToTicket *ticket.Ticket
}

// addUnresolvedRequestLocked has the resolver clean up after the failed request u in the
// background. err, if not nil, is the cause that calls report when they stop waiting for that
// clean-up.
func (e *Engine) addUnresolvedRequestLocked(o *ownerState, u unresolvedRequest, err error) {
	u.leaseExpiredBy = o.latestExpiryInRedisLocked(u.fairEntryTTL).Add(e.cfg.Timeout)
	set := o.unresolvedRequests.Load()
	if set == nil {
		set = &unresolvedRequestSet{allResolved: make(chan struct{}), resolverTryFailed: make(chan struct{}), lastErr: reqerr.ErrNoAnswer}
		o.unresolvedRequests.Store(set)
		e.resolver.enqueueOwnerLocked(o)
	}
	set.requests = append(set.requests, u)
	if len(o.holds) == 0 && u.fairEntryTTL == 0 { // Redis may have a grant that no hold accounts for
		e.waitQueues.AddOrphanLocked(o.lock.Key, set.allResolved, o.prioritizeInResolverLocked)
	}
	if err != nil {
		set.lastErr = err
	}
}

// releaseInBackgroundLocked makes the resolver lower the owner's hold count in Redis to the number
// of live holds in this client. If the owner has no holds, that releases the lock.
func (e *Engine) releaseInBackgroundLocked(o *ownerState, l *Lock, err error) {
	e.addUnresolvedRequestLocked(o, unresolvedRequest{lock: l}, err)
}

// awaitsLateReplyLocked reports whether the reply to a cancelled call's request may still arrive.
func (set *unresolvedRequestSet) awaitsLateReplyLocked() bool {
	return slices.ContainsFunc(set.requests, func(u unresolvedRequest) bool { return u.awaitsLateReply })
}

// hasUnresolvedRequests reports whether the resolver must still clean up after a failed request of
// the owner. It does not need the client's mutex.
func (o *ownerState) hasUnresolvedRequests() bool { return o.unresolvedRequests.Load() != nil }

// ticketToReturnLockToLocked returns the ticket to which the resolver must give the lock back after
// a failed Resume, or nil if there is no such ticket.
func (o *ownerState) ticketToReturnLockToLocked() *ticket.Ticket {
	if set := o.unresolvedRequests.Load(); set != nil {
		return set.returnLockToTicket
	}
	return nil
}

// lostRequestMayRunLocked reports whether a request with a lost reply can still run and change the
// owner's lock in Redis. The reply to a renewal then proves nothing. A release that the resolver
// has yet to send does not count, because it will run after every renewal that has got its reply.
func (o *ownerState) lostRequestMayRunLocked() bool {
	set := o.unresolvedRequests.Load()
	return set != nil && slices.ContainsFunc(set.requests, func(u unresolvedRequest) bool { return u.requestNumber != 0 || u.awaitsLateReply })
}

// awaitLateReply waits up to one command timeout for the reply to a cancelled call's request. It
// then tells the resolver to release any lock that the request has acquired.
//
// A reply saves work: the request has run, so the resolver need not keep it from running later. On
// a dead connection no reply arrives, and the resolver queries the server on another connection.
func (e *Engine) awaitLateReply(o *ownerState, requestNumber uint64, unanswered *conn.UnansweredError) {
	ctx, cancel := context.WithTimeout(e.session.LifetimeCtx, e.cfg.Timeout)
	defer cancel()
	replied := unanswered.AwaitLateReply(ctx.Done())
	e.mu.Lock()
	defer e.mu.Unlock()
	list := o.unresolvedRequests.Load().requests
	for i := range list {
		if u := &list[i]; u.requestNumber == requestNumber && u.awaitsLateReply {
			u.awaitsLateReply = false
			if replied {
				u.requestNumber = 0
				o.leaseLedger.AdvanceEpoch()
			}
		}
	}
	e.resolver.enqueueOwnerLocked(o)
}

// awaitRequestsResolved waits until the resolver has cleaned up after all of the owner's requests
// whose outcome is unknown. If ctx is done first, it returns the error that is holding up the
// resolver. The caller must not hold the owner's request lock, because the resolver needs that
// lock.
func (e *Engine) awaitRequestsResolved(ctx context.Context, o *ownerState) error {
	set := o.unresolvedRequests.Load()
	if set == nil {
		return nil
	}
	set.waitingCallCount.Add(1)
	defer set.waitingCallCount.Add(-1)
	e.mu.Lock()
	o.prioritizeInResolverLocked()
	e.mu.Unlock()
	select {
	case <-set.allResolved:
		return nil
	case <-ctx.Done():
		return e.errIfStillUnresolved(set)
	}
}

// awaitOneResolverTry waits until the owner's unresolved requests are resolved. Unlike
// awaitRequestsResolved, it also returns an error as soon as one try of the resolver fails, so that
// the caller can apply its own retry policy. A failure on a node that is no longer the lock's
// master is ignored, because the resolver will try the new master.
func (e *Engine) awaitOneResolverTry(ctx context.Context, o *ownerState) error {
	set := o.unresolvedRequests.Load()
	if set == nil {
		return nil
	}
	for {
		e.mu.Lock()
		tried := set.resolverTryFailed
		e.mu.Unlock()
		select {
		case <-set.allResolved:
			return nil
		case <-ctx.Done():
			return e.errIfStillUnresolved(set)
		case <-e.session.LifetimeCtx.Done(): // the client has closed, which stops the resolver
			return fault.ErrClosed
		case <-tried:
		}
		e.mu.Lock()
		master := set.failedOnMaster
		e.mu.Unlock()
		if !e.session.Servers.IsFormerMaster(ctx, o.lock.Key, master, set.allResolved) {
			return e.errIfStillUnresolved(set)
		}
	}
}

// errIfStillUnresolved returns the error for a call that stops waiting for the clean-up of failed
// requests. It returns nil if all requests in the set have been resolved meanwhile.
func (e *Engine) errIfStillUnresolved(set *unresolvedRequestSet) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(set.requests) == 0 {
		return nil
	}
	if conn.IsNotSent(set.lastErr) { // the missing connection would fail the call anyway
		return reqerr.MarkFailedRequest(set.lastErr)
	}
	return reqerr.MarkFailedRequest(fmt.Errorf("the outcome of an earlier request is not known yet: %w", set.lastErr))
}

// removeResolvedRequestsLocked removes the owner's n oldest unresolved requests. If no request is
// left, it wakes the calls that wait for the resolver. The caller must have the owner's request
// lock.
func (e *Engine) removeResolvedRequestsLocked(o *ownerState, count int) {
	set := o.unresolvedRequests.Load()
	set.requests = set.requests[count:]
	if len(set.requests) > 0 {
		return
	}
	o.unresolvedRequests.Store(nil)
	e.waitQueues.RemoveOrphanLocked(o.lock.Key, set.allResolved)
	close(set.allResolved)
	delete(e.resolver.ownersWithUnresolvedRequests, o)
	delete(e.resolver.ownersRetriedPastLease, o)
	if len(o.holds) > 0 {
		e.planRenewalRetryLocked(o) // restore the validity, which the lost request may have shortened
	}
	e.session.WakeDrainLocked()
}
