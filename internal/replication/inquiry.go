package replication

import (
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// roundPause is the pause between two rounds of questions while a write waits for an answer.
	roundPause = 100 * time.Millisecond
	// longestRound lets the next round begin before this one is out of date.
	longestRound = roundLasts * 3 / 4
)

// inquiry asks the voters and the replicas in rounds, while writes need that. A question goes on
// after its round, since a forced failover is at first known to one sentinel only. See question.go.
type inquiry struct {
	running bool
	news    chan struct{}       // closed when the tracker learns something; nil: no write waits
	open    map[party]*question // the questions that are on their way
	late    map[party]bool      // whose last answer was not prompt
	key     string              // of a lock here

	after func(time.Duration) <-chan time.Time // time.After, unless a test wakes the client late
}

func newInquiry() inquiry {
	return inquiry{open: make(map[party]*question), late: make(map[party]bool), after: time.After}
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

// round asks everybody once. It counts for grants only if no question has time left at its end. It
// does not wait that time out, because renewals and the voters' answers need further rounds.
func (m *Master) round() {
	began := time.Now()
	asked, open := m.beginRound()
	awaitAll(asked, began.Add(min(longestRound, m.cfg.LockWatchdogTimeout/9)))
	m.endRound(&m.tracker.hurried, began)
	if awaitAll(open, began.Add(longestRound)) {
		m.endRound(&m.tracker.ended, began)
	}
	m.mu.Lock()
	key, idle := m.inquiry.key, !m.working
	m.mu.Unlock()
	if idle { // only a write shows whether the replicas are back
		m.enqueue(&commit{key: key, dummy: dummyKeyOf(key), unawaited: true})
	}
}

// beginRound returns the ends of the waits for this round's questions, and for all open questions.
func (m *Master) beginRound() (asked, open []<-chan struct{}) {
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
	newDoubt := t.doubt.round == t.begun // who was late in an earlier doubt has its whole time again
	maps.DeleteFunc(in.late, func(p party, _ bool) bool { return newDoubt || !slices.Contains(parties, p) })
	for i, p := range parties {
		if p.address == "" || slices.Index(parties, p) < i {
			continue
		}
		if in.open[p] == nil || newDoubt {
			asked = append(asked, m.askLocked(p, m.answerTimeLocked(p, newDoubt)))
		}
		open = append(open, in.open[p].over)
	}
	return asked, open
}

func (m *Master) endRound(last *round, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	*last = round{m.tracker.begun, began}
	m.announceLocked()
}

// awaitAll reports whether all channels are closed by a deadline.
func awaitAll(channels []<-chan struct{}, deadline time.Time) bool {
	limit := time.NewTimer(time.Until(deadline))
	defer limit.Stop()
	for _, c := range channels {
		select {
		case <-c:
		case <-limit.C:
			return !slices.ContainsFunc(channels, isPending)
		}
	}
	return true
}

func isPending(c <-chan struct{}) bool {
	select {
	case <-c:
		return false
	default:
		return true
	}
}
