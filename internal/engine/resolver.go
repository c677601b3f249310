package engine

import (
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
)

// resolver settles requests in doubt in the background. Each master with holdings in doubt has a
// settler, a goroutine of its own, so that a slow or dead master delays only its own holdings.
type resolver struct {
	engine  *Engine
	changed chan struct{} // capacity one: there are holdings in added

	// Guarded by engine.mu.

	all     map[*holding]struct{} // the holdings with requests in doubt
	added   []*holding            // of these, those that no settler was notified of
	overdue map[*holding]bool     // of all, those that are kept beyond their leases

	logLimit logLimit

	// These belong to the goroutine of run.

	settlers map[*topology.Node]chan struct{} // each channel notifies the settler of an added holding
	ended    chan *topology.Node
}

func (r *resolver) init(e *Engine) {
	r.engine, r.changed = e, make(chan struct{}, 1)
	r.all, r.overdue = make(map[*holding]struct{}), make(map[*holding]bool)
	r.settlers, r.ended = make(map[*topology.Node]chan struct{}), make(chan *topology.Node)
}

// addLocked adds a holding in doubt, or notes that its request slot has become free.
func (r *resolver) addLocked(h *holding) {
	r.all[h] = struct{}{}
	if h.busy {
		return // releaseSlotLocked calls again
	}
	r.added = append(r.added, h)
	session.Notify(r.changed)
}

// run starts settlers where they are needed, until the client closes.
func (r *resolver) run() {
	const lookAgain = time.Second // for slots that have moved meanwhile
	timer, armed := time.NewTimer(lookAgain), true
	defer timer.Stop()
	for {
		added := false
		select {
		case <-r.changed:
			added = true
		case n := <-r.ended:
			delete(r.settlers, n)
		case <-r.engine.session.LayoutChanged():
		case <-timer.C:
			armed = false
		case <-r.engine.session.Life.Done():
			return
		}
		masters, left := r.masters(added)
		for n := range masters {
			r.start(n, added)
		}
		if left && !armed { // armed stays, so that a stream of added holdings does not postpone it
			armed = true
			timer.Reset(lookAgain)
		}
	}
}

// start makes a settler for a master that has none, and otherwise notifies it of an added holding.
func (r *resolver) start(n *topology.Node, added bool) {
	if wake, working := r.settlers[n]; working {
		if added {
			session.Notify(wake)
		}
		return
	}
	wake := make(chan struct{}, 1)
	r.settlers[n] = wake
	r.engine.session.Go(func() {
		r.settleOn(n, wake)
		select {
		case r.ended <- n:
		case <-r.engine.session.Life.Done():
		}
	})
}

// masters are the masters of the holdings in doubt, or only of those that were added since the last
// call. The key nil stands for a master that is not known now. left says that there are holdings in
// doubt.
func (r *resolver) masters(addedOnly bool) (masters map[*topology.Node]bool, left bool) {
	r.engine.mu.Lock()
	defer r.engine.mu.Unlock()
	holdings := maps.Keys(r.all)
	if addedOnly {
		holdings, r.added = slices.Values(r.added), nil
	}
	masters = make(map[*topology.Node]bool)
	for h := range holdings {
		masters[r.masterOf(h)] = true
	}
	return masters, len(r.all) > 0
}

func (r *resolver) masterOf(h *holding) *topology.Node {
	return r.engine.session.Servers.MasterOf(h.lock.HashSlot)
}

// settleOn is the settler of one master. It tries until that master has no more holdings in doubt.
func (r *resolver) settleOn(n *topology.Node, wake <-chan struct{}) {
	rounds := session.NewRounds()
	defer rounds.Due.Stop()
	for {
		select {
		case <-rounds.Due.C:
			before, left := r.round(n)
			if left == 0 {
				return
			}
			rounds.Again(left < before)
		case <-wake:
			rounds.Hurry()
		case <-r.engine.session.Life.Done():
			return
		}
	}
}
