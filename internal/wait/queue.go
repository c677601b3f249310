package wait

import (
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/internal/waitlist"
)

// Key names a queue.
type Key struct {
	Name  string // the key in Redis
	Kind  string // calls of different kinds do not wait for the same thing
	Owner int64  // if each owner has a queue of its own; else 0
}

// Queues has the queues of one client. The session's mutex guards it.
type Queues[C Call] struct {
	session *session.Session
	byKey   map[Key]*queue[C]
	waiters int
	turns   waitlist.Turns
	entries map[entryKey]entry
	trip    time.Duration // of the last requests
	unused  sync.Pool     // of empty queues: each call that may wait needs one

	leftovers leftovers
	demands   demands
	arrivals  arrivals
	lastLooks map[Key]bool // the locks that have had a last look within staleAfter
}

// NewQueues makes the queues of a client.
func NewQueues[C Call](s *session.Session) *Queues[C] {
	return &Queues[C]{
		session: s, byKey: make(map[Key]*queue[C]), entries: make(map[entryKey]entry),
		demands: demands{session: s, byLock: make(map[Key]*demand)}, lastLooks: make(map[Key]bool),
		arrivals: make(arrivals),
		unused:   sync.Pool{New: func() any { return new(queue[C]) }},
	}
}

// queue is the waiters of one key, in order. Only the first one asks the server and listens; the
// others cost Redis nothing. It exists while there are waiters.
type queue[C Call] struct {
	first, last *Waiter[C]
	holder      *Owner[C]              // has what they wait for, and was one of them; nil: none
	askAt       clock.Instant          // until then, the first waiter does not ask the server
	evidence    evidence               // of the last attempt
	sub         *topology.Subscription // joined by the first waiter that had to listen; kept for those behind it
	place       *place                 // nil until it has to wait in a line
	heldBack    bool                   // the line keeps the first waiter from what is free
}

// Owner is for whom calls wait. Its zero value has no waiters, and it must not be copied.
type Owner[C Call] struct{ last *Waiter[C] }

// WaitsLocked says whether a call of the owner is in a queue.
func (o *Owner[C]) WaitsLocked() bool { return o.last != nil }

// WaitersLocked is how many calls are in the queues.
func (qs *Queues[C]) WaitersLocked() int { return qs.waiters }

// FirstLocked is the first waiter of a key, or nil.
func (qs *Queues[C]) FirstLocked(key Key) *Waiter[C] {
	if q := qs.byKey[key]; q != nil {
		return q.first
	}
	return nil
}

// WakeLocked wakes all waiters of the names that are chosen.
func (qs *Queues[C]) WakeLocked(chosen func(name string) bool) {
	for key, q := range qs.byKey {
		if chosen(key.Name) {
			for w := q.first; w != nil; w = w.behind {
				w.wakeLocked()
			}
		}
	}
}

// Queued says whether the waiter is in a queue. Only its own call changes that, so that call needs
// no mutex to ask.
func (w *Waiter[C]) Queued() bool { return w.queue != nil }

// JoinLocked puts the waiter at the end of its queue, unless it is in there.
func (w *Waiter[C]) JoinLocked() {
	if w.queue != nil {
		return
	}
	qs, owner := w.queues, w.params.Owner
	q := qs.byKey[w.params.Key]
	if q == nil {
		q = qs.unused.Get().(*queue[C])
		q.first = w
		qs.byKey[w.params.Key] = q
	} else {
		q.last.behind = w
	}
	w.queue, w.before, w.sibling = q, q.last, owner.last
	q.last, owner.last = w, w
	qs.waiters++
}

// LeaveLocked takes the waiter out of its queue, if it is in one. The next one becomes the first
// and tries at once, so that a wake-up that this waiter got but did not use is not lost. If a
// server's error has ended the first waiter, it ends those that stand behind it now, too: the
// server would tell each of them the same, one after the other. They do not pass the error on:
// those that come later ask the server.
func (w *Waiter[C]) LeaveLocked(err error) {
	q := w.queue
	if q == nil {
		return
	}
	first := q.first == w
	if first && w.queueErr == nil && fault.FromServer(err) {
		for other := w.behind; other != nil; other = other.behind {
			other.queueErr = err
			other.wakeLocked()
		}
	}
	w.unlinkLocked()
	if w.state == StateWaiting {
		w.setStateLocked(StateGone)
	}
	switch {
	case q.first == nil:
		w.queues.removeLocked(&w.params, q)
	case first:
		q.first.wakeLocked()
	}
}

