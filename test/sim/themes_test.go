package sim_test

import (
	"bytes"
	"context"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
)

// themes are the schedules of semaphores, the latch and tickets. They have all faults, and all
// topologies but that of red locks.
var themes = []story{(*simulation).permitsAreShared, (*simulation).locksTravel, (*simulation).callsCount}

// open makes the servers of a theme. Half of those with faults have a meddler.
func (s *simulation) open(targets ...string) (servers func(*process) []config.Servers) {
	s.targets, servers = targets, s.buildServers(false)
	if !s.peaceful && !s.planned && s.rnd.IntN(2) == 0 {
		s.meddleWithScripts()
	}
	return servers
}

// meddleWithScripts loses or delays single scripts and their replies. A request is under way for a
// millisecond, so a fault at a random time seldom hits one.
func (s *simulation) meddleWithScripts() {
	const during, longest = 2 * watchdogTimeout, 5 * commandTimeout
	s.extendFaults(during + longest)
	s.meddle = func(c *conn, sent []byte) {
		if time.Since(s.began) > during || !bytes.Contains(sent, []byte("EVAL")) || s.rnd.IntN(8) != 0 {
			return
		}
		way, delay, breaks := &c.toServer, s.upTo(longest), s.rnd.IntN(3) != 0
		if s.rnd.IntN(2) == 0 {
			way = &c.toClient
		}
		s.log("%d is late by %v; its request: %v; it breaks off: %v", c.id, delay, way == &c.toServer, breaks)
		way.held = latest(way.held, time.Now().Add(delay))
		if breaks {
			s.breakOff(c)
		}
	}
}

// troupe adds a process with a worker for each part.
func (s *simulation) troupe(servers func(*process) []config.Servers, parts ...func(*worker)) *process {
	p := s.cast(len(parts), nil)
	p.servers, p.mail = servers(p), make(chan *pass, 100)
	pace := time.Duration([]int{10, 300, 300, 1000}[s.rnd.IntN(4)]) * time.Millisecond
	for i, w := range p.workers {
		w.part, w.pace, w.names, w.busy = parts[i], pace, s.names, make(chan struct{}, 1)
	}
	return p
}

// repeats is the part of a worker that does something a few times.
func repeats(do func(*worker, context.Context)) func(*worker) {
	return func(w *worker) {
		for steps := 2 + w.rnd.IntN(4); steps > 0 && w.p.life.Err() == nil; steps-- {
			w.pause(w.pace)
			ctx, cancel := w.context()
			do(w, ctx)
			cancel()
		}
	}
}

// terms are those of a hold.
type terms struct {
	opts    []redlatch.AcquireOption
	lease   time.Duration // the first one
	renewed bool          // by the watchdog, for ever
}

func (w *worker) terms() terms {
	switch lease := w.lease(); w.rnd.IntN(6) {
	case 0, 1:
		return terms{[]redlatch.AcquireOption{redlatch.WithLease(lease)}, lease, false}
	case 2:
		return terms{[]redlatch.AcquireOption{redlatch.WithMaxHold(lease)}, min(lease, watchdogTimeout), false}
	default:
		return terms{nil, watchdogTimeout, true}
	}
}

// wish is what a worker waits for at a semaphore or a latch.
type wish struct {
	name    string // empty: nothing
	permits int
}

// await makes a call that waits.
func (w *worker) await(limit context.Context, call string, wanted wish, do func() error) error {
	w.set(func() { w.wish = wanted })
	defer w.set(func() { w.wish = wish{} })
	return w.call(limit, call, do)
}

// checkAsleep finds workers that go on waiting although they could be served.
func (s *simulation) checkAsleep(what string, within time.Duration, served func(wish) bool) {
	for _, p := range s.processes {
		for _, w := range p.workers {
			sleeps := w.name + " sleeps beside " + what
			if _, was := s.lasting[sleeps]; was { // until this event, which can be the end of its call
				s.mustEnd(sleeps, within, true)
			}
			s.mustEnd(sleeps, within, !p.killed && w.wish.name != "" && served(w.wish))
		}
	}
}
