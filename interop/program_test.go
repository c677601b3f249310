package interop

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"
)

// program is some calls of four owners on one lock. Each participant runs the same program.
type program struct {
	kinds []kind // one kind, or the two sides of a read/write lock
	steps []step
}

// step is one call of one owner, or something that happens to the lock on the server.
type step struct {
	owner int
	side  int // index of the program's kind
	call  string
	lease time.Duration
}

const (
	callTry      = "try lock"
	callTryBrief = "try lock for a moment" // long enough to enter a fair lock's queue
	callWait     = "wait for the lock"     // in the background, until the lock is free
	callUnlock   = "unlock"
	callForce    = "force unlock"
	callCount    = "hold count"
	callLocked   = "is locked"
	callExpire   = "let the lock expire" // by the server

	// Random programs do not have these.
	callLower       = "unlock, and still hold it"
	callAwaitExpiry = "wait until it has expired"

	ownersOfProgram = 4
)

func (s step) acquires() bool {
	return s.call == callTry || s.call == callTryBrief || s.call == callWait
}

func (p program) describe(s step) string {
	if s.call == callExpire {
		return s.call
	}
	text := fmt.Sprintf("owner %d: %s: %s", s.owner, p.kinds[s.side].name, s.call)
	if s.lease > 0 {
		text += ", lease " + s.lease.String()
	}
	return text
}

// programKinds are the kinds that programs are about, as far as this Redisson has them.
func programKinds() [][]kind {
	list := [][]kind{{plain}, {spin}, {fair}, {read, write}}
	if javaIs(3, 19) {
		list = append(list, []kind{fenced})
	}
	if javaIs(4, 4) {
		list = append(list, []kind{nonReentrant}, []kind{nonReentrantFair})
	}
	return list
}

// drawProgram makes a random program in which every call ends: a later step lets each waiter in.
func drawProgram(t *rapid.T) program {
	p := program{kinds: rapid.SampledFrom(programKinds()).Draw(t, "kinds")}
	m := newModel(p.kinds)
	for range rapid.IntRange(1, 14).Draw(t, "length") {
		s := m.draw(t)
		m.apply(s)
		p.steps = append(p.steps, s)
	}
	for m.count > 0 {
		s := step{owner: m.holder, call: callUnlock}
		m.apply(s)
		p.steps = append(p.steps, s)
	}
	return p
}

// model knows who holds an exclusive, reentrant lock, and who waits for it. It does not know this
// of other locks. So nobody waits for them in the background.
type model struct {
	known   bool
	kinds   []kind
	holder  int
	count   int // of the holder's entries
	waiting []int
}

func newModel(kinds []kind) *model {
	reentrant := kinds[0].name != nonReentrant.name && kinds[0].name != nonReentrantFair.name
	return &model{known: len(kinds) == 1 && reentrant, kinds: kinds}
}

func (m *model) draw(t *rapid.T) step {
	s := step{
		owner: rapid.IntRange(0, ownersOfProgram-1).Draw(t, "owner"),
		side:  rapid.IntRange(0, len(m.kinds)-1).Draw(t, "side"),
	}
	if slices.Contains(m.waiting, s.owner) { // it is in a call
		s.owner = m.holder
	}
	s.call = rapid.SampledFrom(m.possible(s.owner)).Draw(t, "call")
	if s.acquires() {
		s.lease = rapid.SampledFrom([]time.Duration{0, 0, 20 * time.Second, time.Minute}).Draw(t, "lease")
	}
	return s
}

// possible are the calls that the owner can make now. Some are there more often, to be drawn more
// often.
func (m *model) possible(owner int) []string {
	calls := []string{
		callTry, callTry, callTry, callUnlock, callUnlock, callUnlock, callForce, callCount, callLocked, callTryBrief,
	}
	if len(m.waiting) == 0 { // no message tells a waiter that a lock has expired
		calls = append(calls, callExpire)
	}
	most := 1 // which of several waiters is first depends on chance, unless they are in a queue
	if m.kinds[0].name == fair.name {
		most = 2
	}
	if m.known && m.count > 0 && m.holder != owner && len(m.waiting) < most {
		calls = append(calls, callWait, callWait)
	}
	return calls
}

// apply changes the model as the step changes the lock. It says whether the step lets a waiter in,
// who is the holder then.
func (m *model) apply(s step) (letIn bool) {
	if !m.known {
		return false
	}
	switch s.call {
	case callTry, callTryBrief:
		if m.count == 0 || m.holder == s.owner {
			m.holder = s.owner
			m.count++
		}
	case callWait:
		m.waiting = append(m.waiting, s.owner)
	case callUnlock:
		if m.count > 0 && m.holder == s.owner {
			m.count--
		}
	case callForce, callExpire:
		m.count = 0
	}
	if m.count > 0 || len(m.waiting) == 0 {
		return false
	}
	m.holder, m.count, m.waiting = m.waiting[0], 1, m.waiting[1:]
	return true
}

// outcome is what a step of a program has led to. Owners and the lock have the same names in the
// outcomes of all participants.
type outcome struct {
	answer   string
	letIn    bool // a waiter
	messages []string
	state    redisState
	age      time.Duration // of the run, when it had looked at the state
}

// differsFrom says in what this outcome differs from Java's, "" for in nothing. Some may differ.
func (o outcome) differsFrom(java outcome, may allowance) string {
	if o.answer != java.answer && !may.answer {
		return fmt.Sprintf("it answered %q, and Java %q", o.answer, java.answer)
	}
	own, javas := strings.Join(o.messages, ", "), strings.Join(java.messages, ", ")
	if own != javas && !may.messages {
		return fmt.Sprintf("it published [%s], and Java [%s]", own, javas)
	}
	return o.state.differsFrom(java.state, may.ttl+max(o.age, java.age))
}
