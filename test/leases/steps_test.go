package leases_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// theme is what a sequence mostly does. With equal chances for all steps, a hold would seldom be
// alone with its owner, as it must be for a ticket or a hand-off.
type theme int

const (
	nesting theme = iota
	queueing
	detaching
	mixing // no step is favoured
)

func (k kind) themes() []theme {
	themes := []theme{queueing}
	if k.reentry != notDrawn {
		themes = append(themes, nesting)
	}
	if k.detaches {
		themes = append(themes, detaching)
	}
	if k.outages {
		themes = append(themes, mixing)
	}
	if k.reads {
		themes = append(themes, nesting, nesting)
	}
	return themes
}

// step draws one of the steps that are possible now. Each step ends with the judge.
func (s *sequence) step() {
	var possible []func()
	add := func(weight int, applies bool, step func()) {
		if applies {
			possible = append(possible, slices.Repeat([]func(){step}, weight)...)
		}
	}
	often := func(t theme, weight int) int {
		if s.theme == t {
			return 4 * weight
		}
		return weight
	}
	add(5, true, func() { s.sleep(s.between(time.Millisecond, oneOf(s, watchdog/6, watchdog, 3*watchdog))) })
	add(often(queueing, 3), len(s.waiters) < 3, s.wait)
	add(2, s.reads || s.hasPermits(), s.take)
	add(5, s.outages, s.switchOutage)
	add(2, s.outages, s.takeMember)
	if holds := s.holds(); len(holds) > 0 {
		h := oneOf(s, holds...)
		nests := s.reentry != notDrawn && len(h.owner.holds) < 4 && (s.theme == nesting || s.chance(4))
		add(often(nesting, 2), nests, func() { s.reenter(h, s.draw(h)) })
		add(often(nesting, 2), nests, func() { s.nest(h, 1, 0) })
		add(1, nests && s.theme == nesting, func() { s.nest(h, 6, watchdog/8) })
		add(5, true, func() { s.extend(h) })
		add(3, s.hasFaults && h.watched, func() { s.besideRenewal(h) })
		add(often(queueing, 2)+3, true, func() { s.unlock(h) })
		add(often(detaching, 3), s.detaches && s.theme != queueing, func() { s.detach(h) })
	} else {
		add(12, len(s.tickets) == 0, s.take)
	}
	if len(s.tickets) > 0 {
		t := oneOf(s, s.tickets...)
		add(10, true, func() { s.resume(t) })
		add(7, true, func() { s.extendTicket(t) })
		add(3, s.hasPermits(), func() { s.updateLease(t) })
		add(1, true, func() { s.releaseTicket(t) })
	}
	oneOf(s, possible...)()
}

func (s *sequence) sleep(d time.Duration) { s.sleepUntil(nil, d) }

// sleepUntil lets time pass, until a channel is closed at the latest. It also ends at a loss.
func (s *sequence) sleepUntil(event <-chan struct{}, d time.Duration) {
	s.note("up to %v pass", d)
	isLost := func(h *hold) bool { return h.Err() != nil }
	for end := time.Now().Add(d); left(end) > 0 && !slices.ContainsFunc(s.holds(), isLost); {
		select {
		case <-event:
			end = time.Now()
		case <-time.After(min(left(end), lag/2)):
		}
		s.judge()
	}
	s.unlockLost()
}

// besideRenewal delays the next script, which is mostly a renewal, and makes a call meanwhile.
func (s *sequence) besideRenewal(h *hold) {
	s.hadFault = true
	relay, struck, late := oneOf(s, s.relays...), make(chan struct{}), make(chan struct{})
	action := redistest.HoldReply(late)
	if s.chance(2) {
		action = redistest.HoldRequest(late)
	}
	s.slowUntil = never
	s.note("the next script is slow; in its reply: %t", action == redistest.HoldReply(late))
	strike(relay, action, func() {
		close(struck)
		time.AfterFunc(timeout/2, func() { close(late) })
	})
	s.sleepUntil(struck, watchdog/2)
	relay.OnRequest(nil)
	s.slowUntil = time.Now().Add(timeout / 2)
	if h.Err() == nil {
		calls := []func(*hold){s.extend, s.extend, s.unlock}
		if s.reentry != notDrawn {
			calls = append(calls, func(h *hold) { s.reenter(h, s.draw(h)) })
		}
		oneOf(s, calls...)(h)
	}
	s.sleep(timeout)
}

