package multilock

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// redPatience is a member's part of a round; it is Redisson's (wire-protocol.md §10).
	redPatience = 1500 * time.Millisecond
	// shortestStay is how long a call keeps a minority while it waits for more: time for a release
	// that is under way, and for another caller to give back what it has.
	shortestStay = 20 * time.Millisecond
	// stragglerTime is how much later than the majority a healthy member may answer.
	stragglerTime = 100 * time.Millisecond
	// The pause after a round gives another caller the time to notice that a member is free. It is
	// random, so that callers do not come back at the same time.
	minPause, maxPause = 50 * time.Millisecond, 200 * time.Millisecond
)

// outcome is what a failed round says about the next one.
type outcome int

const (
	final     outcome = iota // a failure that the next round would meet again
	contended                // somebody else holds what is needed
	tooShort                 // a failure that was not tried again often enough, for lack of time
)

// majority is what the rounds of one call of NewRed have in common.
type majority struct {
	*acquisition
	// stay is how long a minority may be kept while more members are waited for. It is long only
	// while members are seen to change hands. Otherwise somebody holds the lock, and needs the free
	// members to outlive the next restart of a server.
	stay time.Duration
	// stayedBusy are the members that the last round has waited for in vain, by index.
	stayedBusy map[int]bool
}

// majorityRound is one round of NewRed.
type majorityRound struct {
	*majority
	length  time.Duration // how long members may be waited for
	answers []answer      // by member
	holds   int           // how many of the answers are holds
}

// takeMajority takes more than half of the members. After an error none is held.
func (a *acquisition) takeMajority() ([]member, error) {
	a.params.Waited = 0 // all members are asked at once, and each would count it
	call := &majority{acquisition: a, stay: shortestStay}
	for short := 1; ; short++ {
		m := call.newRound()
		m.askOnce(m.which(answer.isMissing))
		if !m.reached() && a.params.Wait != 0 && !a.over() && a.caller.Err() == nil {
			m.wait()
		}
		if m.reached() {
			return m.held(), nil
		}
		a.giveBack(m.held())
		why, err := m.failure()
		if a.outage = why != contended; m.count(answer.isDown) <= a.lock.spare() { // RestartDelay is waited out
			short = 0
		}
		if a.panicked != nil || a.params.Wait == 0 || why == final || short == maxLate || !a.pause() {
			return nil, err
		}
	}
}

// newRound draws a random length, so that callers do not step back at the same time.
func (c *majority) newRound() *majorityRound {
	length := c.patience * time.Duration(len(c.lock.members))
	length = length*4/5 + rand.N(length*2/5)
	return &majorityRound{majority: c, length: c.withinLimit(length), answers: make([]answer, len(c.lock.members))}
}

// withinLimit shortens a time to what is left of the call's wait limit, if it has one.
func (a *acquisition) withinLimit(d time.Duration) time.Duration {
	if a.params.Wait > 0 {
		return min(d, a.left())
	}
	return d
}

// pause lets others take what this call has given back. It is false when the call may not go on.
func (a *acquisition) pause() bool {
	timer := time.NewTimer(a.withinLimit(minPause + rand.N(maxPause-minPause)))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-a.caller.Done():
	}
	return a.caller.Err() == nil && !a.over()
}

// wait goes on when no majority was reached by asking each member once.
func (m *majorityRound) wait() {
	share := max(m.length/time.Duration(len(m.answers)), shortestWait)
	if m.count(answer.isBroken) > m.lock.spare() {
		// Their clients try again as for a single lock, for one member's share of the round at most.
		m.askAll(m.which(answer.isBroken), share, 0, func(tally) bool { return m.reached() })
	}
	if m.reached() || m.count(answer.isBroken) > m.lock.spare() || m.caller.Err() != nil {
		return
	}
	got, changedHands := m.awaitOne(share)
	if !got || m.overdue() != nil {
		return
	}
	m.askOnce(m.which(answer.isContended))
	// Two callers that stay can wait for each other. So as a rule only the one with the first
	// reachable member does.
	first := slices.IndexFunc(m.lock.order, func(i int) bool { return m.answers[i].isHeld() || m.answers[i].isBusy() })
	if m.reached() || m.overdue() != nil || !changedHands && !m.answers[m.lock.order[first]].isHeld() {
		return
	}
	m.awaitOthers(share)
}

