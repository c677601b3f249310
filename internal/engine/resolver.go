package engine

import (
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
)

// resolver settles requests in doubt in the background. Each master with holdings in doubt has a
// settler, a goroutine of its own, so that a slow or dead master delays only its own holdings. The
// engine's mutex guards all fields.
type resolver struct {
	engine *Engine
	// These are functions, so that a test can run the rounds itself, and needs no server.
	spawnLocked func(run func())
	masterOf    func(*ownerState) *topology.Node

	all      map[*ownerState]struct{}   // the holdings with requests in doubt
	overdue  map[*ownerState]bool       // of all, those that are kept beyond their leases
	workers  map[*topology.Node]*worker // the key nil stands for a master that is not known now
	logLimit logLimit
}

// settler has the holdings in doubt on one master. A holding belongs to the list that its
// doubts.queue points to; its entries in other lists are stale.
type worker struct {
	master *topology.Node
	wake   chan struct{} // capacity one: a holding was added

	// Guarded by engine.mu.

	added  []*ownerState // served first, because a call may be waiting for the next try
	failed []*ownerState // in the order of their last tries
}

func (r *resolver) init(e *Engine) {
	r.engine = e
	r.spawnLocked = e.session.GoLocked
	r.masterOf = func(o *ownerState) *topology.Node { return e.session.Servers.MasterOf(o.lock.HashSlot) }
	r.all = make(map[*ownerState]struct{})
	r.overdue = make(map[*ownerState]bool)
	r.workers = make(map[*topology.Node]*worker)
}

// addLocked has a holding in doubt tried soon.
func (r *resolver) addLocked(o *ownerState) {
	r.all[o] = struct{}{}
	if o.requestLocked {
		return // releaseSlotLocked calls again
	}
	master := r.masterOf(o)
	s := r.workers[master]
	if s == nil {
		s = &worker{master: master, wake: make(chan struct{}, 1)}
		r.workers[master] = s
		r.spawnLocked(func() { r.run(s) })
	}
	enqueueLocked(&s.added, o)
	session.Notify(s.wake)
}

func enqueueLocked(queue *[]*ownerState, o *ownerState) {
	if all := o.unresolved.Load(); all.queue != queue {
		all.queue = queue
		*queue = append(*queue, o)
	}
}

// rerouteLocked gives the holdings whose keys have moved to the settlers of their new masters.
func (r *resolver) rerouteLocked(moved func(key string) bool) {
	for o := range r.all {
		if moved(o.lock.Key) {
			r.addLocked(o)
		}
	}
}

// run works in rounds until the settler has no holdings left. Only a failure causes a pause.
func (r *resolver) run(s *worker) {
	pace := session.NewRounds()
	defer pace.Due.Stop()
	for r.engine.session.Life.Err() == nil {
		resolved, failed := r.round(s)
		if r.retireIfIdle(s) {
			return
		}
		if failed > 0 {
			pace.Again(resolved > 0)
			r.pause(s, pace)
		}
	}
}

func (r *resolver) retireIfIdle(s *worker) (retired bool) {
	r.engine.mu.Lock()
	defer r.engine.mu.Unlock()
	if len(s.added) > 0 {
		session.Notify(s.wake) // shortens the pause
		return false
	}
	if len(s.failed) > 0 {
		return false
	}
	delete(r.workers, s.master)
	return true
}

func (r *resolver) pause(s *worker, pace *session.Rounds) {
	for {
		select {
		case <-s.wake:
			pace.Hurry()
		case <-pace.Due.C:
			return
		case <-r.engine.session.Life.Done():
			return
		}
	}
}

// take removes up to scriptsAtOnce entries from the queues. It returns the holdings that can be
// settled now, and takes their request slots: the slot orders the settling before or after the
// owner's own requests. Whoever keeps a holding from being settled adds that holding again later.
func (r *resolver) take(s *worker, queues ...*[]*ownerState) (batch []*resolution) {
	r.engine.mu.Lock()
	defer r.engine.mu.Unlock()
	room := maxPipelineScripts
	for _, queue := range queues {
		for ; room > 0 && len(*queue) > 0; room-- {
			o := (*queue)[0]
			(*queue)[0] = nil
			*queue = (*queue)[1:]
			all := o.unresolved.Load()
			if all == nil || all.queue != queue {
				continue
			}
			all.queue = nil
			if r.masterOf(o) != s.master {
				r.addLocked(o)
			} else if !all.awaitsReplyLocked() && o.tryRequestLockLocked() {
				batch = append(batch, newResolutionLocked(o))
			}
		}
	}
	return batch
}
