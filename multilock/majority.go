package multilock

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redlatch/redlatch"
)

const (
	// redPatience is a member's part of a round; it is Redisson's (wire-protocol.md §10).
	redPatience = 1500 * time.Millisecond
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

// majorityRound is one round of NewRed.
type majorityRound struct {
	*acquisition
	length  time.Duration // how long members may be waited for
	answers []answer      // by member
}

// takeMajority takes more than half of the members. After an error none is held.
func (a *acquisition) takeMajority() ([]member, error) {
	for short := 1; ; short++ {
		m := a.newRound()
		m.askAll(m.which(answer.isMissing), 0, never)
		if !m.reached() && a.req.Wait != 0 && !a.over() {
			m.wait()
		}
		if m.reached() {
			return m.held(), nil
		}
		a.giveBack(m.held())
		why, err := m.failure()
		if a.outage = why != contended; !a.outage {
			short = 0
		}
		if a.panicked != nil || a.req.Wait == 0 || why == final || short == maxLate || !a.pause() {
			return nil, err
		}
	}
}

// newRound draws a random length, so that callers do not step back at the same time.
func (a *acquisition) newRound() *majorityRound {
	length := a.patience * time.Duration(len(a.lock.members))
	length = length*4/5 + rand.N(length*2/5)
	return &majorityRound{a, a.withinLimit(length), make([]answer, len(a.lock.members))}
}

// withinLimit shortens a time to what is left of the call's wait limit, if it has one.
func (a *acquisition) withinLimit(d time.Duration) time.Duration {
	if a.req.Wait > 0 {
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
		m.askAll(m.which(answer.isBroken), share, func(int) bool { return m.reached() })
	}
	if m.reached() || m.count(answer.isBroken) > m.lock.spare() || !m.takeFirst() {
		return
	}
	if m.overdue() != nil {
		return
	}
	m.askAll(m.which(answer.isContended), share, func(pending int) bool {
		return m.reached() || m.count(answer.isHeld)+pending < m.lock.need
	})
	if m.reached() && m.overdue() == nil {
		m.askAll(m.which(answer.isAbandoned), 0, never) // they may be free nevertheless
	}
}

// takeFirst waits for the first reachable member while holding no other. So callers form a line
// there. Otherwise each could hold some members and wait for the rest.
func (m *majorityRound) takeFirst() bool {
	first := m.lock.order[slices.IndexFunc(m.lock.order, func(i int) bool { return !m.answers[i].isBroken() })]
	if m.answers[first].isHeld() {
		return true
	}
	m.giveBack(m.held())
	for _, i := range m.which(answer.isHeld) {
		m.answers[i] = answer{err: atMember(i, redlatch.ErrNotAcquired)}
	}
	m.askAll([]int{first}, m.length, never)
	return m.answers[first].isHeld()
}

func never(int) bool { return false }

// askAll asks members at the same time and waits for all answers. After each it calls enough with
// the number of those missing. Once that is true, the other members are not wanted any more.
func (m *majorityRound) askAll(which []int, wait time.Duration, enough func(pending int) bool) {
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
	giveUp := func() {
		for _, ctx := range contexts {
			ctx.giveUp(errEnough)
		}
	}
	var slow *time.Timer
	for pending := len(which) - 1; pending >= 0; pending-- {
		got := <-answers
		if before := m.answers[got.index].err; got.abandoned && before != nil {
			got.err = before // an abandoned try says nothing about the member
		}
		m.answers[got.index] = got.answer
		if got.panicked != nil {
			m.panicked = got.panicked
		}
		if m.panicked != nil || enough(pending) {
			giveUp()
		}
		if slow == nil && m.req.Wait > 0 && m.provisional() && m.reached() {
			slow = time.AfterFunc(m.left()/2, giveUp) // the other half is needed to set the leases
		}
	}
	if slow != nil {
		slow.Stop()
	}
}

func (a answer) isHeld() bool      { return a.hold != nil }
func (a answer) isMissing() bool   { return a.hold == nil }
func (a answer) isContended() bool { return a.hold == nil && a.outcome() == contended }
func (a answer) isBroken() bool    { return a.hold == nil && a.outcome() != contended }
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

func (m *majorityRound) reached() bool { return m.count(answer.isHeld) >= m.lock.need }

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
	var errs []error
	for _, i := range m.which(relevant) {
		errs = append(errs, m.answers[i].err)
	}
	return why, fmt.Errorf("no majority of %d out of %d members: %w", m.lock.need, len(m.answers), join(errs))
}