// awaitOthers waits for the rest of a majority, while the call keeps the members that it has.
func (m *majorityRound) awaitOthers(share time.Duration) {
	m.askAll(m.which(answer.isContended), share, m.stay, func(t tally) bool {
		return m.reached() || m.holds+t.pending < m.lock.need
	})
	for _, i := range m.which(answer.isBusy) {
		m.stayedBusy[i] = true
	}
	if m.reached() && m.overdue() == nil {
		m.askOnce(m.which(answer.isAbandoned)) // they may be free nevertheless
	}
}

// awaitOne gives back all members, and waits for one that is busy. That is the first one, so that
// callers form a line there. But one that has stayed busy goes before it: the others may only have
// been taken for a moment, by callers that wait as this one does. changedHands says that it got
// such a member.
func (m *majorityRound) awaitOne(longestStay time.Duration) (got, changedHands bool) {
	m.giveBack(m.held())
	for _, i := range m.which(answer.isHeld) {
		m.note(i, mayBeFree(i))
	}
	busy := slices.DeleteFunc(slices.Clone(m.lock.order), func(i int) bool { return !m.answers[i].isBusy() })
	if len(busy) == 0 || m.caller.Err() != nil {
		return false, false
	}
	i := busy[max(0, slices.IndexFunc(busy, func(i int) bool { return m.stayedBusy[i] }))]
	began := time.Now()
	m.askAll([]int{i}, m.length, 0, func(tally) bool { return false })
	if m.answers[i].isBroken() && m.caller.Err() == nil { // the others may have failed too since their refusals
		m.outage = true
		m.askOnce(m.which(answer.isContended))
	}
	got = m.answers[i].isHeld()
	changedHands = got && m.stayedBusy[i]
	switch {
	case !got:
		m.stay = shortestStay
	case changedHands && m.stay < 4*shortestStay: // a server that restarts without its data looks the same
		m.stay *= 2
	case changedHands: // the next wait is probably about as long
		m.stay = min(2*max(m.stay, time.Since(began)), longestStay)
	}
	m.stayedBusy = map[int]bool{i: !got}
	return got, changedHands
}

// askOnce asks each of the members once. When too many are busy for a majority, it does not wait
// for a slow one: it would keep the free ones meanwhile.
func (m *majorityRound) askOnce(which []int) {
	m.askAll(which, 0, 0, func(t tally) bool { return t.busy > m.lock.spare() })
}

// tally is how many of the members that were asked together are busy, and have not answered.
type tally struct{ busy, pending int }

// askAll asks members at the same time and waits for all answers. The members that have not
// answered are not wanted any more once enough is true, or after stay, unless that is 0.
func (m *majorityRound) askAll(which []int, wait, stay time.Duration, enough func(tally) bool) {
	if m.panicked != nil {
		return
	}
	wait = m.withinLimit(wait)
	type numbered struct {
		index int
		answer
	}
	answers := make(chan numbered, len(which))
	contexts := make([]*memberContext, len(which))
	for n, i := range which {
		contexts[n] = newMemberContext(m.caller)
		go func() {
			got := answer{err: errGoexit, panicked: errGoexit} // unless ask returns
			defer func() { answers <- numbered{i, got} }()
			got = m.ask(contexts[n], i, wait, m.firstLease(m.length))
		}()
	}
	giveUp := sync.OnceFunc(func() {
		for _, ctx := range contexts {
			ctx.giveUp(errEnough)
		}
	})
	if stay > 0 {
		defer time.AfterFunc(stay, giveUp).Stop()
	}
	var slow *time.Timer
	began := time.Now()
	for t := (tally{pending: len(which) - 1}); t.pending >= 0; t.pending-- {
		got := <-answers
		m.note(got.index, got.answer)
		if m.answers[got.index].isBusy() {
			t.busy++
		}
		if m.panicked != nil || enough(t) {
			giveUp()
		}
		if slow == nil && t.pending > 0 && m.reached() {
			slow = time.AfterFunc(m.forStragglers(time.Since(began)), giveUp)
		}
	}
	if slow != nil {
		slow.Stop()
	}
}

