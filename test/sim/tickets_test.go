package sim_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/ticket"
	"github.com/redlatch/redlatch/semaphore"
)

// pass is a ticket, and what has become of it. The simulation's mutex guards its numbers.
type pass struct {
	text, lock string
	owner      string    // under which it has a lock
	ids        []string  // of its permits
	began      time.Time // the call of Detach
	until      time.Time // when a lease can end at the earliest: its own, or that of a Resume

	resumes, releases int // calls that have begun,
	resumed, released int // that have succeeded,
	spent             int // and that were told that they are late
}

// traveller is a lock with tickets.
type traveller interface {
	Resume(ctx context.Context, ticket string, opts ...redlatch.AcquireOption) (*redlatch.Hold, error)
	Release(ctx context.Context, ticket string) error
}

// locksTravel: holds go from process to process, beside workers that use the lock as ever.
func (s *simulation) locksTravel() {
	s.names = []string{lockNames[s.rnd.IntN(4)]}
	servers := s.open(s.names...)
	for range 2 {
		p := s.troupe(servers, nil, repeats((*worker).takeLock), (*worker).receive)
		p.workers[0].steps = s.rnd.IntN(3)
	}
}

func (w *worker) takeLock(ctx context.Context) {
	l := lock{name: w.names[0]}.of(w.p)
	for again := true; again; again = w.one(3) {
		t := w.terms()
		var hold *redlatch.Hold
		w.set(func() { w.waits, w.since = l.name, time.Now() })
		err := w.call(ctx, "lock", func() (err error) { hold, err = l.Lock(ctx, t.opts...); return err })
		w.set(func() { w.waits = "" })
		if err != nil {
			return
		}
		w.use(hold, t)
		ctx = redlatch.WithOwner(ctx, hold.Owner()) // a late request of the last hold can meet the next
	}
}

// use works under a hold of a lock or of permits, and releases it or passes it on.
func (w *worker) use(hold *redlatch.Hold, t terms) {
	if ended := hold.Err(); ended != nil {
		w.p.s.surprise("%s: a hold had ended before its call did: %v", w.name, ended)
	}
	ids := semaphore.IDs(hold)
	w.set(func() {
		if ids != nil {
			w.held = &heldPermits{hold: hold, ids: ids}
		} else {
			w.inside = []*section{{worker: w, lock: w.p.s.targets[0], hold: hold, thread: thread(hold.Owner().String())}}
		}
	})
	ctx, cancel := w.context()
	defer cancel()
	if w.one(4) {
		_ = w.call(ctx, "extend", func() error { return hold.Extend(ctx, w.lease()) })
	}
	w.work(hold)
	if err := hold.Err(); err != nil && t.renewed && w.p.s.peaceful {
		w.p.s.surprise("%s: a renewed hold was lost although nothing went wrong: %v", w.name, err)
	}
	var made *pass
	if w.one(2) {
		made = w.detach(hold)
	}
	w.set(func() { w.held, w.inside = nil, nil })
	if made != nil {
		w.post(made)
		return
	}
	err := w.call(ctx, "unlock", func() error { return hold.Unlock(ctx) })
	if errors.Is(err, redlatch.ErrUnavailable) && w.one(2) {
		w.confirm(hold)
	}
}

// detach returns nil if there is no ticket.
func (w *worker) detach(hold *redlatch.Hold) *pass {
	ctx, cancel := w.context()
	defer cancel()
	lease := w.lease()
	t := &pass{lock: w.p.s.targets[0], ids: semaphore.IDs(hold), began: time.Now(), until: leaseEnd(time.Now(), lease.Milliseconds())}
	if w.call(ctx, "detach", func() (err error) { t.text, err = hold.Detach(ctx, lease); return err }) != nil {
		return nil
	}
	parsed, err := ticket.Parse(t.text)
	if err != nil || hold.Err() == nil {
		w.p.s.surprise("%s: Detach leaves a live hold, or a bad ticket: %v", w.name, err)
		return nil
	}
	t.owner = parsed.Owner().String()
	return t
}

// post tells all processes of a ticket, so that they race for it.
func (w *worker) post(t *pass) {
	w.set(func() { w.p.s.passes = append(w.p.s.passes, t) })
	for _, p := range w.p.s.processes {
		select {
		case p.mail <- t:
		default:
		}
	}
}

