package sim_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/redlatch/redlatch/config"
)

const (
	// crowdSize is how many further workers come in a peak. They are enough to fill a window that
	// slow replies have cut, and few enough to keep the schedule cheap.
	crowdSize = 32
	// arriveWithin is long enough that most of the crowd comes after the window's first cut.
	arriveWithin = 3 * commandTimeout
)

// peak lets a master run only some scripts a second, while a crowd of further workers comes to one
// process. The crowd's locks are in the slot of a lock that the other workers use, so all these
// calls share a window.
func (s *simulation) peak(length time.Duration) {
	used := s.targets
	if used == nil {
		used = s.processes[0].workers[0].names
	}
	name := used[s.rnd.IntN(len(used))]
	homes := s.homes(name)
	h := homes[s.rnd.IntN(len(homes))]
	length += arriveWithin
	s.extendFaults(length)
	h.load.perScript = 20*time.Millisecond + s.upTo(30*time.Millisecond)
	h.load.ends = latest(h.load.ends, time.Now().Add(length))
	s.log("%s needs %v for each script, for %v", h.name, h.load.perScript, length)
	s.addCrowd(name)
}

// addCrowd starts workers that each take one step. Each has a lock of its own, because only the
// first waiter of a lock asks for a credit.
func (s *simulation) addCrowd(beside string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	working := slices.DeleteFunc(slices.Clone(s.processes), func(p *process) bool { return !p.worksLocked() })
	if len(working) == 0 {
		return
	}
	p := working[s.rnd.IntN(len(working))]
	for i := range crowdSize {
		name := config.Suffixed(beside, "crowd:"+strconv.Itoa(i))
		if !slices.Contains(s.names, name) {
			s.names = append(slices.Clip(s.names), name)
		}
		w := &worker{
			p: p, name: fmt.Sprintf("worker %d.%d", p.number, len(p.workers)), names: []string{name},
			rnd: rand.New(rand.NewPCG(s.rnd.Uint64(), 3)), steps: 1, pace: arriveWithin,
		}
		w.leads = w
		p.workers = append(p.workers, w)
		p.crowd.Go(w.run)
	}
}

// load is a server's queue of scripts during a peak.
type load struct {
	perScript time.Duration
	ends      time.Time // of the peak; what is still queued then runs at once
	busyUntil time.Time
}

// schedule queues the bytes that a client has just sent, and returns when the server gets to them.
// Outside of a peak that time has passed.
func (l *load) schedule(sent []byte) time.Time {
	if now := time.Now(); now.Before(l.ends) {
		scripts := bytes.Count(sent, []byte("\r\nEVAL"))
		l.busyUntil = latest(l.busyUntil, now).Add(time.Duration(scripts) * l.perScript)
	}
	if l.busyUntil.After(l.ends) {
		l.busyUntil = l.ends
	}
	return l.busyUntil
}
