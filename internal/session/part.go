package session

import (
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/ownership"
)

// Part is one thing that a client does with its session: locks, counters or permits.
type Part interface {
	// Rerouted is called when some keys have got another master.
	Rerouted(moved func(key string) bool)
	// CountsLocked has what a shutdown waits for. Call FewerLocked when Holds or InDoubt fall.
	CountsLocked() Counts
	// AppendHolds appends the live holds, in any order.
	AppendHolds(list []Live) []Live
	// EndHoldsLocked is called once, when the session closes.
	EndHoldsLocked()
}

// Counts are what a Part has now. The root package documents the fields.
type Counts struct {
	Holds, Waiters, InDoubt int
	// Expiring are those in doubt that end with a lease which is running.
	Expiring int
}

// Live is a hold that has not ended. The root package documents the fields.
type Live struct {
	Kind, Name        string
	Owner             ownership.Owner
	Token             int64
	Since, ValidUntil time.Time
}

// PartOf returns the session's part of a type, and makes it at the first call. So a program has
// only the parts that it uses. makeLocked must start nothing.
func PartOf[P Part](s *Session, makeLocked func(*Session) P) P {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for _, p := range s.parts {
		if found, ok := p.(P); ok {
			return found
		}
	}
	made := makeLocked(s)
	s.parts = append(s.parts, made)
	return made
}

func (s *Session) allParts() []Part {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return slices.Clone(s.parts)
}

func (s *Session) countsLocked() (sum Counts) {
	for _, p := range s.parts {
		c := p.CountsLocked()
		sum = Counts{sum.Holds + c.Holds, sum.Waiters + c.Waiters, sum.InDoubt + c.InDoubt, sum.Expiring + c.Expiring}
	}
	return sum
}

// Stats counts what all parts have, and the channels where the client listens.
func (s *Session) Stats() (counts Counts, channels int) {
	s.Mu.Lock()
	counts, servers := s.countsLocked(), s.Servers
	s.Mu.Unlock()
	if s.Life.Err() != nil { // what is in doubt then stays so, and nobody works on it
		return Counts{}, 0
	}
	if servers != nil {
		channels = servers.Channels()
	}
	return counts, channels
}

// Holds are the live holds of all parts, in any order.
func (s *Session) Holds() []Live {
	counts, _ := s.Stats()
	list := make([]Live, 0, counts.Holds)
	for _, p := range s.allParts() {
		list = p.AppendHolds(list)
	}
	return list
}

// Held is an ownership.Lock that knows whether an owner still holds it in a session.
type Held interface {
	HeldLocked(s *Session, o ownership.Owner) bool
}

// StandingOf returns the drain class of a call with the context ctx, unless that call is a
// re-entry, which only its lock can tell. The caller must not hold the mutex.
func (s *Session) DrainClassOf(ctx context.Context) DrainClass {
	outer := ownership.HeldLocks(ctx)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for lock, owner := range outer {
		if held, ok := lock.(Held); ok && held.HeldLocked(s, owner) {
			return ClassNested
		}
	}
	return ClassNewCall
}
