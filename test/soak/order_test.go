//go:build unix

package soak

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/testkit/linear"
)

// windowLength is about how many sections are judged together. The time for more grows faster than
// their number, and a window in which data was lost can't be judged.
const windowLength = 4

// window is a part of a lock's history. Another part begins while an owner is surely inside alone:
// then the state of the lock is known, and each call can be assigned to one of the two.
type window struct {
	from, to int64
	sections []*section
}

// windows cuts the sections of one lock. The owner between two windows is in both.
func windows(list []*section) (all []window) {
	w := window{to: math.MaxInt64}
	owners := make(map[string]bool)
	for _, s := range list {
		w.sections = append(w.sections, s)
		owners[s.owner] = true
		if s.shared || s.from >= s.to || len(w.sections) < windowLength && len(owners) < linear.MaxOwners-1 {
			continue
		}
		w.to = s.from
		all = append(all, w)
		w = window{from: s.from, to: math.MaxInt64, sections: []*section{s}}
		owners = map[string]bool{s.owner: true}
	}
	if len(w.sections) > 0 {
		all = append(all, w)
	}
	return all
}

// span is the time of all calls in the window.
func (w window) span() span {
	all := span{math.MaxInt64, 0}
	for _, s := range w.sections {
		all = span{min(all.from, s.called), max(all.to, s.entered, s.left)}
	}
	return all
}

// check says whether one lock of this kind can have let in and out these owners. A hold that ended
// by itself was released at some time after its owner was last certain of it.
func (w window) check(kind int) error {
	model := linear.Plain
	switch kind {
	case fenced:
		model = linear.Fenced
	case readWrite:
		model = linear.ReadWrite
	}
	h := new(linear.History)
	var owners seats
	at := func(ns int64) time.Time { return time.Unix(0, min(max(ns, w.from), w.to)) }
	for _, s := range w.sections {
		begin, end := s.to, s.left
		if s.from > s.to { // it may have ended before the owner knew of it
			begin = s.called
		}
		if s.trouble != "" || s.left == 0 {
			end = w.to
		}
		owner := owners.take(s, end)
		if owner < 0 {
			return linear.ErrUndecided
		}
		side := linear.Whole
		switch {
		case kind != readWrite:
		case s.shared:
			side = linear.Read
		default:
			side = linear.Write
		}
		h.Add(linear.Call{Act: linear.Acquire, Side: side, Owner: owner}, linear.Answer{OK: true, Token: s.token}, at(s.called), at(s.entered))
		if s.from == w.to { // the rest is in the next window
			continue
		}
		h.Add(linear.Call{Act: linear.Release, Side: side, Owner: owner}, linear.Answer{OK: true}, at(begin), at(end))
	}
	if err := h.Check(model, 10*time.Second); err != nil {
		return fmt.Errorf("%d sections from %d to %d: %w", len(w.sections), w.from, w.to, err)
	}
	return nil
}

// seat is one of the numbers that package linear has for owners. It is free when the last section
// of its worker has ended.
type seat struct {
	worker string
	until  int64
}

type seats []seat

// take returns the number for a section, or -1 if too many owners may be inside at a time.
func (all *seats) take(s *section, until int64) int {
	i := slices.IndexFunc(*all, func(one seat) bool { return one.worker == s.owner })
	if i < 0 {
		i = slices.IndexFunc(*all, func(one seat) bool { return one.until < s.called })
	}
	if i < 0 {
		if i = len(*all); i == linear.MaxOwners {
			return -1
		}
		*all = append(*all, seat{})
	}
	(*all)[i] = seat{s.owner, until}
	return i
}
