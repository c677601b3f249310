package counter

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// BackgroundRetry is what is left of a call that has returned. It is tried until it succeeds.
type BackgroundRetry struct {
	Done chan struct{} // closed when it has ended

	counter *Counter
	what    string
	began   clock.Instant
	limit   time.Duration
	try     func(context.Context) error
	last    func(error)
	err     error // guarded by the session's mutex: of its last try; nil after a success
}

// Await waits until the background retry has ended or ctx has. It returns why it has not succeeded.
func (r *BackgroundRetry) Await(ctx context.Context) error {
	select {
	case <-r.Done:
	case <-ctx.Done():
	}
	r.counter.Session.Mu.Lock()
	defer r.counter.Session.Mu.Unlock()
	return r.err
}

// runnersAtMost is how many background retries of one master are tried at a time. An outage can
// leave any number. Each runner pauses after a failure, so this also bounds the requests to a
// broken server.
const runnersAtMost = 64

// retries are those of one master, so that a dead one delays only its own. The session's mutex
// guards them. They exist while they have runners.
type retries struct {
	part    *part
	master  *topology.Node     // when they began; nil: it was not known
	untried []*BackgroundRetry // they come first: one that fails for its own reason must not delay them
	failed  []*BackgroundRetry // in the order of their last tries
	runners int
	added   chan struct{} // capacity one: wakes a runner that pauses
}

// Later repeats try in the background until it succeeds, and a shutdown waits for that. It gives up
// after limit. With a limit of 0, it gives up only when the server refuses for good. Replicas, a
// full memory and a refused log-in get as long as a receipt lives. what is for the log. last,
// unless it is nil, is called before the background retry ends.
func (c *Counter) Later(what string, limit time.Duration, try func(context.Context) error, last func(error)) *BackgroundRetry {
	s, p := c.Session, c.part
	r := &BackgroundRetry{
		Done: make(chan struct{}), counter: c, what: what, began: s.Now(), limit: limit, try: try, last: last,
		err: fault.OfRequest(fault.ErrNoAnswer),
	}
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.Life.Err() != nil {
		r.err = fault.ErrClosed
		close(r.Done)
		return r
	}
	master := s.Servers.Master(c.Keys.Counter)
	of := p.retries[master]
	if of == nil {
		of = &retries{part: p, master: master, added: make(chan struct{}, 1)}
		p.retries[master] = of
	}
	p.pending++
	if limit > 0 {
		p.expiring++
	}
	p.waiters.AddOrphanLocked(c.Keys.Counter, r.Done)
	of.untried = append(of.untried, r)
	if of.runners < runnersAtMost {
		of.runners++
		s.GoLocked(of.run)
	} else {
		session.Notify(of.added)
	}
	return r
}

// run tries background retries until none is left. When the client closes, it ends them.
func (of *retries) run() {
	s, rounds := of.part.session, session.NewRounds()
	defer rounds.Due.Stop()
	var err error // of the last try
	for r := of.next(); r != nil; r = of.next() {
		rerouted := s.LayoutChanged()
		switch {
		case s.Life.Err() != nil:
			r.end(fault.ErrClosed)
			continue
		case fault.Retryable(err) && r.overdue(): // in an outage, more can come than are tried
			r.end(err)
			continue
		}
		err = r.try(s.Life)
		rounds.Again(err == nil)
		if !r.goesOn(err) {
			r.end(err)
		} else if more := of.putBack(r, err); !more {
			select {
			case <-rounds.Due.C:
			case <-rerouted:
			case <-of.added:
			case <-s.Life.Done():
			}
		}
	}
}

// next takes a background retry. After nil, the runner must end.
func (of *retries) next() *BackgroundRetry {
	of.part.session.Mu.Lock()
	defer of.part.session.Mu.Unlock()
	for _, queue := range []*[]*BackgroundRetry{&of.untried, &of.failed} {
		if list := *queue; len(list) > 0 {
			r := list[0]
			list[0], *queue = nil, list[1:]
			return r
		}
	}
	of.runners--
	if of.runners == 0 {
		delete(of.part.retries, of.master)
	}
	return nil
}

// putBack says whether there are background retries that were not tried yet.
func (of *retries) putBack(r *BackgroundRetry, err error) (more bool) {
	of.part.session.Mu.Lock()
	defer of.part.session.Mu.Unlock()
	r.err, of.failed = err, append(of.failed, r)
	return len(of.untried) > 0
}

func (r *BackgroundRetry) age() time.Duration { return r.counter.Session.Now().Sub(r.began) }
func (r *BackgroundRetry) overdue() bool      { return r.limit > 0 && r.age() > r.limit }

// goesOn says whether the background retry is tried again after an error.
func (r *BackgroundRetry) goesOn(err error) bool {
	switch {
	case r.overdue():
		return false
	case errors.Is(err, fault.ErrNotReplicated):
		return r.age() < lua.ReceiptLife
	case fault.Retryable(err), r.limit > 0 && fault.FromServer(err):
		return true
	default:
		return isRepairable(err) && r.age() < lua.ReceiptLife
	}
}

// isRepairable reports whether err is a full memory or a refused log-in. Both last too long for a
// call to wait, but often end soon, and a permit that is given up never comes back.
func isRepairable(err error) bool {
	kind := reply.Of(err).Kind
	return kind == reply.OutOfMemory || kind == reply.LoginRefused || kind == reply.LoginNeeded
}

func (r *BackgroundRetry) end(err error) {
	if r.last != nil {
		r.last(err)
	}
	c := r.counter
	s, p := c.Session, c.part
	s.Mu.Lock()
	r.err = err
	p.pending--
	if r.limit > 0 {
		p.expiring--
	}
	p.waiters.RemoveOrphanLocked(c.Keys.Counter, r.Done)
	s.WakeDrainLocked()
	logs := err != nil && (p.gaveUp == 0 || s.Now() > p.gaveUp.Add(time.Second)) // an outage can leave thousands
	if logs {
		p.gaveUp = s.Now()
	}
	s.Mu.Unlock()
	if logs {
		s.Log.Warn("the client has given up "+r.what+"; at most one such case a second is logged",
			"name", c.Name, "kind", c.Kind, "error", fault.Describe(err))
	}
	close(r.Done)
}
