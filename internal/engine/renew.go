package engine

import (
	"slices"
	"sync"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// locksAtOnce bounds one pipeline, so that each script can be answered within its timeout, and
// other requests do not wait for long behind it. movingAtOnce is for locks of moving slots, each of
// which has requests of its own.
const (
	maxPipelineLocks       = 500
	maxPipelineMovingLocks = 50
)

// valuesInBatch bounds a script that renews several groups: it visits each value of each of them.
const valuesInBatch = 1000

// renewing is a holding whose renewal is under way.
type renewing struct {
	ownerState        *ownerState
	epoch             uint32 // of its record when the renewal was sent
	exclusive, shared bool   // whether the owner has holds in each mode
	noted             bool
}

func (r renewing) renewal() kinds.Renewal {
	return kinds.Renewal{Key: r.ownerState.lock.Key, Owner: r.ownerState.owner(), Exclusive: r.exclusive, Shared: r.shared}
}

// batches splits holdings into what one script renews, and groups that by lane.
func (e *Engine) batches(due map[group][]*ownerState) map[*topology.Node][][]*ownerState {
	lanes := make(map[*topology.Node][][]*ownerState)
	for g, same := range due {
		size := e.cfg.LockWatchdogBatchSize
		if values := len(same[0].lock.Kind.Values); values > 0 {
			size = min(size, max(1, valuesInBatch/values))
		}
		if e.session.Servers.Literal() {
			size = 1
		}
		lane := e.session.Servers.MasterOf(g.hashSlot)
		lanes[lane] = slices.AppendSeq(lanes[lane], slices.Chunk(same, size))
	}
	return lanes
}

// renewAll renews the holdings of one lane, in up to three steps:
//
//  1. It sends a batch in each script, and many scripts in one pipeline.
//  2. If the keys of a batch were refused, it sends a script for each of its locks. That happens
//     while a slot moves: some of its keys are here, and some are at the next master. It does the
//     same for locks that a batch has not found, where a proxy may have them on another server.
//  3. It asks the next master for the locks that have moved. This comes last, because that master
//     may be slow or dead.
func (e *Engine) renewAll(batches [][]*ownerState) {
	lane := e.session.NewRenewals()
	apart := e.renewBatches(lane, batches, false)
	apart = e.renewBatches(lane, apart, false)
	e.renewBatches(lane, apart, true)
	lane.Report(batches[0][0].lock.Key, "locks")
}

// renewBatches renews batches in one round. It returns the locks of moving slots, and of scripts
// that were refused for having several locks, each by itself. With moving, it follows them to their
// new master, and returns none.
func (e *Engine) renewBatches(lane *session.Renewals, batches [][]*ownerState, moving bool) (apart [][]*ownerState) {
	defer lane.Confirm()
	atOnce := maxPipelineLocks
	if moving {
		atOnce = maxPipelineMovingLocks
	}
	for pipeline := range session.Pipelines(batches, atOnce, func(b []*ownerState) int { return len(b) }) {
		some := e.stillHeld(pipeline)
		sent := e.now()
		var results []lua.Result[[]bool]
		if moving && !lane.Broken() {
			results = e.renewMoving(some)
		} else {
			results = lane.Send(e.renewalCalls(some), e.noteRenewals(some, false))
		}
		for i := range results {
			result := &results[i]
			switch {
			case session.Replied(result.Err) && e.session.Servers.MayRouteByFirstKey():
				some[i], result.Value, apart = withoutUnseen(some[i], result.Value, apart)
			case !moving && keysAreApart(result.Err, len(some[i])):
				for _, r := range some[i] {
					apart = append(apart, []*ownerState{r.ownerState})
				}
				continue
			}
			lane.Then(result, len(some[i]), func() { e.renewed(some[i], sent, *result) })
		}
	}
	return apart
}

// keysAreApart says whether a script for so many locks has failed because no server has all keys.
func keysAreApart(err error, locks int) bool {
	return topology.Unsettled(err) || locks > 1 && reply.Of(err).KeysRefused()
}

// withoutUnseen moves the locks that a script has not found from its batch to apart, except the
// first one. They may be on another server than that, so only a script of their own shows a loss.
func withoutUnseen(batch []renewing, held []bool, apart [][]*ownerState) ([]renewing, []bool, [][]*ownerState) {
	seen := 1
	for i := 1; i < len(batch); i++ {
		if held[i] {
			batch[seen], held[seen] = batch[i], true
			seen++
		} else {
			apart = append(apart, []*ownerState{batch[i].ownerState})
		}
	}
	return batch[:seen], held[:seen], apart
}

// renewMoving renews locks at the master that they move to.
func (e *Engine) renewMoving(locks [][]renewing) []lua.Result[[]bool] {
	results := make([]lua.Result[[]bool], len(locks))
	var all sync.WaitGroup
	for i, call := range e.renewalCalls(locks) {
		all.Go(func() { results[i] = e.renewApart(locks[i][0], call) })
	}
	for _, call := range e.noteRenewals(locks, true) {
		all.Go(func() { _, _ = e.session.RenewOne(call) })
	}
	all.Wait()
	return results
}

// renewApart renews one lock, if need be by several requests: it counts as renewed when all of them
// have renewed it.
func (e *Engine) renewApart(r renewing, call lua.Call[[]bool]) lua.Result[[]bool] {
	calls := []lua.Call[[]bool]{call}
	if apart := r.ownerState.lock.Kind.RenewApart; apart != nil {
		calls = apart(r.renewal(), e.cfg.LockWatchdogTimeout)
	}
	for _, c := range calls {
		renewed, err := e.session.RenewOne(c)
		if gone := slices.Contains(renewed, false); gone || err != nil {
			return lua.Result[[]bool]{Value: []bool{!gone}, Err: err}
		}
	}
	return lua.Result[[]bool]{Value: []bool{true}}
}

// renewalCalls are the scripts that renew the batches.
func (e *Engine) renewalCalls(batches [][]renewing) []lua.Call[[]bool] {
	calls := make([]lua.Call[[]bool], len(batches))
	var list []kinds.Renewal
	for i, batch := range batches {
		list = slices.Grow(list[:0], len(batch))
		for _, r := range batch {
			list = append(list, r.renewal())
		}
		calls[i] = batch[0].ownerState.lock.Kind.Renew(list, e.cfg.LockWatchdogTimeout, e.strict())
	}
	return calls
}

// stillHeld drops what was released since it became due: no renewal may be sent after a release.
func (e *Engine) stillHeld(batches [][]*ownerState) [][]renewing {
	held := make([][]renewing, 0, len(batches))
	for _, batch := range batches {
		if some := e.stillHeldIn(batch); len(some) > 0 {
			held = append(held, some)
		}
	}
	return held
}

func (e *Engine) stillHeldIn(batch []*ownerState) []renewing {
	e.mu.Lock()
	defer e.mu.Unlock()
	held := make([]renewing, 0, len(batch))
	for _, o := range batch {
		if len(o.holds) > 0 {
			held = append(held, renewing{
				ownerState: o, epoch: o.record.Epoch(), noted: o.noted,
				exclusive: o.countLocked(lease.Exclusive) > 0, shared: o.countLocked(lease.Shared) > 0,
			})
		}
	}
	return held
}

// renewed applies the reply to one batch.
func (e *Engine) renewed(batch []renewing, sent clock.Instant, result lua.Result[[]bool]) {
	now := e.now()
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, r := range batch {
		held, err := session.Renewed(result, i)
		outcome, o := e.renewedLocked(r, now, sent, held, err), r.ownerState
		if outcome != 0 { // one event for all holds of the owner
			o.holds[0].ReportRenewal(o.holds[0], now.Sub(sent), o.renewal.lastErr)
		}
		if outcome == event.Renewed {
			for _, hold := range o.holds {
				hold.ReportAgeLocked(hold, now)
				if hold.watched {
					hold.ReportForgotten(hold, hold.Links(), now)
				}
			}
		}
	}
}

// renewedLocked applies the answer about one holding: an error, or whether the server knows the
// holder. It returns the event to report, if any.
func (e *Engine) renewedLocked(r renewing, now, sent clock.Instant, held bool, err error) event.Kind {
	o := r.ownerState
	o.renewal.step(stepReply)
	if len(o.holds) == 0 { // released or lost meanwhile
		return 0
	}
	if now >= o.validUntilLocked() { // an answer that comes too late changes nothing
		e.loseExpiredLocked(o, now)
		if len(o.holds) > 0 {
			e.renewSoonLocked(o)
		}
		return 0
	}
	switch {
	case err != nil:
		o.renewal.failures++
		o.renewal.lastErr = fault.Describe(err)
		e.renewSoonLocked(o)
		return event.RenewalFailed
	case o.mayChangeLocked() || !o.record.Renewable(r.epoch) || !held && !o.record.Unchanged(r.epoch):
		// The lease has changed since the renewal was sent, or may still change.
		e.renewSoonLocked(o)
		return 0
	case !held:
		e.loseLocked(o, errHolderGone)
		return 0
	}
	o.record.Renewed(r.epoch, e.validityEnd(sent, e.cfg.LockWatchdogTimeout))
	for _, hold := range o.holds {
		hold.LeaseSet, hold.Lease = sent, max(hold.LeaseEnd().Sub(sent), e.cfg.LockWatchdogTimeout)
	}
	if o.record.Unchanged(r.epoch) {
		e.planLocked(o, sent, e.cfg.LockWatchdogTimeout)
	} else {
		// A request is under way, and can keep the trust short. planLocked could renew in a loop
		// then.
		o.renewal.failures, o.renewal.lastErr = 0, nil
		e.renewSoonLocked(o)
	}
	return event.Renewed
}
