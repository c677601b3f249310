// Package refusal records that a server refuses a command. It does no I/O. Here a refusal is always
// an error reply, and never the reply that a lock is busy. A probe sends a refused command again.
//
// The words of an error do not say whether a server lacks a command, because proxies have too many
// wordings, for passing and lasting causes. So a refusal holds only while the server repeats it:
//
//	None ── refused ──► Doubted ── refused again, and the patience is over ──► Believed
//	  ▲                    │                                                      │
//	  └────────────────────┴────────────── the command works ─────────────────────┘
package refusal

import (
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/reply"
)

// The pause before a believed refusal is probed again is as long as the refusal has lasted, within
// these limits. The pause grows because each refusal is recorded in ACL LOG, and some plans bill
// each command.
const (
	MinPause = time.Second
	MaxPause = time.Minute
)

// State says what the client concludes from the refusals of a command.
type State uint8

// The states.
const (
	None     State = iota // the command is not known to be refused
	Doubted               // the refusal counts as a passing error
	Believed              // the client goes without the command
)

// Is reports whether err is an error reply that may mean that the server lacks or forbids a
// command. A reply that names a passing state, such as LOADING, is no refusal.
func Is(err error) bool {
	r := reply.FromError(err)
	return r.IsReply() && !r.IsKnownTemporary()
}

// Streak holds the consecutive refusals of one command at one server. The zero value has no
// refusal. A Streak is safe for concurrent use.
type Streak struct {
	mu        sync.Mutex // guards the rest
	state     State
	since     time.Time // the time of the first refusal, or else of the first Postpone
	latest    time.Time // the time of the latest refusal
	nextProbe time.Time
}

// Refused records a refusal, and returns the new state. The first refusal is never believed, and
// its probe is due at once. A later refusal is believed if the refusals have lasted for patience.
func (s *Streak) Refused(patience time.Duration) State {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.latest = now
	switch lasted := now.Sub(s.since); {
	case s.state == None:
		s.state = Doubted
		s.since, s.nextProbe = now, now
	case s.state == Doubted && lasted < patience:
		s.nextProbe = now.Add(min(MinPause, patience-lasted))
	default:
		s.state = Believed
		s.pauseLocked(now)
	}
	return s.state
}

// Postpone begins the next pause after a probe that has shown nothing, as when the server did not
// reply. The state stays as it is.
func (s *Streak) Postpone() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.since.IsZero() {
		s.since = now
	}
	s.pauseLocked(now)
}

func (s *Streak) pauseLocked(now time.Time) {
	s.nextProbe = now.Add(min(max(now.Sub(s.since), MinPause), MaxPause))
}

// Clear forgets the refusals, and returns the previous state.
func (s *Streak) Clear() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.state
	s.state = None
	s.since = time.Time{}
	return before
}

// State returns the current state.
func (s *Streak) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// HasLasted reports whether a believed refusal has lasted for d, and the server still repeats it.
// The state alone does not show that, because a server that has died keeps its state.
func (s *Streak) HasLasted(d time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == Believed && s.latest.Sub(s.since) >= d && time.Since(s.latest) < 2*MaxPause
}

// Certain reports whether the refusal err shows that the server lacks or forbids the command: the
// error says so, or the refusals have lasted for MaxPause. Any other refusal may be a passing
// failure of a proxy, and is no reason to give up a command that has worked.
func (s *Streak) Certain(err error) bool {
	return reply.FromError(err).CommandRefused() || s.HasLasted(MaxPause)
}

// NextProbe returns the time until the next probe, which is negative if that time has passed.
// refused is false in the state None, where the command's next use shows a refusal.
func (s *Streak) NextProbe() (in time.Duration, refused bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Until(s.nextProbe), s.state != None
}

// Due reports whether the command is refused, and should be probed now.
func (s *Streak) Due() bool {
	in, refused := s.NextProbe()
	return refused && in <= 0
}

// EndPause makes the next probe due at once.
func (s *Streak) EndPause() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nextProbe = time.Now()
}
