package semaphore

import (
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// permitsAtOnce bounds one script and one pipeline, so that other requests do not wait for long.
const permitsAtOnce = lua.MaxPermits

// batch is what one script renews.
type batch struct {
	target
	holds   []*hold
	permits int
}

// target is what the holds of a batch have in common.
type target struct {
	keys   lua.CounterKeys
	lease  time.Duration // 0: the holds are checked, and not renewed
	beside time.Duration // see renewal
}

// lag is by how much the server's clock may be behind the client's; negative: by any time.
//
// An Extend that is under way can run after the renewal, and set the lease anew. The client's time
// in that request is old by then, so the lease begins by the server's clock alone. If the server is
// 2 s behind, a JVM with the client's clock ends the permit 2 s early.
func (t target) lag() time.Duration {
	if t.beside == clock.Forever {
		return -1
	}
	return t.beside / 10
}

// trustLocked is for how long a hold can trust the renewal. Nobody knows whether the renewal or a
// change of the lease runs last.
func (t target) trustLocked(h *hold) time.Duration {
	trust := h.semaphore.trust(t.lease)
	if most := h.renewal.most; most != clock.Forever {
		trust = min(trust, h.semaphore.trust(most)-max(t.lag(), 0))
	}
	return trust
}

// renewAll renews or checks holds in the background. Each lane has a goroutine of its own.
func (w *watchdog) renewAll(due []*hold) {
	s := w.session
	type laneKey struct {
		master *topology.Node
		checks bool
	}
	filling, lanes := make(map[target]*batch), make(map[laneKey][]*batch)
	for _, h := range due {
		to := target{keys: h.semaphore.counter().Keys, lease: h.renewal.lease, beside: h.renewal.beside}
		b := filling[to]
		if b == nil || b.permits+h.permits() > permitsAtOnce {
			lane := laneKey{s.Servers.Master(to.keys.Counter), to.lease == 0}
			b = &batch{target: to}
			filling[to], lanes[lane] = b, append(lanes[lane], b)
		}
		b.holds, b.permits = append(b.holds, h), b.permits+h.permits()
	}
	for _, batches := range lanes {
		if batches[0].lease == 0 {
			s.Go(func() { w.checkOn(batches) })
		} else {
			s.Go(func() { w.renewOn(batches) })
		}
	}
}

// renewOn sends the batches of one lane, one pipeline after the other.
func (w *watchdog) renewOn(batches []*batch) {
	var moving sync.WaitGroup
	defer moving.Wait()
	lane, validity := w.session.NewRenewals(), w.leastValidity(batches)
	for some := range session.Pipelines(batches, permitsAtOnce, func(b *batch) int { return b.permits }) {
		sent, calls := w.calls(some)
		results := lane.Send(calls, w.noteRenewals(some, false))
		for i := range results {
			result := &results[i]
			if topology.Unsettled(result.Err) { // its slot moves, and the next master may be slow
				moving.Go(func() {
					w.renewed(some[i], sent, w.renewApart(some[i]))
					for _, call := range w.noteRenewals(some[i:i+1], true) {
						_, _ = w.session.RenewOne(call)
					}
				})
				continue
			}
			lane.Then(result, some[i].permits, func() { w.renewed(some[i], sent, *result) })
		}
	}
	lane.Confirm(validity)
	lane.Report(batches[0].keys.Counter, "permits")
}

// leastValidity returns the shortest time for which a hold in the batches is still valid.
func (w *watchdog) leastValidity(batches []*batch) time.Duration {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	least, now := clock.Forever, w.session.Now()
	for _, b := range batches {
		for _, h := range b.holds {
			least = min(least, h.validUntil.Sub(now))
		}
	}
	return least
}

// renewApart renews a batch whose two keys can be on two nodes, with a script for each.
func (w *watchdog) renewApart(b *batch) lua.Result[[]bool] {
	s, counter, permits := w.session, b.keys, b.keys
	counter.Permits, permits.Counter = b.keys.Counter, b.keys.Permits
	there, err := s.RenewOne(lua.PermitsRenew(counter, []string{""}, b.lease, s.Wall()))
	if held, err := session.Renewed(lua.Result[[]bool]{Value: there, Err: err}, 0); !held {
		return lua.Result[[]bool]{Value: slices.Repeat([]bool{err != nil}, len(b.holds)), Err: err}
	}
	held, err := s.RenewOne(lua.PermitsRenewWithin(permits, b.ids(), b.lease, s.Wall(), b.lag()))
	return lua.Result[[]bool]{Value: held, Err: err}
}

func (b *batch) ids() []string {
	ids := make([]string, len(b.holds))
	for i, h := range b.holds {
		ids[i] = h.ids
	}
	return ids
}

// calls makes the scripts. A hold that has ended since is left out: it may be a ticket's now. One
// whose lease is being changed since begins its renewal anew.
func (w *watchdog) calls(batches []*batch) (now clock.Instant, calls []lua.Call[[]bool]) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	now, wall := w.session.Now(), w.session.Wall()
	for _, b := range batches {
		b.holds = slices.DeleteFunc(b.holds, func(h *hold) bool {
			if h.Why == nil && h.renewal.most < b.beside {
				h.renewal.sending = false
				w.renewByLocked(h, now)
				return true
			}
			return h.Why != nil
		})
		calls = append(calls, lua.PermitsRenewWithin(b.keys, b.ids(), b.lease, wall, b.lag()))
	}
	return now, calls
}

// renewed applies the answer to one batch.
func (w *watchdog) renewed(b *batch, sent clock.Instant, result lua.Result[[]bool]) {
	s := w.session
	s.Mu.Lock()
	defer s.Mu.Unlock()
	now, failure := s.Now(), fault.Describe(result.Err)
	for i, h := range b.holds {
		h.renewal.sending = false
		held, err := session.Renewed(result, i)
		switch {
		case h.errLocked(now) != nil: // an answer that comes too late changes nothing
		case err != nil:
			w.retryLocked(h, sent, failure)
		case !held:
			h.endLocked(errGone)
		default:
			w.leaseSetLocked(h, sent, max(b.lease, h.LeaseEnd().Sub(sent)), max(h.validUntil, sent.Add(b.trustLocked(h))))
			h.ReportRenewal(h, now.Sub(sent), nil)
			h.ReportAgeLocked(h, now)
			if h.renewFor > 0 {
				h.ReportForgotten(h, h.Links(), now)
			}
		}
	}
}

// retryLocked reports a failed renewal or check, and plans the next try with back-off.
func (w *watchdog) retryLocked(h *hold, sent clock.Instant, failure error) {
	now := w.session.Now()
	h.renewal.lastErr = failure
	w.renewByLocked(h, now.Add(lifetime.RetryAfter(&w.session.Config, h.renewal.failures, h.validUntil.Sub(now))))
	h.renewal.failures++
	h.ReportRenewal(h, now.Sub(sent), failure)
}
