package sim_test

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/semaphore"
)

// management is what the driver knows of a semaphore whose total and TTL an operator changes, and
// which the workers make anew when it has ended.
type management struct {
	options []semaphore.Option
	called  resizes // guarded by the simulation's mutex

	// At the last event.

	homes   [2]*host         // of the two keys; zero: the total was not known
	out     int              // how many permits were
	counted map[resizes]bool // each choice of the calls that explains the totals at these homes
	mayEnd  time.Time        // by the TTL of a key and its server's clock; zero: it had none
}

// largestResize is the most that a call sets or adds.
const largestResize = 4

// resizes counts calls of SetPermits and AddPermits by their argument, whatever they have returned.
type resizes struct{ sets, adds [largestResize + 1]int }

func (s *simulation) manage() {
	m := &management{options: []semaphore.Option{semaphore.Total(s.permits.first)}}
	if s.rnd.IntN(2) == 0 {
		m.options = append(m.options, semaphore.IdleAfter(time.Millisecond+s.upTo(watchdogTimeout/3)))
	}
	s.permits.managed = m
}

func (w *worker) expirable() *semaphore.Expirable {
	if m := w.p.s.permits.managed; m != nil {
		return semaphore.NewExpirable(w.p.clients[0], permitsName, m.options...)
	}
	return semaphore.NewExpirable(w.p.clients[0], permitsName)
}

// operate is one call of an operator.
func (w *worker) operate(ctx context.Context) {
	s, sem := w.p.s, w.expirable()
	switch what := w.rnd.IntN(4); {
	case what < 2:
		m, n := s.permits.managed, 1+w.rnd.IntN(largestResize)
		count, call, change := &m.called.adds[n], "add permits", sem.AddPermits
		if what == 0 {
			count, call, change = &m.called.sets[n], "set permits", sem.SetPermits
		}
		w.set(func() { *count++ })
		_ = w.call(ctx, call, func() error { return change(ctx, n) })
	case what == 2 && !s.peaceful && !s.planned: // there, no hold may be lost
		w.releaseByID(ctx, sem)
	default:
		_ = w.call(ctx, "expire", func() error {
			_, err := sem.Expire(ctx, time.Duration(1+w.rnd.IntN(1000))*time.Millisecond)
			return err
		})
	}
}

func (w *worker) releaseByID(ctx context.Context, sem *semaphore.Expirable) {
	var held []semaphore.Permit
	_ = w.call(ctx, "held", func() (err error) { held, err = sem.Held(ctx); return err })
	if len(held) == 0 {
		return
	}
	s, id := w.p.s, held[w.rnd.IntN(len(held))].ID
	w.set(func() { // the release can be pending for long, and the permit can become a ticket's
		s.excused[id], s.shaken[permitsName] = time.Now().Add(time.Hour), time.Now().Add(time.Hour)
	})
	_ = w.call(ctx, "release ids", func() error { return sem.ReleaseIDs(ctx, id) })
}

// tooManyAsRefusal: a call for more than the total is a refusal where the total can be lowered.
func (w *worker) tooManyAsRefusal(err error) error {
	if w.p.s.permits.managed != nil && errors.Is(err, semaphore.ErrExceedsTotal) {
		return redlatch.ErrNotAcquired
	}
	return err
}

// checkTotal: only the operator's calls change the total, each of them once, and nobody gets a
// permit that is not free. Another master, or a semaphore that has ended, begins anew.
func (s *simulation) checkTotal(free, out int) {
	p := s.permits
	m, homes := p.managed, [2]*host{s.homes(permitsName)[0], s.homes(permitsKey)[0]}
	known := m.homes == homes && (m.mayEnd.IsZero() || time.Now().Before(m.mayEnd))
	switch {
	case m.homes != homes: // a call that the new master lacks can count there
		m.counted = map[resizes]bool{{}: true}
	case !known:
	case !m.explain(p.total, free+out):
		s.failOnce("the total was %d, and no call has made it %d: %d are free", p.total, free+out, free)
	case free < 0 && out > m.out && free+out == p.total:
		s.failOnce("%d permits are out, of %d", out, p.total)
	}
	p.total, m.out, m.homes, m.mayEnd = free+out, out, homes, time.Time{}
	for i, key := range []string{permitsKey, permitsName} {
		reply, _ := homes[1-i].server.Do("PTTL", key)
		if ttl, _ := reply.(int64); ttl >= 0 || ttl == -2 && key == permitsName {
			end := time.Now().Add(time.Duration(ttl-1) * time.Millisecond * 9 / 10) // it is rounded, and its clock can be fast
			if m.mayEnd.IsZero() || end.Before(m.mayEnd) {
				m.mayEnd = end
			}
		}
	}
}

// explain says whether calls that have not counted yet lead from one total to the other. Several
// choices can, and only a later total may show which one was true, so it keeps them all.
func (m *management) explain(from, to int) bool {
	if from == to {
		return true
	}
	next := make(map[resizes]bool)
	for counted := range m.counted {
		m.add(next, counted, to-from, largestResize)
		for n := 1; n <= largestResize; n++ { // what comes before the last SetPermits does not matter
			if with := counted; with.sets[n] < m.called.sets[n] {
				with.sets[n]++
				m.add(next, with, to-n, largestResize)
			}
		}
	}
	m.counted = next
	return len(next) > 0
}

// add collects each way to add sum by calls of AddPermits with at most largest.
func (m *management) add(ways map[resizes]bool, counted resizes, sum, largest int) {
	if sum == 0 {
		ways[counted] = true
	}
	for n := 1; n <= min(sum, largest); n++ {
		if with := counted; with.adds[n] < m.called.adds[n] {
			with.adds[n]++
			m.add(ways, with, sum-n, n)
		}
	}
}
