package counter

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/wait"
	"github.com/redlatch/redlatch/lua"
)

// part has what the counters of one client share: waiters, receipts and errands.
type part struct {
	session        *session.Session
	refusedMessage sync.Once
	neverSet       sync.Once

	// Guarded by the session's mutex.

	waiters   *wait.Queues[*waiter]
	unused    []lua.Receipt // no request has them, and none of theirs can still run
	receipts  int           // how many there are
	errands   int
	reminders map[string]reminder // by the counter's key
	gaveUp    time.Duration       // when that was logged last
}

func newPart(s *session.Session) *part {
	return &part{session: s, waiters: wait.NewQueues[*waiter](s), reminders: make(map[string]reminder)}
}

// Rerouted is part of session.Part. The waiters ask and listen at the new master.
func (p *part) Rerouted(moved func(key string) bool) {
	p.session.Mu.Lock()
	defer p.session.Mu.Unlock()
	p.waiters.WakeLocked(moved)
}

// CountsLocked is part of session.Part.
func (p *part) CountsLocked() session.Counts {
	return session.Counts{Waiters: p.waiters.WaitersLocked(), InDoubt: p.errands}
}

// AppendHolds is part of session.Part. A counter has no holds.
func (*part) AppendHolds(list []session.Live) []session.Live { return list }

// EndHoldsLocked is part of session.Part.
func (*part) EndHoldsLocked() {}

// takeReceipt takes the one that was used last, so that few keys are in use.
func (p *part) takeReceipt() lua.Receipt {
	p.session.Mu.Lock()
	defer p.session.Mu.Unlock()
	if last := len(p.unused) - 1; last >= 0 {
		r := p.unused[last]
		p.unused = p.unused[:last]
		return r
	}
	p.receipts++
	return lua.Receipt{Name: p.session.ID + ":" + strconv.Itoa(p.receipts)}
}

func (p *part) returnReceipt(r lua.Receipt) {
	p.session.Mu.Lock()
	defer p.session.Mu.Unlock()
	p.unused = append(p.unused, r)
}

// Errand is work that goes on in the background.
type Errand struct {
	Done chan struct{} // closed when it has ended
	err  error         // guarded by the session's mutex: of its last try; nil after a success
	mu   *session.Mutex
}

// Await waits until the errand has ended or ctx has. It returns why it has not succeeded.
func (e *Errand) Await(ctx context.Context) error {
	select {
	case <-e.Done:
	case <-ctx.Done():
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}

// Later repeats try in the background until it succeeds, and a shutdown waits for that. It gives up
// when the server refuses for good, and after limit, unless that is 0. Replicas get as long as a
// receipt lives. what is for the log. last, unless it is nil, is called before the errand ends.
func (c *Counter) Later(what string, limit time.Duration, try func(context.Context) error, last func(error)) *Errand {
	s := c.Session
	e := &Errand{Done: make(chan struct{}), err: fault.OfRequest(fault.ErrNoAnswer), mu: &s.Mu}
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.Life.Err() != nil {
		e.err = fault.ErrClosed
		close(e.Done)
		return e
	}
	c.part.errands++
	s.GoLocked(func() {
		err := c.repeat(e, limit, try)
		if last != nil {
			last(err)
		}
		c.endErrand(e, what, err)
	})
	return e
}

func (c *Counter) repeat(e *Errand, limit time.Duration, try func(context.Context) error) error {
	s, rounds, began := c.Session, session.NewRounds(), c.Session.Now()
	defer rounds.Due.Stop()
	for rerouted := s.LayoutChanged(); ; rounds.Again(false) {
		select {
		case <-rounds.Due.C:
		case <-rerouted:
		case <-s.Life.Done():
			return fault.ErrClosed
		}
		rerouted = s.LayoutChanged()
		err := try(s.Life)
		lasted := s.Now() - began
		helps := fault.Retryable(err) || errors.Is(err, fault.ErrNotReplicated) && lasted < lua.ReceiptLife
		if !helps || limit > 0 && lasted > limit {
			return err
		}
		s.Mu.Lock()
		e.err = err
		s.Mu.Unlock()
	}
}

func (c *Counter) endErrand(e *Errand, what string, err error) {
	s, p := c.Session, c.part
	s.Mu.Lock()
	e.err = err
	p.errands--
	s.FewerLocked()
	logs := err != nil && (p.gaveUp == 0 || s.Now() > p.gaveUp+time.Second) // an outage can leave thousands
	if logs {
		p.gaveUp = s.Now()
	}
	s.Mu.Unlock()
	if logs {
		s.Log.Warn("the client has given up "+what+"; at most one such case a second is logged",
			"name", c.Name, "kind", c.Kind, "error", fault.Describe(err))
	}
	close(e.Done)
}