// forStragglers is how long a call waits for the other members, after its majority took so long.
// With them the hold outlives the loss of a server. But one of them may be silent, so they get only
// a small part of the lease and of the caller's time.
func (m *majorityRound) forStragglers(took time.Duration) time.Duration {
	d := stragglerTime + took
	if m.params.Lease > 0 { // no renewal will take the missing members later
		d = max(d, time.Second)
	}
	if m.params.Wait > 0 {
		d = min(d, m.left()/4)
	}
	if end, limited := m.caller.Deadline(); limited {
		d = min(d, time.Until(end)/4)
	}
	if lease := m.firstLease(m.length); lease > 0 {
		d = min(d, lease/4)
	}
	return d
}

// note makes an answer the member's newest.
func (m *majorityRound) note(i int, got answer) {
	before := m.answers[i]
	switch { // an abandoned try says nothing about the member
	case got.abandoned && before.err != nil:
		got.err, got.unknown = before.err, before.unknown
	case got.abandoned && m.caller.Err() == nil:
		got.err, got.unknown = mayBeFree(i).err, true
	}
	if got.panicked != nil {
		m.panicked = got.panicked
	}
	if before.isHeld() {
		m.holds--
	}
	if got.isHeld() {
		m.holds++
	}
	m.answers[i] = got
}

// mayBeFree is the answer of a member that was given back, or not waited for.
func mayBeFree(i int) answer {
	return answer{err: atMember(i, redlatch.ErrNotAcquired), unknown: true}
}

func (a answer) isHeld() bool      { return a.hold != nil }
func (a answer) isMissing() bool   { return a.hold == nil }
func (a answer) isContended() bool { return a.hold == nil && a.outcome() == contended }
func (a answer) isBusy() bool      { return a.isContended() && !a.unknown }
func (a answer) isBroken() bool    { return a.hold == nil && a.outcome() != contended }
func (a answer) isDown() bool      { return a.isBroken() && conn.Young(a.err) == nil }
func (a answer) isRefused() bool   { return errors.Is(a.err, redlatch.ErrRefused) }
func (a answer) isAbandoned() bool { return a.hold == nil && a.abandoned }

func (m *majorityRound) which(is func(answer) bool) (list []int) {
	for i, a := range m.answers {
		if is(a) {
			list = append(list, i)
		}
	}
	return list
}

func (m *majorityRound) count(is func(answer) bool) int { return len(m.which(is)) }

func (m *majorityRound) reached() bool { return m.holds >= m.lock.need }

func (m *majorityRound) held() (members []member) {
	for _, i := range m.which(answer.isHeld) {
		members = append(members, member{i, m.answers[i].hold})
	}
	return members
}

// failure is why there is no majority. If broken servers suffice for that, it is not contention.
func (m *majorityRound) failure() (outcome, error) {
	relevant, why := answer.isMissing, contended
	if m.count(answer.isBroken) > m.lock.spare() {
		relevant, why = answer.isBroken, tooShort
		if m.count(func(a answer) bool { return a.isBroken() && a.outcome() == final }) > m.lock.spare() {
			why = final
		}
	}
	if m.count(answer.isRefused) > m.lock.spare() { // whatever becomes of the others
		relevant = answer.isRefused
	}
	var errs []error
	for _, i := range m.which(relevant) {
		if !m.answers[i].unknown {
			errs = append(errs, m.answers[i].err)
		}
	}
	if why == contended && m.count(answer.isBusy) == 0 { // the wait ended before the free ones were asked
		errs = append(errs, m.waitOver())
	}
	return why, fmt.Errorf("no majority of %d out of %d members: %w", m.lock.need, len(m.answers), join(errs))
}
