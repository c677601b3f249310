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
	request uint64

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
	until clock.Instant
}

// unresolvedRequestSet collects the unresolved requests of one owner state, and lets calls wait for
// the resolver. The owner is "in doubt" for as long as it has such a set.
type unresolvedSet struct {
	resolved chan struct{} // closed when the resolver has cleaned up after the last request
	waiting  atomic.Int32  // counts the calls in awaitRequestsResolved

	// The client's mutex guards the fields below.

	list           []unresolvedRequest // the unresolved requests, oldest first
	queue          *[]*ownerState      // points to the worker's queue that contains the owner state; nil if none
	err            error               // the latest error that has kept the requests unresolved
	failedOnMaster *topology.Node      // the master on which the resolver's last try failed
	tryFailed      chan struct{}       // closed and replaced each time that a try of the resolver fails

	// returnLockToTicket is set only after a failed Resume, and is that call's ticket. The resolver
	// gives the lock back to this ticket instead of releasing the lock.
	returnTo *ticket.Ticket
}

// addUnresolvedRequestLocked has the resolver clean up after the failed request u in the
// background. err, if not nil, is the cause that calls report when they stop waiting for that
// clean-up.
func (e *Engine) markInDoubtLocked(o *ownerState, u unresolvedRequest, err error) {
	u.until = o.expiresOnServerLocked(u.fairEntryTTL).Add(e.cfg.Timeout)
	set := o.unresolved.Load()
	if set == nil {
		set = &unresolvedSet{resolved: make(chan struct{}), tryFailed: make(chan struct{}), err: reqerr.ErrNoAnswer}
		o.unresolved.Store(set)
		e.resolver.addLocked(o)
	}
	set.list = append(set.list, u)
	if len(o.holds) == 0 && u.fairEntryTTL == 0 { // Redis may have a grant that no hold accounts for
		e.waiters.AddOrphanLocked(o.lock.Key, set.resolved, o.hurryResolverLocked)
	}
	if err != nil {
		set.err = err
	}
}

// releaseInBackgroundLocked makes the resolver lower the owner's hold count in Redis to the number
// of live holds in this client. If the owner has no holds, that releases the lock.
func (e *Engine) releaseLaterLocked(o *ownerState, l *Lock, err error) {
	e.markInDoubtLocked(o, unresolvedRequest{lock: l}, err)
}

// awaitsLateReplyLocked reports whether the reply to a cancelled call's request may still arrive.
func (set *unresolvedSet) awaitsReplyLocked() bool {
	return slices.ContainsFunc(set.list, func(u unresolvedRequest) bool { return u.awaitsLateReply })
}

// hasUnresolvedRequests reports whether the resolver must still clean up after a failed request of
// the owner. It does not need the client's mutex.
func (o *ownerState) inDoubt() bool { return o.unresolved.Load() != nil }

// ticketToReturnLockToLocked returns the ticket to which the resolver must give the lock back after
// a failed Resume, or nil if there is no such ticket.
func (o *ownerState) returnToLocked() *ticket.Ticket {
	if set := o.unresolved.Load(); set != nil {
		return set.returnTo
	}
	return nil
}

// lostRequestMayRunLocked reports whether a request with a lost reply can still run and change the
// owner's lock in Redis. The reply to a renewal then proves nothing. A release that the resolver
// has yet to send does not count, because it will run after every renewal that has got its reply.
func (o *ownerState) lostRequestMayRunLocked() bool {
	set := o.unresolved.Load()
	return set != nil && slices.ContainsFunc(set.list, func(u unresolvedRequest) bool { return u.request != 0 || u.awaitsLateReply })
}

// awaitLateReply waits up to one command timeout for the reply to a cancelled call's request. It
// then tells the resolver to release any lock that the request has acquired.
//
// A reply saves work: the request has run, so the resolver need not keep it from running later. On
// a dead connection no reply arrives, and the resolver queries the server on another connection.
func (e *Engine) awaitLateReply(o *ownerState, requestNumber uint64, unanswered *conn.UnansweredError) {
	ctx, cancel := context.WithTimeout(e.session.Life, e.cfg.Timeout)
	defer cancel()
	replied := unanswered.Answered(ctx.Done())
	e.mu.Lock()
	defer e.mu.Unlock()
	list := o.unresolved.Load().list
	for i := range list {
		if u := &list[i]; u.request == requestNumber && u.awaitsLateReply {
			u.awaitsLateReply = false
			if replied {
				u.request = 0
				o.ledger.AdvanceEpoch()
			}
		}
	}
	e.resolver.addLocked(o)
}

// awaitRequestsResolved waits until the resolver has cleaned up after all of the owner's requests
// whose outcome is unknown. If ctx is done first, it returns the error that is holding up the
// resolver. The caller must not hold the owner's request lock, because the resolver needs that
// lock.
func (e *Engine) awaitResolved(ctx context.Context, o *ownerState) error {
	set := o.unresolved.Load()
	if set == nil {
		return nil
	}
	set.waiting.Add(1)
	defer set.waiting.Add(-1)
	e.mu.Lock()
	o.hurryResolverLocked()
	e.mu.Unlock()
	select {
	case <-set.resolved:
		return nil
	case <-ctx.Done():
		return e.whyInDoubt(set)
	}
}

// awaitOneResolverTry waits until the owner's unresolved requests are resolved. Unlike
// awaitRequestsResolved, it also returns an error as soon as one try of the resolver fails, so that
// the caller can apply its own retry policy. A failure on a node that is no longer the lock's
// master is ignored, because the resolver will try the new master.
func (e *Engine) awaitOneTry(ctx context.Context, o *ownerState) error {
	set := o.unresolved.Load()
	if set == nil {
		return nil
	}
	for {
		e.mu.Lock()
		tried := set.tryFailed
		e.mu.Unlock()
		select {
		case <-set.resolved:
			return nil
		case <-ctx.Done():
			return e.whyInDoubt(set)
		case <-e.session.Life.Done(): // the client has closed, which stops the resolver
			return fault.ErrClosed
		case <-tried:
		}
		e.mu.Lock()
		master := set.failedOnMaster
		e.mu.Unlock()
		if !e.session.Servers.IsFormerMaster(ctx, o.lock.Key, master, set.resolved) {
			return e.whyInDoubt(set)
		}
	}
}

// errIfStillUnresolved returns the error for a call that stops waiting for the clean-up of failed
// requests. It returns nil if all requests in the set have been resolved meanwhile.
func (e *Engine) whyInDoubt(set *unresolvedSet) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(set.list) == 0 {
		return nil
	}
	if conn.NotSent(set.err) { // the missing connection would fail the call anyway
		return reqerr.FailedRequest(set.err)
	}
	return reqerr.FailedRequest(fmt.Errorf("the outcome of an earlier request is not known yet: %w", set.err))
}

// removeResolvedRequestsLocked removes the owner's n oldest unresolved requests. If no request is
// left, it wakes the calls that wait for the resolver. The caller must have the owner's request
// lock.
func (e *Engine) removeResolvedLocked(o *ownerState, count int) {
	set := o.unresolved.Load()
	set.list = set.list[count:]
	if len(set.list) > 0 {
		return
	}
	o.unresolved.Store(nil)
	e.waiters.RemoveOrphanLocked(o.lock.Key, set.resolved)
	close(set.resolved)
	delete(e.resolver.ownersInDoubt, o)
	delete(e.resolver.pastLease, o)
	if len(o.holds) > 0 {
		e.renewSoonLocked(o) // restore the validity, which the lost request may have shortened
	}
	e.session.WakeDrainLocked()
}
