package leases_test

import (
	"slices"
	"testing/synctest"
	"time"
)

const (
	// rounding allows for servers, which count whole milliseconds.
	rounding = 2 * time.Millisecond
	// lag is the longest time that a request needs without a fault. That includes a new connection,
	// and a script that the server does not know yet.
	lag = 500 * time.Millisecond
	// tooShort is a validity that a request may not be able to prolong in time.
	tooShort = 2 * lag
)

// trust is a lease less the margin that guarantees.md and semaphore.ClockMargin state.
func (s *sequence) trust(lease time.Duration, ofPermits bool) time.Duration {
	margin := min(time.Duration(s.drift*float64(lease))+2*time.Millisecond, lease/2)
	switch {
	case ofPermits && s.clockMargin > 0:
		margin += s.clockMargin
	case ofPermits:
		margin += lease / 10
	}
	return lease - margin
}

// leastTrust is the trust of the member with the widest margin.
func (s *sequence) leastTrust(lease time.Duration) time.Duration {
	return s.trust(lease, s.hasPermits())
}

// ends returns until when each member is kept, earliest first.
func (s *sequence) ends(c claim) (ends []time.Time) {
	for _, m := range s.members {
		ends = append(ends, s.end(m, c))
	}
	slices.SortFunc(ends, time.Time.Compare)
	return ends
}

// missing counts the members whose servers do not have a claim.
func (s *sequence) missing(c claim) int {
	return len(slices.DeleteFunc(s.ends(c), func(end time.Time) bool { return !end.IsZero() }))
}

// look lets all that is due at this instant happen, and then checks what must be true at any time.
func (s *sequence) look() {
	synctest.Wait()
	s.collectWaiters()
	for _, h := range s.holds() {
		h.owner.renewedUntil = latest(h.owner.renewedUntil, h.renewableUntil(time.Now()))
		h.owner.checked = h.owner.checked || h.Err() != nil
		if !h.ended && h.Err() != nil {
			h.owner.expire(call{began: time.Now(), ended: time.Now().Add(lag), trust: s.leastTrust}, h, s.reentry)
		}
		s.judgeTrust(h)
	}
}

// judgeTrust checks that a hold ends a margin before enough of its members do.
func (s *sequence) judgeTrust(h *hold) {
	valid, now := h.ValidUntil(), time.Now()
	if valid.IsZero() {
		return
	}
	var allowed []time.Time
	for _, m := range s.members {
		left := max(s.end(m, h.claim).Sub(now), 0)
		allowed = append(allowed, now.Add(s.trust(left, m.kind == "permits")))
	}
	slices.SortFunc(allowed, time.Time.Compare)
	if valid.After(allowed[s.spare].Add(rounding)) {
		s.fail("hold %d is valid for %v, but is kept for %v, which allows %v",
			h.number, left(valid), left(s.ends(h.claim)[s.spare]), left(allowed[s.spare]))
	}
}

// judge checks all promises. No call may be under way, except those that wait for the lock.
func (s *sequence) judge() {
	s.look()
	for _, h := range s.holds() {
		if !h.expired {
			s.judgeHold(h)
		}
	}
	for _, t := range s.tickets {
		end := s.ends(t.claim)[0]
		s.judgeLeast("the ticket on the server", end, t.lease.least)
		s.judgeMost("the ticket on the server", end, t.lease.most)
	}
	if s.minHolds {
		end := s.expiry(s.members[0], s.members[0].name)
		s.judgeLeast("the lock with a minimum hold", end, s.minHold.least)
		if len(s.holds())+len(s.tickets)+len(s.waiters) == 0 {
			s.judgeMost("the released lock", end, s.minHold.most)
		}
	}
}

func (s *sequence) judgeHold(h *hold) {
	p := h.owner.promised(h.reads)
	if h.owner.checked { // see tolerance
		p.valid = p.valid.Add(-lag)
		if s.reentry == adds { // to the validity
			p.least = p.least.Add(-lag)
		}
	}
	p = longer(p, s.renewals(h))
	valid, ends := h.ValidUntil(), s.ends(h.claim)
	own := h.ownEnd()
	s.judgeLeast(h.describe("ValidUntil"), valid, earliest(p.valid, own.least))
	if valid.IsZero() {
		return
	}
	s.judgeLeast(h.describe("the server's lease"), ends[s.spare], p.least)
	s.judgeMost(h.describe("ValidUntil"), valid, earliest(p.most, own.most))
	if s.outages && !s.hasFaults && !h.watched && s.missing(h.claim) < h.missing {
		s.fail("hold %d has a fixed lease, and has taken a member later", h.number)
	}
	longest := ends[len(ends)-1]
	if s.spare > 0 && (h.owner.extended || !s.outages) { // the minority may have missed a change
		longest = ends[s.spare]
	}
	if !h.reads { // the lock's TTL also covers the writer's read holds
		p.most = latest(p.most, h.owner.readsUntil)
	}
	s.judgeMost(h.describe("the server's lease"), longest, p.most)
}

// renewals returns what the watchdog must have done for a hold by now.
func (s *sequence) renewals(h *hold) (p promise) {
	at := earliest(time.Now(), h.watchedUntil())
	switch {
	case !at.After(h.owner.spared):
	case at.After(h.owner.due[h.reads].Add(lag)):
		s.reach("renewal")
		p = call{began: at.Add(-watchdog/3 - lag), trust: s.leastTrust}.lease(watchdog)
	default:
		p.valid = at.Add(s.tolerance() + time.Nanosecond)
	}
	return p
}

// tolerance is by how much a lease may be too short. After a broken connection the client reads its
// leases from the server, and counts them from before that request.
func (s *sequence) tolerance() time.Duration {
	if s.hadFault {
		return lag
	}
	return 5 * rounding // a write lock adds up leases, each of which is rounded
}

func (s *sequence) judgeLeast(what string, end, promised time.Time) {
	if least := promised.Add(-s.tolerance()); least.After(time.Now()) && end.Before(least) {
		s.fail("%s ends in %v, but %v are promised", what, left(end), left(promised))
	}
}

func (s *sequence) judgeMost(what string, end, allowed time.Time) {
	// The rest of a lease counts from when its request runs, and a fault can delay that request.
	if end.After(latest(allowed, time.Now()).Add(lag + 2*s.tolerance())) {
		s.fail("%s ends in %v, but only %v are allowed", what, left(end), left(allowed))
	}
}

func left(end time.Time) time.Duration { return max(time.Until(end), 0) }
