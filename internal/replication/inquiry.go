package replication

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
)

const (
	// roundPause is the pause between two rounds of questions while a write waits for an answer.
	roundPause = 100 * time.Millisecond
	// silentAgain is how long a round waits for those who were late in the round before.
	silentAgain = 20 * time.Millisecond
)

// inquiry asks the voters and the replicas in rounds, while writes need that. A question goes on
// after its round, since a forced failover is at first known to one sentinel only.
type inquiry struct {
	running bool
	news    chan struct{}  // closed when the tracker learns something; nil: no write waits
	open    map[party]bool // whose question is on its way
	late    map[party]bool // whose last question took longer than a round waits
	key     string         // of a lock here
}

// party is a voter or a replica.
type party struct {
	address string
	voter   bool
}

// awaitNewsLocked is for a write that waits at a doubted master.
func (m *Master) awaitNewsLocked() <-chan struct{} {
	if m.inquiry.news == nil {
		m.inquiry.news = make(chan struct{})
	}
	m.inquireLocked()
	return m.inquiry.news
}

// announceLocked wakes the writes that wait.
func (m *Master) announceLocked() {
	if m.inquiry.news != nil {
		close(m.inquiry.news)
		m.inquiry.news = nil
	}
}

func (m *Master) inquireLocked() {
	if m.inquiry.running || m.closed {
		return
	}
	m.inquiry.running = true
	m.work.Go(func() {
		for again := true; again; {
			m.round()
			live := conn.Sleep(m.server.Life(), roundPause)
			m.mu.Lock()
			again = live && m.inquiry.news != nil
			m.inquiry.running = again
			m.mu.Unlock()
		}
	})
}

// answerWithin is how long a round waits for its answers.
func (m *Master) answerWithin() time.Duration {
	return min(roundLasts/2, m.cfg.Timeout/4)
}

// round asks everybody once.
func (m *Master) round() {
	began, questions := time.Now(), m.beginRound()
	end := func(within time.Duration, last *round) {
		for _, q := range questions {
			limit := time.NewTimer(time.Until(began.Add(min(q.within, within))))
			select {
			case <-q.done:
			case <-limit.C:
			}
			limit.Stop()
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		*last = round{m.tracker.begun, began}
		m.announceLocked()
	}
	end(m.cfg.LockWatchdogTimeout/9, &m.tracker.hurried)
	end(m.answerWithin(), &m.tracker.ended)
	m.mu.Lock()
	key, idle := m.inquiry.key, !m.working
	m.mu.Unlock()
	if idle { // only a write shows whether the replicas are back
		m.enqueue(&commit{key: key, dummy: dummyKeyOf(key), unawaited: true})
	}
}

// question is one that a round waits for.
type question struct {
	done   chan struct{}
	within time.Duration
}

func (m *Master) beginRound() (questions []question) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, in := &m.tracker, &m.inquiry
	t.begun++
	var parties []party
	for _, address := range t.membership.Voters {
		parties = append(parties, party{address, true})
	}
	for _, p := range t.membership.Peers {
		parties = append(parties, party{p.Address, false})
	}
	maps.DeleteFunc(in.late, func(p party, _ bool) bool { return !slices.Contains(parties, p) })
	for _, p := range parties {
		if in.open[p] || p.address == "" {
			continue
		}
		q := question{make(chan struct{}), m.answerWithin()}
		if in.late[p] || t.membership.Silent[p.address] || !p.voter && t.isLongGone(p.address) {
			q.within = silentAgain
		}
		in.open[p], questions = true, append(questions, q)
		m.work.Go(func() { m.ask(p); close(q.done) })
	}
	return questions
}

// ask tells the tracker what one party says.
func (m *Master) ask(p party) {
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
	delete(m.inquiry.open, p)
	// After a timeout, further questions fail at once for a while. That is no sign of life.
	m.inquiry.late[p] = time.Since(asked) >= m.answerWithin() || conn.IsTimeout(err) || errors.Is(err, conn.ErrSilent)
	switch {
	case err != nil:
		return
	case p.voter:
		vote.asked = asked
		m.tracker.votes[p.address] = vote
	default:
		m.tracker.peerSaid(time.Now(), p.address, asked, role)
	}
	m.announceLocked()
}