// lease is shorter than the watchdog's, about as long, or much longer. A few end within a request.
func (s *sequence) lease() time.Duration {
	if s.chance(16) {
		return s.between(time.Millisecond, tooShort)
	}
	// Half of the short leases end before a renewal that was planned for the watchdog's lease.
	short := s.between(3*tooShort/2, oneOf(s, watchdog/3, watchdog))
	return oneOf(s, short, s.between(watchdog, 3*watchdog), s.between(time.Minute, time.Hour))
}

// entry is an acquisition that is about to be made.
type entry struct {
	terms
	process process
	reads   bool
	permits int
	wrapped bool // redlatch.With gives the options
}

// draw draws an acquisition under the hold outer, or for a new owner if outer is nil.
func (s *sequence) draw(outer *hold) entry {
	e := entry{process: s.processes[0], permits: 2, wrapped: s.chance(4)}
	if s.theme != queueing || s.chance(6) { // only calls of one process hand a lock off
		e.process, e.permits = oneOf(s, s.processes[:]...), oneOf(s, 1, 2, totalPermits)
	}
	e.reads = s.reads && s.chance(3)
	if outer != nil {
		e.process = outer.owner.process
		e.reads = s.reads && (s.chance(2) || !outer.owner.has(false))
	}
	if s.theme == queueing && !s.chance(3) { // a hand-off without a request needs the defaults
		if s.minHolds && s.chance(4) {
			e.minHold = s.between(tooShort, 2*watchdog)
		}
		return e
	}
	switch dice := s.random.IntN(6); {
	case dice < 2, dice == 2 && outer == nil:
		e.lease = s.lease()
	case dice == 3:
		e.maxHold = s.between(2*tooShort, 2*watchdog)
	}
	if s.minHolds && s.chance(5) {
		e.minHold = s.between(tooShort, 3*watchdog)
	}
	return e
}

func (e entry) String() string {
	return fmt.Sprintf("(reads %t, permits %d, lease %v, MaxHold %v, MinHold %v)", e.reads, e.permits, e.lease, e.maxHold, e.minHold)
}

func (e entry) options() (options []redlatch.AcquireOption) {
	if e.lease > 0 {
		options = append(options, redlatch.WithLease(e.lease))
	}
	if e.maxHold > 0 {
		options = append(options, redlatch.WithMaxHold(e.maxHold))
	}
	if e.minHold > 0 {
		options = append(options, redlatch.WithMinHold(e.minHold))
	}
	return options
}

// locker returns the lock of an acquisition, and the options that its call must still pass.
func (s *sequence) locker(e entry) (redlatch.Locker, []redlatch.AcquireOption) {
	l := s.lock(e.process, e.reads, e.permits)
	if e.wrapped {
		return redlatch.With(l, e.options()...), nil
	}
	return l, e.options()
}

// switchOutage brings the server back that is down, and mostly takes another one down.
func (s *sequence) switchOutage() {
	wasTroubled := s.isTroubled()
	if s.down >= 0 {
		s.note("server %d is up", s.down)
		s.relays[s.down].Up(s)
		s.troubled = time.Now()
	}
	s.hadFault = true
	if s.down >= 0 && s.chance(2) {
		s.down = -1
		return
	}
	s.down = s.random.IntN(len(s.servers))
	s.note("server %d is down", s.down)
	for _, h := range s.holds() { // only a hold with both other members can still be renewed
		lacks := func(m member) bool { return m.server != s.down && left(s.end(m, h.claim)) < watchdog/2 }
		if wasTroubled || slices.ContainsFunc(s.members, lacks) {
			h.owner.spared = never
		}
	}
	for _, w := range s.waiters {
		w.outage = true
	}
	s.relays[s.down].Down()
}

// takeMember lets a stranger take a single member of a RedLock for a while, if that member is free.
func (s *sequence) takeMember() {
	m, lease := oneOf(s, s.members...), s.between(time.Second, 3*watchdog)
	s.call(s.Context(), fmt.Sprintf("a stranger tries server %d for %v", m.server, lease), func(ctx context.Context) error {
		_, err := rlock.New(s.processes[1][m.server], m.name).TryLock(ctx, redlatch.WithLease(lease))
		return err
	})
	s.settle()
}
