package session

import (
	"context"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/ownership"
)

// Subsystem keeps the state of a session's locks, counters or permits. The session calls each
// subsystem to announce a change of master, to collect statistics, and to shut down.
type Subsystem interface {
	// HandleMasterChange says that some keys have a new master. keyMoved reports which keys.
	HandleMasterChange(keyMoved func(key string) bool)
	// CountsLocked returns the subsystem's current counts. A shutdown waits for Holds and
	// RequestsInDoubt to reach zero, so call Session.WakeDrainLocked when either falls.
	CountsLocked() ActivityCounts
	// HoldsRelocking yields the subsystem's live holds, in any order.
	HoldsRelocking(yield func(Hold) bool)
	// EndHoldsLocked cancels all of the subsystem's holds. The session calls it once, when it closes.
	EndHoldsLocked()
}

// ActivityCounts is a snapshot of the activity of one Subsystem, or of all subsystems together.
type ActivityCounts struct {
	Holds           int // holds that are not released yet
	Waiters         int // calls that wait for a lock, for permits or for a countdown latch
	RequestsInDoubt int // requests with an unknown outcome, which are being resolved in the background
	// ExpiringRequestsInDoubt counts the requests with an unknown outcome whose writes will expire in
	// Redis even without a clean-up by the client.
	ExpiringRequestsInDoubt int
}

// LiveHold describes one current hold. The root package publishes it as HoldInfo, and documents the
// fields there.
type LiveHold struct {
	Kind, Name        string
	Owner             ownership.Owner
	Token             int64
	Since, ValidUntil time.Time
}

// SubsystemOf returns the session's subsystem of type P. makeLocked creates it at the first call,
// so a program pays only for what it uses. makeLocked runs with the client's mutex held, and must
// not start goroutines or requests. The session calls the result only if P implements Subsystem.
func SubsystemOf[P any](s *Session, makeLocked func(*Session) P) P {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for _, p := range s.singletonsByType {
		if found, ok := p.(P); ok {
			return found
		}
	}
	made := makeLocked(s)
	s.singletonsByType = append(s.singletonsByType, made)
	if part, is := any(made).(Subsystem); is {
		s.subsystems = append(s.subsystems, part)
	}
	return made
}

// copySubsystems returns a copy of the list of subsystems, for use without the client's mutex.
func (s *Session) copySubsystems() []Subsystem {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	return slices.Clone(s.subsystems)
}

func (s *Session) activityCountsLocked() (sum ActivityCounts) {
	for _, p := range s.subsystems {
		c := p.CountsLocked()
		sum.Holds += c.Holds
		sum.Waiters += c.Waiters
		sum.RequestsInDoubt += c.RequestsInDoubt
		sum.ExpiringRequestsInDoubt += c.ExpiringRequestsInDoubt
	}
	return sum
}

// Stats returns the summed counts of all subsystems, and the number of subscribed pub/sub channels.
func (s *Session) Stats() (counts ActivityCounts, channels int) {
	s.Mu.Lock()
	counts = s.activityCountsLocked()
	servers := s.Servers
	s.Mu.Unlock()
	if s.LifetimeCtx.Err() != nil {
		// A closed client reports zeros, because it no longer resolves its requests in doubt.
		return ActivityCounts{}, 0
	}
	if servers != nil {
		channels = servers.Channels()
	}
	return counts, channels
}

// HoldChecker is implemented by an ownership.Lock that can report whether owner o still holds it in
// session s. DrainClassOf uses it to recognise a call that runs under a hold.
type HoldChecker interface {
	IsHeldByLocked(s *Session, o ownership.Owner) bool
}

// DrainClassOf returns ClassNested if ctx derives from a live hold of this client, and ClassNewCall
// otherwise. It never returns ClassReentry, because only the lock being acquired can detect a
// re-entry. The caller must not hold the client's mutex.
func (s *Session) DrainClassOf(ctx context.Context) DrainClass {
	outer := ownership.LocksOfEnclosingHolds(ctx)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for lock, owner := range outer {
		if held, ok := lock.(HoldChecker); ok && held.IsHeldByLocked(s, owner) {
			return ClassNested
		}
	}
	return ClassNewCall
}
