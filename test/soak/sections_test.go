//go:build unix

package soak

import (
	"cmp"
	"slices"
)

// section is the time of one owner inside a lock. A run has a million of them, so it is small.
type section struct {
	owner  string // its worker
	shared bool   // a reader
	once   bool   // a single attempt, which never stands back

	called, entered int64 // the call that acquired the lock
	token           int64

	// All of this is 0 if the process was killed. Until is how long the hold was trusted when it
	// was asked before the write.
	wrote, until, left int64
	write              write
	trouble            string // the error of the release

	// The owner was certain of its lock from the one to the other. From is after to if it never
	// was.
	from, to int64
}

// late says that the owner wrote when its hold had ended: it was stopped, or it did not ask.
func (s *section) late() bool { return s.write != unwritten && s.wrote > s.until }

// excludes says whether the two may not be inside together.
func (s *section) excludes(other *section) bool { return !s.shared || !other.shared }

// book has all sections, by lock.
type book struct {
	byLock map[string][]*section
	inside map[string]*section // by worker
}

func newBook() *book {
	return &book{byLock: make(map[string][]*section), inside: make(map[string]*section)}
}

// add takes the records of each worker in their order.
func (b *book) add(r *record) {
	switch r.What {
	case entered:
		s := &section{owner: r.Worker, shared: r.Shared, once: r.Once, called: r.Call, entered: r.At, token: r.Token, from: r.At, to: r.At}
		if r.Until == 0 {
			s.to = r.At - 1
		}
		b.inside[r.Worker] = s
		b.byLock[r.Lock] = append(b.byLock[r.Lock], s)
	case left:
		s := b.inside[r.Worker]
		s.wrote, s.until, s.left, s.write, s.trouble = r.Wrote, r.Until, r.At, r.Write, r.Text
		s.to = max(s.to, min(r.Until, r.Wrote))
	}
}

// sort puts the sections of each lock in the order of their beginnings.
func (b *book) sort() {
	for _, list := range b.byLock {
		slices.SortFunc(list, func(a, b *section) int { return cmp.Compare(a.from, b.from) })
	}
}

// overlap is two owners that were certain of one lock at the same time.
type overlap struct{ first, second *section }

// overlaps finds them among the sections of one lock.
func overlaps(list []*section) (found []overlap) {
	var open []*section
	for _, s := range list {
		if s.from > s.to {
			continue
		}
		open = slices.DeleteFunc(open, func(o *section) bool { return o.to < s.from })
		for _, o := range open {
			if o.excludes(s) {
				found = append(found, overlap{o, s})
			}
		}
		open = append(open, s)
	}
	return found
}

// wait is the time for which an owner waited for a lock that was free.
type wait struct {
	span
	section *section
}

// waits are those of one lock. The end of the sections of killed processes is not known.
func waits(list []*section) (all []wait) {
	var exclusive, shared int64 // the last ends
	for _, s := range list {
		free := exclusive
		if !s.shared {
			free = max(free, shared)
		}
		if free = max(free, s.called); free < s.from {
			all = append(all, wait{span{free, s.from}, s})
		}
		if s.shared {
			shared = max(shared, s.left)
		} else {
			exclusive = max(exclusive, s.left)
		}
	}
	return all
}
