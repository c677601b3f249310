package wait

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// This file decides what a call says when its wait limit is over. Callers skip their work after
// fault.ErrNotAcquired, so that error needs evidence of another owner.

// SlowAnswer is how long a request may be open until the answer before it does not count any more.
// Each wait can end just before an answer comes, which is no outage.
const SlowReply = time.Second

var errSilent = fault.OfRequest(fault.ErrNoAnswer)

// evidence is what the waiters of a queue know about what they wait for. The session's mutex guards
// it. The zero value knows nothing.
type evidence struct {
	last    error         // fault.ErrNotAcquired if somebody has it, or why the last request has failed
	changed chan struct{} // closed by the next set; nil: nobody waits for that
}

func (e *evidence) set(last error) {
	if e.last = last; e.changed != nil {
		close(e.changed)
		e.changed = nil
	}
}

func (e *evidence) taken() bool { return errors.Is(e.last, fault.ErrNotAcquired) }

// beginAttempt comes before each attempt but the first.
func (w *Waiter[C]) beginAttempt() {
	w.session.Mu.Lock()
	w.slowAt = w.session.Now().Add(SlowReply)
	taken := w.queue.evidence.taken()
	w.session.Mu.Unlock()
	if taken {
		ContentionOf(w.caller).Note()
	}
}

func (w *Waiter[C]) overdueLocked() bool { return w.slowAt > 0 && w.session.Now() >= w.slowAt }

// learn keeps what an attempt has shown. What its caller has ended is no outage.
func (w *Waiter[C]) learn(o Outcome) {
	cutShort := w.refused && w.Requests.Err() != nil
	failed := fault.FromServer(o.Err) && !aboutOwner(o.Err) || errors.Is(o.Err, fault.ErrLate)
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	switch q := w.queue; {
	case o.Result == Busy:
		w.trip = w.session.Now().Sub(o.Sent)
		w.looked = false
		if !w.behindLeftover() {
			q.evidence.set(fault.ErrNotAcquired)
		} else if !q.evidence.taken() {
			q.evidence.set(nil)
		}
	case o.Result == Throttled:
		if q.first == w && !q.evidence.taken() {
			q.evidence.set(w.session.NoCredit(w.params.Key.Name))
		}
		return // the attempt is still open
	case failed && q.first == w && (!cutShort || w.overdueLocked()):
		q.evidence.set(o.Err)
	}
	w.slowAt = 0
}

// Trip is how long the server took for its last refusal of the call, or 0.
func (w *Waiter[C]) RoundTrip() time.Duration { return w.trip }

// knowledge returns why the queue can't tell whether somebody has what it waits for. If it only
// can't tell yet, it returns a channel that is closed when it can.
func (w *Waiter[C]) knowledge() (pending <-chan struct{}, outage error) {
	w.session.Mu.Lock()
	defer w.session.Mu.Unlock()
	switch e := &w.queue.evidence; {
	case e.last == nil:
		if e.changed == nil {
			e.changed = make(chan struct{})
		}
		return e.changed, nil
	case !e.taken():
		return nil, e.last
	case w.queue.first.overdueLocked():
		return nil, errSilent
	default:
		return nil, nil
	}
}

// withOutage adds the first waiter's outage, if there is one, to the error that ends a wait.
func (w *Waiter[C]) withOutage(end error) error {
	_, outage := w.knowledge()
	return fault.EndedBecauseOf(end, outage)
}

// verdict returns end, which is fault.ErrNotAcquired, if there is evidence for it. A call without
// any uses the moment that its requests have left: it waits for the answer to the first waiter, or
// asks by itself. So the result can also be nil.
func (w *Waiter[C]) verdict(end error) error {
	for {
		pending, outage := w.knowledge()
		mayAsk, priority, _ := w.position()
		switch unwanted := w.CallerErr(); {
		case pending == nil:
			return fault.EndedBecauseOf(end, outage)
		case unwanted != nil:
			return unwanted
		case w.Requests.Err() != nil:
			return fault.EndedBecauseOf(end, errSilent)
		case mayAsk || priority == Reenters:
			if over, err := w.askAtLast(end); over {
				return err
			}
		default:
			w.hurryFirst()
			w.awaitEvidence(pending)
		}
	}
}

// askAtLast makes an attempt after the wait limit.
func (w *Waiter[C]) askAtLast(end error) (over bool, err error) {
	if err := w.awaitLeftovers(&w.Requests); err != nil {
		return true, err
	}
	o := w.attemptOnce()
	switch {
	case o.Result == Done:
		return true, nil
	case o.Result == Early: // an owner of this client has it
		return true, end
	case o.Result == Throttled:
		return true, fault.EndedBecauseOf(end, w.session.NoCredit(w.params.Key.Name))
	case o.Result == Again, o.Result == Behind, errors.Is(o.Err, fault.ErrNotAcquired): // nothing was sent
		return false, nil
	}
	w.noteAnswer(o)
	w.learn(o)
	return o.Result == Failed, o.Err
}

func (w *Waiter[C]) awaitEvidence(pending <-chan struct{}) {
	select {
	case <-pending:
	case <-w.awake:
	case <-w.Requests.Done():
	}
}

// Contention tells a call that takes several locks whether one of them had another owner. The time
// that an acquisition took does not say so: the server may have been slow.
type Contention struct {
	context.Context
	seen atomic.Bool
}

type contentionKey struct{}

// Value lets ContentionOf find c.
func (c *Contention) Value(key any) any {
	if key == (contentionKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// ContentionOf returns the innermost Contention that ctx is made of, or nil.
func ContentionOf(ctx context.Context) *Contention {
	c, _ := ctx.Value(contentionKey{}).(*Contention)
	return c
}

// Note says that a lock had another owner, also to the calls around this one. c can be nil.
func (c *Contention) Note() {
	if c != nil && !c.seen.Swap(true) {
		ContentionOf(c.Context).Note()
	}
}

// Seen says whether Note was called.
func (c *Contention) Seen() bool { return c.seen.Load() }
