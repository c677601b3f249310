package replication

import (
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
)

const (
	// silentAgain is how long a party is waited for that was late before.
	silentAgain = 20 * time.Millisecond
	// waitStep is how often the client notes that it is running while it waits for an answer.
	waitStep = 20 * time.Millisecond
)

// question is what one party has not answered yet. Its fields are guarded by Master.mu.
type question struct {
	asked    time.Time
	within   time.Duration   // how long it is waited for
	done     chan struct{}   // closed when it has an answer, or has failed
	over     <-chan struct{} // closed when it is done, or has had its time
	outdated bool            // a doubt has begun since it was sent, so it is sent again
}

// promptAnswer is the time for an answer after which a party is late.
func (m *Master) promptAnswer() time.Duration {
	return min(roundLasts/2, m.cfg.Timeout/4)
}

// firstAnswer is the time for a voter's first answer in a doubt. Only the promoted replica and one
// sentinel know of a forced failover, so voters get more time if Timeout allows for slow servers.
// A grant must have most of its lease left after that.
func (m *Master) firstAnswer() time.Duration {
	return max(m.promptAnswer(), min(m.cfg.Timeout/6, m.cfg.LockWatchdogTimeout/3))
}

// waitAtDoubted is how long a write waits at a doubted master.
func (m *Master) waitAtDoubted(w write) time.Duration {
	if !w.leaseEnds.IsZero() {
		return backedSoon
	}
	return backedSoon + m.firstAnswer() - m.promptAnswer()
}

// answerTimeLocked is how long a party is waited for.
func (m *Master) answerTimeLocked(p party, newDoubt bool) time.Duration {
	switch t := &m.tracker; {
	case m.inquiry.late[p], t.membership.Silent[p.address], !p.voter && t.isLongGone(p.address):
		return silentAgain
	case newDoubt && p.voter: // a replica that does not confirm is often frozen, and never answers
		return m.firstAnswer()
	default:
		return m.promptAnswer()
	}
}

// askLocked asks a party, and returns the end of the wait for its answer. If the party has an open
// question, the new one follows that, and their times do not add up.
func (m *Master) askLocked(p party, within time.Duration) <-chan struct{} {
	q := m.inquiry.open[p]
	if q != nil {
		q.outdated = true
	} else {
		q = &question{asked: time.Now(), done: make(chan struct{})}
		m.inquiry.open[p] = q
		m.work.Go(func() {
			defer close(q.done)
			for again := true; again; {
				again = m.ask(p, q)
			}
		})
	}
	if q.over == nil || within > q.within {
		over, left := make(chan struct{}), within-time.Since(q.asked)
		q.within, q.over = within, over
		m.work.Go(func() {
			defer close(over)
			m.waitWhileRunning(q.done, left)
		})
	}
	return q.over
}

// waitWhileRunning waits until done is closed, but for a limited time in which this process runs.
// A process that is paused or throttled can't read an answer, so that time shows nothing about the
// server. It is noticed by steps that end late.
func (m *Master) waitWhileRunning(done <-chan struct{}, left time.Duration) {
	for left > 0 {
		began := time.Now()
		select {
		case <-done:
			return
		case <-m.inquiry.after(min(left, waitStep)):
			left -= min(time.Since(began), waitStep+waitStep/4)
		}
	}
}

// ask tells the tracker what one party says, and reports whether the party must be asked again.
func (m *Master) ask(p party, q *question) (again bool) {
	asked := time.Now()
	var vote Vote
	var role layout.Role
	var err error
	if p.voter {
		vote, err = m.deployment.AskVoter(m.server.Life(), p.address)
	} else {
		role, err = m.deployment.AskReplica(m.server.Life(), p.address)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	again, q.outdated = q.outdated, false
	if !again {
		delete(m.inquiry.open, p)
	}
	// After a timeout, further questions fail at once for a while. That is no sign of life.
	m.inquiry.late[p] = time.Since(asked) >= m.promptAnswer() || conn.IsTimeout(err) || errors.Is(err, conn.ErrSilent)
	switch {
	case err != nil:
		return again
	case p.voter:
		vote.asked = asked
		m.tracker.votes[p.address] = vote
	default:
		m.tracker.peerSaid(time.Now(), p.address, asked, role)
	}
	m.announceLocked()
	return again
}
