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
	masterOf    func(*holding) *topology.Node

	all      map[*holding]struct{}       // the holdings with requests in doubt
	overdue  map[*holding]bool           // of all, those that are kept beyond their leases
	settlers map[*topology.Node]*settler // the key nil stands for a master that is not known now
	logLimit logLimit
}

// settler has the holdings in doubt on one master. A holding belongs to the list that its
// doubts.queue points to; its entries in other lists are stale.
type settler struct {
	master *topology.Node
	wake   chan struct{} // capacity one: a holding was added

	// Guarded by engine.mu.

	added  []*holding // served first, because a call may be waiting for the next try
	failed []*holding // in the order of their last tries
}

func (r *resolver) init(e *Engine) {
	r.engine = e
	r.spawnLocked = e.session.GoLocked
	r.masterOf = func(h *holding) *topology.Node { return e.session.Servers.MasterOf(h.lock.HashSlot) }
	r.all = make(map[*holding]struct{})
	r.overdue = make(map[*holding]bool)
	r.settlers = make(map[*topology.Node]*settler)
}

// addLocked has a holding in doubt tried soon.
func (r *resolver) addLocked(h *holding) {
	r.all[h] = struct{}{}
	if h.busy {
		return // releaseSlotLocked calls again
	}
	master := r.masterOf(h)
	s := r.settlers[master]
	if s == nil {
		s = &settler{master: master, wake: make(chan struct{}, 1)}
		r.settlers[master] = s
		r.spawnLocked(func() { r.run(s) })
	}
	enqueueLocked(&s.added, h)
	session.Notify(s.wake)
}

func enqueueLocked(queue *[]*holding, h *holding) {
	if all := h.doubts.Load(); all.queue != queue {
		all.queue = queue
		*queue = append(*queue, h)
	}
}

// rerouteLocked gives the holdings whose keys have moved to the settlers of their new masters.
func (r *resolver) rerouteLocked(moved func(key string) bool) {
	for h := range r.all {
		if moved(h.lock.Key) {
			r.addLocked(h)
		}
	}
}

// run works in rounds until the settler has no holdings left. Only a failure causes a pause.
func (r *resolver) run(s *settler) {
	pace := session.NewRounds()
	defer pace.Due.Stop()
	for r.engine.session.Life.Err() == nil {
		settled, failed := r.round(s)
		if r.retireIfIdle(s) {
			return
		}
		if failed > 0 {
			pace.Again(settled > 0)
			r.pause(s, pace)
		}
	}
}

func (r *resolver) retireIfIdle(s *settler) (retired bool) {
	r.engine.mu.Lock()
	defer r.engine.mu.Unlock()
	if len(s.added) > 0 {
		session.Notify(s.wake) // shortens the pause
		return false
	}
	if len(s.failed) > 0 {
		return false
	}
	delete(r.settlers, s.master)
	return true
}

func (r *resolver) pause(s *settler, pace *session.Rounds) {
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
func (r *resolver) take(s *settler, queues ...*[]*holding) (batch []*settling) {
	r.engine.mu.Lock()
	defer r.engine.mu.Unlock()
	room := scriptsAtOnce
	for _, queue := range queues {
		for ; room > 0 && len(*queue) > 0; room-- {
			h := (*queue)[0]
			(*queue)[0] = nil
			*queue = (*queue)[1:]
			all := h.doubts.Load()
			if all == nil || all.queue != queue {
				continue
			}
			all.queue = nil
			if r.masterOf(h) != s.master {
				r.addLocked(h)
			} else if !all.awaitsReplyLocked() && h.tryAcquireSlotLocked() {
				batch = append(batch, newSettlingLocked(h))
			}
		}
	}
	return batch
}
