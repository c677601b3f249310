package interop

import (
	"maps"
	"strconv"
	"strings"
	"time"
)

// difference is one between the languages that is meant. The comparison of random programs allows
// it in the steps to which it applies, and nothing else.
type difference struct {
	what, why string
	applies   func(s comparedStep) bool // nil: outcomes do not show it
	allows    allowance
}

// allowance is what may differ in a step.
type allowance struct {
	answer, messages bool
	ttl              time.Duration // by how much TTLs may differ
}

// comparedStep is a step of a program with what it led to in Java and with other participants.
type comparedStep struct {
	step
	kind        kind
	java, other outcome
	free        bool // there was no lock before the step
	leases      javaLeases
}

func (s comparedStep) releases(kinds ...kind) bool {
	return s.call == callUnlock && s.isOf(kinds...)
}

func (s comparedStep) isOf(kinds ...kind) bool {
	for _, k := range kinds {
		if k.name == s.kind.name {
			return true
		}
	}
	return false
}

var differences = []difference{
	{
		what: "an entry without a lease, or a release that leaves the lock held, sets the TTL to the watchdog timeout; " +
			"in Java to the lease of an earlier entry, if the lock object has had one since its last full or failed release",
		why:     "Redisson 4.7.0 keeps the lease in a field of the lock object, which all its threads share",
		applies: func(s comparedStep) bool { return s.leases.inherited },
		allows:  allowance{ttl: time.Hour},
	},
	{
		what: "a re-entry and its release never shorten the lease of an outer hold; in Java they set their own lease",
		why:  "a helper's short lease would end the hold around it",
		applies: func(s comparedStep) bool {
			return s.leases.reentered && s.leases.long && s.other.state.lockTTL() > s.java.state.lockTTL()
		},
		allows: allowance{ttl: time.Hour},
	},
	{
		what:    "a renewal never shortens a lease; in Java the next one cuts a longer lease to the watchdog timeout",
		why:     "a renewal that arrives late must not shorten a lease that was given since",
		applies: func(s comparedStep) bool { return s.leases.cut },
		allows:  allowance{ttl: time.Hour},
	},
	{
		what: "a lease of 20 s becomes 30 s at another moment than in Java, if the owner has an entry that is renewed; " +
			"in Java also if it had such an entry before, which ended by expiry or by force",
		why:     "Java renews all locks at one time, and sees then what has ended; Go renews each lock a third of its lease after it was set",
		applies: func(s comparedStep) bool { return s.leases.renewed && s.leases.given },
		allows:  allowance{ttl: usualTTL + 10*time.Second},
	},
	{
		what:    "a release of a fair lock that nobody holds is refused; in Java it succeeds, and can publish",
		why:     "the holder of a hold that has ended learns this, whatever the server replies (wire-protocol.md §14)",
		applies: func(s comparedStep) bool { return s.releases(fair, nonReentrantFair) && s.free },
		allows:  allowance{answer: true, messages: true},
	},
	{
		what:    "a release without a hold sends nothing, and one of a hold that has ended wakes the waiters; in Java that depends on the kind of lock",
		why:     "an owner without a Hold has nothing to release, and waiters may sleep for the lock's old TTL",
		applies: func(s comparedStep) bool { return s.call == callUnlock && s.other.answer == errNotHeld.Error() },
		allows:  allowance{messages: true},
	},
	{
		what: "a reader that asks for the write side is refused with a reason; in Java it is not let in",
		why:  "it would wait for ever",
		applies: func(s comparedStep) bool {
			return s.isOf(write) && s.other.answer == errRefused.Error() && s.java.answer == "false"
		},
		allows: allowance{answer: true},
	},
	{
		what:    "a writer that keeps read holds wakes the waiters when it releases; in Java they sleep until the TTL ends",
		why:     "other readers may enter then (wire-protocol.md §6)",
		applies: func(s comparedStep) bool { return s.releases(write) },
		allows:  allowance{messages: true},
	},
	{
		what:    "a release of the write side publishes a 0 after the 1; in Java it publishes the 1 alone",
		why:     "a waiter in Java that is about to sleep misses a 1, and would sleep until the TTL ends",
		applies: func(s comparedStep) bool { return s.releases(write) || s.call == callForce && s.isOf(write) },
		allows:  allowance{messages: true},
	},
	{
		what:    "a waiter that leaves the queue of a free fair lock wakes the next one; in Java the next one sleeps on",
		why:     "the message that woke the leaving waiter would be lost",
		applies: func(s comparedStep) bool { return s.call == callTryBrief && s.isOf(fair, nonReentrantFair) },
		allows:  allowance{messages: true},
	},
	{
		what: "a release that hands the lock to a waiter of the same process publishes nothing; in Java it publishes",
		why:  "the lock was never free: nobody else could have taken it (config.HandOffLimit)",
		applies: func(s comparedStep) bool {
			return s.call == callUnlock && s.other.letIn && len(s.other.messages) == 0
		},
		allows: allowance{messages: true},
	},
	{
		what:    "a release of a read/write lock that is gone is refused; in Java it succeeds",
		why:     "Redisson before 3.44 does not check this",
		applies: func(s comparedStep) bool { return s.releases(read, write) && s.free && !javaIs(3, 44) },
		allows:  allowance{answer: true},
	},
	{
		what: "the read side is locked while the owner of the write side holds it, too; in Java it is not",
		why:  "Redisson before 3.24 looks at the mode of the lock alone",
		applies: func(s comparedStep) bool {
			return s.call == callLocked && s.isOf(read) && s.java.answer == "false" && !javaIs(3, 24)
		},
		allows: allowance{answer: true},
	},
	{
		what: "a lock under a name that has a lock of another kind is refused, and the error says what is there; in Java it waits, or enters beside the holder",
		why:  "nothing keeps out a reader beside the holder of a plain lock; config.Config.SkipKindCheck behaves as Java",
	},
	{
		what: "a token is at least the server's time in microseconds; in Java it is the former token plus one",
		why:  "a counter that was lost must not give a token again; the programs begin with a counter that is ahead of the clock",
	},
	{
		what: "a re-entry of a fenced lock keeps its owner's token; in Java it gets the counter's new value",
		why:  "a gate that has seen the greater token would refuse the outer hold; the counter grows in both languages",
	},
	{
		what: "an owner's read holds have one marker, which has the longest of their leases; in Java each hold has one",
		why:  "Redisson keeps writers out while one of an owner's markers is there, so one says the same; see withOneMarker",
	},
	{
		what: "after a forced release, Java can have more markers left of owners that do not read any more, until their leases end",
		why:  "a forced release deletes the lock alone, and Java had one marker for each hold; they lock nothing",
	},
	{
		what: "Java writes redisson_unlock_latch keys at each release and deletes them right after",
		why:  "each latch belongs to one request of one client; Go writes one only after a lost reply (wire-protocol.md §1)",
	},
}