func (w *Waiter[C]) unlinkLocked() {
	q := w.queue
	if w.before != nil {
		w.before.behind = w.behind
	} else {
		q.first = w.behind
	}
	if w.behind != nil {
		w.behind.before = w.before
	} else {
		q.last = w.before
	}
	link := &w.params.Owner.last
	for *link != w {
		link = &(*link).sibling
	}
	*link = w.sibling
	w.queues.waiters--
	w.queue, w.before, w.behind, w.sibling = nil, nil, nil, nil
}

func (qs *Queues[C]) removeLocked(params *Params[C], q *queue[C]) {
	delete(qs.byKey, params.Key)
	if q.sub != nil {
		qs.leaveChannelsLocked(q, params.NoLinger)
	}
	if q.place != nil {
		qs.leaveLineLocked(q.place)
	}
	*q = queue[C]{}
	qs.unused.Put(q)
}

// AdmitLocked says whether the call may send an attempt now. If not, it returns the outcome. A call
// that may wait joins its queue here, and does not overtake those that wait already.
func (w *Waiter[C]) AdmitLocked() (refusal Outcome, admitted bool) {
	w.inLine = false
	w.noteLeftoversLocked()
	if w.params.Wait != 0 {
		w.JoinLocked()
	}
	switch priority := w.Call.PriorityLocked(); {
	case priority == Reenters:
		return refusal, true
	case w.params.Wait == 0:
		return w.takeCreditLocked()
	case !w.mayAskLocked(priority):
		return Outcome{Result: Behind}, false
	case w.queue.askAt > 0 && w.session.Now() < w.queue.askAt: // seldom, and the clock takes time
		return Outcome{Result: Early}, false
	default:
		return w.takeCreditLocked()
	}
}

func (w *Waiter[C]) mayAskLocked(priority Priority) bool {
	return w.queue.first == w || priority == Invited || priority == TryFirst && !w.refused || w.hurriesLocked()
}

// ShortHold is for how long waiters expect an offer from a holder of their own client. Until then
// they cost no request. After it, the first one asks and listens, so that it also notices a release
// by force.
const ShortHold = 20 * time.Millisecond

// GotLocked is called when the waiter's call has got what it wanted, by an attempt or by an offer.
// holder has it now. Its other waiters are woken, since they can enter.
func (w *Waiter[C]) SetHolderLocked(holder *Owner[C], now clock.Instant) {
	if q := w.queue; q != nil {
		q.holder, q.askAt, q.heldBack = holder, now, false
		q.evidence.set(fault.ErrNotAcquired)
		if w.session.Config.HandOffLimit > 0 {
			q.askAt = q.askAt.Add(ShortHold)
		}
	}
	for other := holder.last; other != nil; other = other.sibling {
		if other != w {
			other.wakeLocked()
		}
	}
}

// ReleasingLocked is called when holder sends its release. The message can come before the answer,
// and the first waiter would ask before the client knows that its turn has ended.
func (qs *Queues[C]) ReleasingLocked(key Key, holder *Owner[C], now clock.Instant) {
	if q := qs.byKey[key]; q != nil {
		q.holder, q.askAt = holder, now.Add(session.CancelGrace)
	}
}

// ReleasedLocked is called when holder has released in Redis. It wakes the first waiter, which may
// not listen.
func (qs *Queues[C]) ReleasedLocked(key Key, holder *Owner[C]) {
	if q := qs.byKey[key]; q != nil && q.holder == holder {
		q.holder, q.askAt = nil, 0
		q.first.wakeLocked()
	}
}

// aboutOwner says whether an error is the server's word about one owner, and so no outage.
func aboutOwner(err error) bool { return reply.Of(err).Kind == reply.GroupReentry }