// receive is the part of a worker that uses the tickets that come. After a failure it can try
// again.
func (w *worker) receive() {
	for range 8 {
		select {
		case t := <-w.p.mail:
			for tries := w.rnd.IntN(4); tries > 0 && w.redeem(t) != nil; {
				tries--
			}
		case <-time.After(watchdogTimeout):
			return
		case <-w.p.life.Done():
			return
		}
	}
}

func (w *worker) redeem(t *pass) error {
	w.pause([]time.Duration{time.Millisecond, w.pace}[w.rnd.IntN(2)])
	ctx, cancel := w.context()
	defer cancel()
	var l traveller = semaphore.NewExpirable(w.p.clients[0], t.lock)
	if t.ids == nil {
		l = lock{name: t.lock}.member(w.p.clients[0]).(traveller)
	}
	if w.one(3) {
		w.set(func() { t.releases++ })
		err := w.call(ctx, "release ticket", func() error { return l.Release(ctx, t.text) })
		w.set(func() { t.count(&t.released, err) })
		return err
	}
	terms := w.terms()
	w.set(func() {
		t.resumes++
		if end := leaseEnd(time.Now(), terms.lease.Milliseconds()); end.Before(t.until) {
			t.until = end
		}
	})
	var hold *redlatch.Hold
	err := w.call(ctx, "resume", func() (err error) { hold, err = l.Resume(ctx, t.text, terms.opts...); return err })
	w.set(func() { t.count(&t.resumed, err) })
	if err == nil {
		w.set(func() { w.p.s.resumed[thread(hold.Owner().String())] = true })
		w.use(hold, terms)
	}
	return err
}

func (t *pass) count(successes *int, err error) {
	if err == nil {
		*successes++
	} else if errors.Is(err, redlatch.ErrTicketSpent) {
		t.spent++
	}
}

// checkTickets returns how many permits they must have. Nothing is promised of a ticket since whose
// Detach a server has lost or undone something of its lock.
func (s *simulation) checkTickets() (permits int) {
	for _, t := range s.passes {
		if !t.began.After(s.shaken[t.lock]) {
			continue
		}
		// After a lost answer, Release also returns nil for a ticket that was spent.
		if t.resumed > 1 || s.peaceful && t.resumed+t.released > 1 {
			s.failOnce("the ticket %s was resumed %d times, and released %d times", t.owner, t.resumed, t.released)
		}
		if t.resumed == 0 && t.releases == 0 && time.Now().Before(t.until) {
			s.checkUnused(t)
			permits += len(t.ids)
		}
	}
	return permits
}

// checkUnused is for a ticket that still has its lock, or a Resume that will give it back.
func (s *simulation) checkUnused(t *pass) {
	switch {
	case t.spent > 0 && t.resumes == 1:
		s.failOnce("the ticket %s is said to be spent at its first use", t.owner)
	case t.ids != nil:
	case len(s.owners(s.homes(t.lock)[0], t.lock)) == 0:
		s.failOnce("%s is free, and the ticket %s is not used yet", t.lock, t.owner)
	case slices.ContainsFunc(s.inside, func(one *section) bool { return one.lock == t.lock && s.believes(one) }):
		s.failOnce("%s has a holder, and the ticket %s is not used yet", t.lock, t.owner)
	}
}

// isOpen says whether a ticket may still have its lock. A Resume that fails can give it back to one
// that was released meanwhile, as far as the caller of Release knows.
func (s *simulation) isOpen(t *pass) bool {
	gone := t.resumed > 0 || t.released > 0 && t.resumes == 0
	return !gone || !t.began.After(s.shaken[t.lock]) && (t.resumed > 0 || slices.ContainsFunc(s.processes, s.leftEarly))
}

func (s *simulation) isOpenTicket(owner string) bool {
	return slices.ContainsFunc(s.passes, func(t *pass) bool { return t.owner == owner && s.isOpen(t) })
}

// agree says whether two servers have the same of a lock.
func (s *simulation) agree(a, b *host, lock string) bool {
	state := func(h *host) string {
		ttl, _ := h.server.Do("PTTL", lock)
		return fmt.Sprint(ttl, s.owners(h, lock))
	}
	return s.targets == nil || state(a) == state(b) // only themes have tickets
}