// usualTTL is by how much TTLs may always differ, beside the time that a run has taken so far.
const usualTTL = 3 * time.Second

// allowance is what may differ in the step.
func (s comparedStep) allowance() allowance {
	may := allowance{ttl: usualTTL}
	for _, d := range differences {
		if d.applies != nil && d.applies(s) {
			may.answer = may.answer || d.allows.answer
			may.messages = may.messages || d.allows.messages
			may.ttl = max(may.ttl, d.allows.ttl)
		}
	}
	return may
}

// javaLeases follows, step by step, where Redisson sets another TTL than Redlatch.
type javaLeases struct {
	remembered map[string]bool // the lock objects that remember a lease,
	waiting    map[string]bool // and those that will when their waiter is let in
	inherited  bool            // the TTL may come from a remembered lease
	cut        bool            // the watchdog may have cut a longer lease

	// Of the present hold:
	reentered bool // it has had a second entry
	renewed   bool // it has an entry without a lease
	given     bool // it has an entry with a lease
	long      bool // its TTL was longer than the watchdog timeout

	// stale: Java may still renew for an owner whose hold ended by expiry or by force.
	stale bool
}

// Before 3.45 a lock object remembered its lease in other ways.
func unknownLeases() bool { return !javaIs(3, 45) }

// lockObject identifies the lock object in Java. The owners of a client share it.
func (s step) lockObject() string { return strconv.Itoa(s.owner%2) + "/" + strconv.Itoa(s.side) }

// before takes note of a step, before its outcomes are compared.
func (l *javaLeases) before(s comparedStep) {
	object := s.lockObject()
	if s.acquires() {
		entered := s.java.answer == "true" || s.call == callWait
		if entered && s.lease == 0 {
			l.inherited = l.inherited || l.remembered[object]
			l.renewed = true
		}
		if entered && s.lease > 0 {
			l.remembered[object], l.given = true, true
		}
		l.renewed = l.renewed || l.stale
		l.reentered = l.reentered || s.java.answer == "true" && !s.free
		if s.call == callWait && s.lease > 0 {
			l.waiting[object] = true
		}
		if s.isOf(spin) && s.lease > 0 && (!entered || s.call == callWait) {
			l.inherited, l.remembered[object] = true, true // it remembers the lease of a vain attempt, too
		}
	}
	if s.call == callUnlock && s.java.answer == errNotHeld.Error() && l.remembered[object] {
		l.inherited, l.remembered[object] = true, false // a release that fails makes the object forget
	}
	if s.java.letIn {
		maps.Copy(l.remembered, l.waiting)
	}
	l.long = l.long || s.java.state.lockTTL() > 30*time.Second || s.other.state.lockTTL() > 30*time.Second
	l.cut = l.cut || l.renewed && l.long
	l.inherited = l.inherited || unknownLeases() && s.lease > 0
}

// after takes note of a step that has ended the hold.
func (l *javaLeases) after(s comparedStep) {
	if !s.java.state.free() {
		return
	}
	if s.call == callUnlock {
		l.remembered[s.lockObject()] = false
	}
	l.stale = l.stale || l.renewed && (s.call == callExpire || s.call == callForce)
	l.reentered, l.renewed, l.given, l.long = false, false, false, false
	// The markers of read holds can outlive the lock.
	if !unknownLeases() && !strings.Contains(strings.Join(s.java.state.Keys(), " "), "rwlock_timeout") {
		l.inherited, l.cut = false, false
	}
}
