package session

import (
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/topology"
)

// reachGap is the least time between two looks at a master. It bounds the checks of the holds where
// each new connection breaks again.
const reachGap = 50 * time.Millisecond

// Checker is a Part with holds.
type Checker interface {
	// CheckHolds asks soon whether the servers still have the holds of some keys.
	CheckHolds(of func(key string) bool)
}

// Unreachable are the addresses of the masters that do not answer, in order. Before the first
// connection it has the configured servers.
func (s *Session) Unreachable() []string {
	if s.Rejects(ClassReentry) {
		return nil
	}
	select {
	case <-s.connected:
		return s.Outages.unreachable(0)
	default:
		return []string{s.Config.Servers.String()}
	}
}

// watchMasters keeps one goroutine for each master, and logs how the outages go on.
func (s *Session) watchMasters() {
	if !s.awaitFirstConnection() {
		return
	}
	watched := make(map[*topology.Node]context.CancelFunc)
	for {
		changed, masters := s.LayoutChanged(), s.Servers.Masters()
		for n, stop := range watched {
			if !slices.Contains(masters, n) {
				stop()
				delete(watched, n)
			}
		}
		for _, n := range masters {
			if watched[n] == nil {
				var ctx context.Context
				ctx, watched[n] = context.WithCancel(s.Life)
				s.Go(func() { s.watchMaster(ctx, n) })
			}
		}
		var again <-chan time.Time
		outagesLeft := s.Outages.review()
		if s.overloads.review() || outagesLeft {
			again = time.After(time.Second)
		}
		select {
		case <-changed:
		case <-again:
		case <-s.Outages.begun:
		case <-s.Life.Done():
			return
		}
	}
}

// awaitFirstConnection is false if the client was closed before.
func (s *Session) awaitFirstConnection() bool {
	for {
		select {
		case <-s.connected:
			return true
		case <-s.Life.Done():
			return false
		case <-time.After(summaryEvery):
			if failure := s.failure.Load(); failure != nil {
				s.Log.Warn(outageGoesOn, "server", s.Config.Servers.String(), "lasted", s.Now().Sub(0).Round(time.Second), "error", *failure)
			}
		}
	}
}

// watchMaster connects again when a master's connection has ended, also if no request needs it.
// Then it has the holds checked, because the server may have lost its data. It sends nothing to a
// master that is well.
func (s *Session) watchMaster(ctx context.Context, n *topology.Node) {
	rounds := NewRounds()
	defer rounds.Due.Stop()
	if n.Connections() > 0 && !slices.Contains(s.Unreachable(), n.Address()) { // an earlier node can have left that
		rounds.Due.Stop()
	}
	for checked := int64(1); ; {
		select {
		case <-n.Doubts():
		case <-rounds.Due.C:
		case <-ctx.Done():
		}
		if !conn.Sleep(ctx, reachGap) {
			return
		}
		limit, cancel := context.WithTimeout(ctx, s.Timeouts.Command)
		err := n.Reach(limit)
		cancel()
		if ctx.Err() != nil {
			return
		}
		back := s.Outages.reached(n, s.Failed(err))
		rounds.Again(err == nil)
		if err != nil {
			s.Mu.Lock()
			s.fewer.Broadcast() // a shutdown does not wait for a server that is gone
			s.Mu.Unlock()
			continue
		}
		rounds.Due.Stop()
		if now := n.Connections(); back || now != checked {
			checked = now
			n.Window.Forget(s.Now())
			s.checkHolds(n)
		}
	}
}

func (s *Session) checkHolds(on *topology.Node) {
	for _, p := range s.allParts() {
		if checker, is := p.(Checker); is {
			checker.CheckHolds(func(key string) bool { return s.Servers.Master(key) == on })
		}
	}
}

// successorWithin is how long a shutdown hopes for a failover after a master has fallen silent.
const successorWithin = 10 * time.Second

// masterIsGoneLocked says whether a shutdown should give up on some master.
func (s *Session) masterIsGoneLocked() bool {
	patience := s.Config.Timeout
	if s.Servers != nil && s.Servers.MayFailOver() {
		patience = max(patience, successorWithin)
	}
	return len(s.Outages.unreachable(patience)) > 0
}
