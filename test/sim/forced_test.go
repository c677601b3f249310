package sim_test

import (
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/ref"
)

// forcedHandOff is counted among the calls, to show that the schedules reach it.
const forcedHandOff = "forced unlock after a local hand-off"

// handOffsAreForced: an operator forces a lock open again and again, while two processes hand it
// off among their workers. Half of the schedules have no other fault. In those, the result of each
// Unlock must tell whether the server still had the lock.
func (s *simulation) handOffsAreForced() {
	const ms = time.Millisecond
	name, servers := oneOf(s.world, "order:plain", "order:read-write"), s.singleServers
	if s.rnd.IntN(2) == 0 {
		s.stage(1, name)
	} else {
		servers = s.buildServers(false)
		s.peaceful, s.planned, s.told, s.names = false, false, true, []string{name}
		s.meddleWithScripts()
	}
	s.targets = s.names
	s.forced = make(map[string]bool)
	s.configure = func(c *config.Config) { c.HandOffLimit, c.HandOffWindow = config.DefaultHandOffLimit, 500*ms }
	for range 2 {
		p := s.cast(3+s.rnd.IntN(3), func(w *worker) {
			for steps := 8; steps > 0 && w.p.life.Err() == nil; steps-- {
				w.holdBriefly(lock{name: name}.of(w.p))
			}
		})
		p.servers, p.distance = servers(p), s.upTo(3*ms)
	}
	// Count from the first hold, because clients take a while to open.
	var force func()
	left := 5
	force = func() {
		if len(s.inside) > 0 {
			left--
			s.forceUnlock(name)
		}
		if left > 0 && time.Since(s.began) < 2*watchdogTimeout {
			s.after(s.upTo(60*ms), force)
		}
	}
	s.after(0, force)
}

// forceUnlock does what Redisson's forceUnlock does.
func (s *simulation) forceUnlock(name string) {
	home := s.homes(name)[0]
	s.mu.Lock()
	for _, owner := range s.owners(home, name) {
		s.forced[thread(owner.(string))] = true
	}
	if slices.ContainsFunc(s.inside, func(one *section) bool { return ref.InternalOf(one.hold).Owner().LocalHandOffs > 0 }) {
		s.calls[forcedHandOff]++
	}
	s.mu.Unlock()
	s.removeLock(home, name)
	prefix, message := config.ChannelPrefix, "0"
	if name == "order:read-write" {
		prefix, message = config.RWChannelPrefix, "1"
	}
	_, _ = home.server.Do("PUBLISH", config.Prefixed(prefix, name), message)
}

// noteReturns finds the owners that have acquired the lock again since it was forced open.
func (s *simulation) noteReturns() {
	if len(s.forced) == 0 {
		return
	}
	for _, owner := range s.owners(s.homes(s.names[0])[0], s.names[0]) {
		if of := thread(owner.(string)); s.forced[of] {
			s.forced[of] = false
		}
	}
}

func (w *worker) holdBriefly(l lock) {
	s := w.p.s
	hold, err := l.Lock(w.p.life)
	s.result(w, "lock", err)
	if err != nil {
		return
	}
	of := thread(hold.Owner().String())
	w.set(func() { w.inside = []*section{{w, l.name, false, hold, of, false}} })
	w.pause(3 * time.Millisecond)
	var gone, wasForced bool
	w.set(func() { w.inside, gone = nil, s.forced[of] })
	err = w.call(w.p.life, "unlock", func() error { return hold.Unlock(w.p.life) })
	w.set(func() { _, wasForced = s.forced[of] })
	switch lost := errors.Is(err, redlatch.ErrLost); {
	case !s.peaceful:
	case gone && !lost:
		s.surprise("%s: the lock was forced open, but Unlock returned %v", w.name, err)
	case lost && !wasForced:
		s.surprise("%s: a healthy hold: %v", w.name, err)
	}
}
