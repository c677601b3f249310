package engine

import (
	"cmp"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// scriptsAtOnce bounds one pipeline, as locksAtOnce does for renewals.
const maxPipelineScripts = 500

// settling is a holding whose doubts are being settled. It has the request slot.
type resolution struct {
	*ownerState
	list       []unresolved
	counts     [2]int        // on the server, by mode; unknown where it was not asked for
	err        error         // why the doubts remain
	queue      *Lock         // whose fair queue the owner leaves; nil: none
	aliveThere time.Duration // for how long the owner counts as alive in that queue
	at         int           // the index in list of the doubt about the queue
}

const unknown = -1

func newResolutionLocked(o *ownerState) *resolution {
	return &resolution{ownerState: o, list: slices.Clone(o.unresolved.Load().list), counts: [2]int{unknown, unknown}}
}

// round tries once to settle up to scriptsAtOnce holdings. It returns how many it has settled or
// given up, and how many have failed.
func (r *resolver) round(on *worker) (resolved, failed int) {
	batch := r.take(on, &on.added, &on.failed)
	if noReply := r.writeTombstones(batch); noReply != nil {
		return r.failWithoutReply(on, batch, noReply)
	}
	others := r.returnToTickets(batch)
	r.releaseExcess(lease.Exclusive, others)
	r.releaseExcess(lease.Shared, others)
	r.leaveQueues(batch)
	r.guardResolved(on.master, batch)
	failed = r.conclude(on, batch)
	return len(batch) - failed, failed
}

// failUnanswered ends a round in which the server has answered nothing. The holdings that were
// added meanwhile fail with it, without a request, because their calls must learn of the outage.
func (r *resolver) failWithoutReply(on *worker, batch []*resolution, cause error) (resolved, failed int) {
	for ; len(batch) > 0; batch = r.take(on, &on.added) {
		for _, s := range batch {
			s.err = cmp.Or(s.err, cause)
		}
		left := r.conclude(on, batch)
		resolved += len(batch) - left
		failed += left
	}
	return resolved, failed
}

// block makes sure that requests whose answers were lost can not run later. It returns an error
// when the server has answered nothing.
func (r *resolver) writeTombstones(all []*resolution) error {
	var calls []lua.Call[int]
	var of []*resolution
	var modes []lease.Mode
	for _, s := range all {
		for _, d := range s.list {
			if d.request != 0 {
				field := d.lock.Kind.Field(s.owner().String())
				calls = append(calls, lua.Settle(s.lock.Key, d.lock.tombstoneKey(d.request), field, lifetime.TombstoneTTL))
				of, modes = append(of, s), append(modes, d.lock.Kind.Mode)
			}
		}
	}
	replied := false
	for i, result := range session.All(r.engine.session, calls) {
		replied = replied || result.Err == nil || reply.Of(result.Err).Is()
		if result.Err != nil && !fault.IsOtherThing(result.Err) {
			of[i].err = result.Err
		} else {
			of[i].counts[modes[i]] = result.Value
		}
	}
	if replied || len(calls) == 0 {
		return nil
	}
	return of[0].err
}

// releaseExcess releases what the server has of owners beyond their holds here, in one mode. The
// modes go one after the other, since a record takes one request at a time.
func (r *resolver) releaseExcess(mode lease.Mode, all []*resolution) {
	e := r.engine
	var changes []change
	var calls []lua.Call[lua.Release]
	var of []*resolution
	for _, s := range all {
		e.mu.Lock()
		if l := s.excessLocked(mode); l != nil {
			c := e.beginReleaseLocked(s.ownerState, l)
			c.unsure = e.session.Servers.Replicates()
			changes, of = append(changes, c), append(of, s)
			calls = append(calls, c.releaseCall(nil))
		}
		e.mu.Unlock()
	}
	for i, result := range session.All(e.session, calls) {
		c := &changes[i]
		if fault.IsOtherThing(result.Err) {
			result = lua.Result[lua.Release]{}
		}
		e.mu.Lock()
		c.concludeReleaseLocked(result.Value, result.Err)
		e.mu.Unlock()
		if of[i].err = result.Err; result.Err != nil {
			continue
		}
		if of[i].counts[mode] = 0; result.Value.Held {
			of[i].counts[mode] = c.count
		}
	}
}

// excessLocked is the lock of which the server may have an excess in a mode; nil: there is none. A
// fair lock without holds here is always released: the answer that was lost may have named the next
// waiter, which the client must wake. It can be the answer to a request to leave the queue, too.
func (s *resolution) excessLocked(mode lease.Mode) *Lock {
	if s.err != nil || s.mayStillWorkLocked(mode) {
		return nil
	}
	count := s.countLocked(mode)
	for _, d := range s.list {
		if d.lock.Kind.Mode != mode || d.aliveFor > 0 && d.request == 0 { // the latter is about the fair queue only
			continue
		}
		if d.request == 0 || s.counts[mode] > count || count == 0 && d.lock.order().repeatsReleases() {
			return d.lock
		}
	}
	return nil
}

// guardSettled guards against a failover that owners have nothing on a master any more. Some have
// released it just now. For others, that was an earlier release. Its answer was lost, and it may be
// missing on the replicas.
func (r *resolver) guardResolved(n *topology.Node, all []*resolution) {
	for _, s := range all {
		if s.err != nil {
			continue
		}
		for m, count := range s.counts {
			i := slices.IndexFunc(s.list, func(d unresolved) bool { return d.aliveFor == 0 && int(d.lock.Kind.Mode) == m })
			if count == 0 && i >= 0 {
				r.engine.guardReplication(s.ownerState, s.list[i].lock, n, 0)
			}
		}
		if s.queue != nil {
			r.engine.guardReplication(s.ownerState, s.queue, n, s.aliveThere)
		}
	}
}

// conclude removes the doubts that are settled, and those that can't matter any more. It passes the
// request slots on, and returns how many holdings must be tried again.
func (r *resolver) conclude(on *worker, all []*resolution) (failed int) {
	e, now := r.engine, r.engine.now()
	unlogged := 0
	for _, s := range all {
		e.mu.Lock()
		gaveUp := s.err != nil && r.givesUpLocked(s, now)
		if s.err == nil || gaveUp {
			s.applyCountsLocked()
			e.removeResolvedLocked(s.ownerState, len(s.list))
		} else {
			s.failedLocked(on.master)
			enqueueLocked(&on.failed, s.ownerState)
			failed++
		}
		s.passRequestLockLocked()
		if doubts := s.unresolved.Load(); doubts != nil && doubts.queue == nil { // newer than this round
			r.addLocked(s.ownerState)
		}
		logs := gaveUp && r.logLimit.allowsLocked()
		e.mu.Unlock()
		switch {
		case gaveUp && !logs:
			unlogged++
		case gaveUp:
			e.session.Log.Warn("a server did not say what became of a request; what it may have locked ends with its lease",
				"lock", s.lock.Name, "owner", s.owner(), "error", fault.Describe(s.err))
		}
	}
	if unlogged > 0 {
		e.session.Log.Warn("a server did not say what became of more requests", "requests", unlogged)
	}
	return failed
}

// failedLocked notifies the waiting calls that a try has failed at a master.
func (s *resolution) failedLocked(at *topology.Node) {
	all := s.unresolved.Load()
	all.err, all.triedAt = s.err, at
	if len(s.holds) == 0 { // also a place in a fair queue keeps others out
		s.lock.Engine.waiters.AddOrphanLocked(s.lock.Key, all.resolved)
	}
	close(all.tried)
	all.tried = make(chan struct{})
}

// applyCountsLocked makes the record follow what the server has, and ends holds that the server
// does not have.
func (s *resolution) applyCountsLocked() {
	for m, count := range s.counts {
		mode := lease.Mode(m)
		if count == unknown {
			continue
		}
		expected := s.record.Resolve(mode, count)
		if !expected {
			s.losses[lease.Exclusive]++ // the record is empty now, in both modes
			s.losses[lease.Shared]++
		}
		if !expected || count == 0 {
			s.lock.Engine.loseModeLocked(s.ownerState, mode)
			s.lock.Engine.checkHoldsLocked(s.ownerState) // a forced release ends both modes
		}
	}
}
