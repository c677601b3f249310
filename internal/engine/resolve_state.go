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

// unresolvedRequest records state that Redis may still keep for an owner: a hold count above the
// owner's live holds, or an entry in the fair queue. The resolver removes that state.
type unresolvedRequest struct {
	lock *Lock

	// request is the number of the request whose reply was lost. The resolver writes a tombstone key
	// with this number, which keeps the request from running later. It is 0 if no request can still
	// run, and only the clean-up remains.
	request uint64

	// awaitsLateReply is true while awaitLateReply waits for the reply to a cancelled call's request.
	// If the reply arrives, the request can't run again, and needs no tombstone key. That saves
	// memory: a tombstone stays in Redis for lifetime.TombstoneTTL, and callers can cancel thousands
	// of requests a second.
	awaitsLateReply bool

	// keepsForMinHold is true for a release that leaves the lock taken until MinHold is over.
	keepsForMinHold bool

	// fairEntryTTL is how long other clients treat the owner's entry in the fair queue as a live
	// waiter. It is 0 if this request concerns a hold count and not the fair queue.
	fairEntryTTL time.Duration

	// until is the time by which the state in Redis has expired by itself, provided that the server
	// ran the request within the command timeout. The resolver never gives up before that time.
	until clock.Instant
}

// unresolvedSet collects the unresolved requests of one owner state, and lets calls wait for the
// resolver. The owner is "in doubt" for as long as it has such a set.
type unresolvedSet struct {
	resolved chan struct{} // closed when the resolver has removed the last request from list
	waiting  atomic.Int32  // counts the calls in awaitResolved

	// The client's mutex guards the fields below.

	list           []unresolvedRequest // the unresolved requests, oldest first
	queue          *[]*ownerState      // points to the worker's queue that contains the owner state; nil if none
	err            error               // the latest error that has kept the requests unresolved
	failedOnMaster *topology.Node      // the master on which the resolver's last try failed
	tryFailed      chan struct{}       // closed and replaced each time that a try of the resolver fails

	// returnTo is the ticket of a failed Resume. The resolver gives the lock back to this ticket
	// instead of releasing it. It is nil in all other cases.
	returnTo *ticket.Ticket
}

// markInDoubtLocked adds u to the owner's unresolved requests. If u is the first of them, it hands
// the owner to the resolver. err, if not nil, is the cause that waiting calls will report.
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

// releaseLaterLocked makes the resolver lower the owner's hold count in Redis to the number of live
// holds in this client. If the owner has no holds, that releases the lock.
func (e *Engine) releaseLaterLocked(o *ownerState, l *Lock, err error) {
	e.markInDoubtLocked(o, unresolvedRequest{lock: l}, err)
}

// awaitsReplyLocked reports whether awaitLateReply is still waiting for the reply to any request in
// the set.
func (set *unresolvedSet) awaitsReplyLocked() bool {
	return slices.ContainsFunc(set.list, func(u unresolvedRequest) bool { return u.awaitsLateReply })
}

// inDoubt reports whether the owner has unresolved requests. It does not need the client's mutex.
func (o *ownerState) inDoubt() bool { return o.unresolved.Load() != nil }

// returnToLocked returns the ticket to which the resolver must give the lock back after a failed
// Resume, or nil if there is no such ticket.
func (o *ownerState) returnToLocked() *ticket.Ticket {
	if set := o.unresolved.Load(); set != nil {
		return set.returnTo
	}
	return nil
}

// lostRequestMayRunLocked reports whether a request with a lost reply can still run and change the
// owner's lock in Redis. While it can, the reply to a renewal proves nothing. A release that the
// resolver has yet to send does not count: it will run after any renewal that is answered already.
func (o *ownerState) lostRequestMayRunLocked() bool {
	set := o.unresolved.Load()
	return set != nil && slices.ContainsFunc(set.list, func(u unresolvedRequest) bool { return u.request != 0 || u.awaitsLateReply })
}

// awaitLateReply waits up to one command timeout for the reply to a cancelled call's request. It
// then tells the resolver to release any lock that the request has acquired.
//
// A reply saves work: the request has run, so the resolver need not keep it from running later. On
// a dead connection no reply arrives, and the resolver queries the server on another connection.
func (e *Engine) awaitLateReply(o *ownerState, request uint64, late *conn.UnansweredError) {
	ctx, cancel := context.WithTimeout(e.session.Life, e.cfg.Timeout)
	defer cancel()
	replied := late.Answered(ctx.Done())
	e.mu.Lock()
	defer e.mu.Unlock()
	list := o.unresolved.Load().list
	for i := range list {
		if u := &list[i]; u.request == request && u.awaitsLateReply {
			u.awaitsLateReply = false
			if replied {
				u.request = 0
				o.ledger.AdvanceEpoch()
			}
		}
	}
	e.resolver.addLocked(o)
}

// awaitResolved waits until the resolver has cleaned up after all of the owner's requests whose
// outcome is unknown. If ctx is done first, it returns the error that is holding up the resolver.
// The resolver sends requests for the owner, so the caller must not block those by holding the
// owner's request lock.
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

// awaitOneTry waits until the owner's unresolved requests are resolved. Unlike awaitResolved, it
// also returns an error as soon as one try of the resolver fails, so that the caller can apply its
// own retry policy. A failure on a node that is no longer the lock's master is ignored, because the
// resolver will try the new master.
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

// whyInDoubt returns the error for a call that stops waiting for the resolver. It returns nil if
// all requests in the set have been resolved meanwhile.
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

// removeResolvedLocked removes the owner's n oldest unresolved requests. If none is left, the owner
// is no longer in doubt, and the calls that wait for the resolver are woken. The caller must have
// the owner's request lock.
func (e *Engine) removeResolvedLocked(o *ownerState, n int) {
	set := o.unresolved.Load()
	set.list = set.list[n:]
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
