package replication

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// roundPause is the pause between two rounds of questions while a write waits for an answer.
	roundPause = 100 * time.Millisecond
	// longestRound lets the next round begin before this one is out of date.
	longestRound = roundLasts * 3 / 4
)

// inquiry queries a master's replicas and has the voters polled, in rounds, while writes need that.
type inquiry struct {
	running  bool
	news     chan struct{} // closed when the tracker learns something; nil: no write waits
	replicas *querier
	key      string // of a lock here

	// open has the waits for the replies of this round and of earlier rounds. Only round uses it.
	open []<-chan struct{}
	// recovered is set if all replicas have acknowledged a write since the last round.
	recovered bool
	// renewal is the doubt of the latest renewal that has stopped waiting for the reply to WAIT.
	renewal doubt
	// doubtBegan is when the first round of the tracker's doubt began.
	doubtBegan time.Time
	// nextBallot is closed when the Poller has a reply that the tracker has not seen.
	nextBallot <-chan struct{}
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

// round queries the replicas and the voters once. The round counts for grants only if the wait for
// each reply is over by its end. It ends after longestRound in any case, because renewals need
// further rounds, and votes expire.
func (m *Master) round() {
	began := time.Now()
	waits, pollVoters := m.beginRound()
	votes := pollVoters()
	polled := time.Now()
	waits = append(waits, votes.waits...)
	m.inquiry.open = append(slices.DeleteFunc(m.inquiry.open, func(c <-chan struct{}) bool { return !isPending(c) }), waits...)
	began = earlier(began, votes.began) // a round is as old as its oldest query
	awaitAll(waits, polled.Add(min(longestRound, m.cfg.LockWatchdogTimeout/9)))
	m.endRound(&m.tracker.hurried, began)
	if awaitAll(m.inquiry.open, polled.Add(longestRound)) {
		m.endRound(&m.tracker.ended, began)
	}
	m.mu.Lock()
	key, idle := m.inquiry.key, !m.working
	state, _ := m.verdictLocked(time.Now(), write{})
	goesOnAlone := state == backed && m.tracker.listComesWithWrites()
	m.mu.Unlock()
	if idle && !goesOnAlone { // only a write shows whether the replicas are back
		m.enqueue(&commit{key: key, dummy: dummyKeyOf(key), unawaited: true})
	}
}

// beginRound queries the replicas, and returns the waits for their replies. The caller must then
// call pollVoters, which can pause, and therefore must run without Master.mu.
func (m *Master) beginRound() (waits []<-chan struct{}, pollVoters func() poll) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, in := &m.tracker, &m.inquiry
	t.begun++
	newDoubt := t.doubt.round == t.begun
	if newDoubt || in.recovered { // a server that was slow in an earlier doubt gets its full time again
		in.replicas.forgetSlow()
		m.poller.queries.forgetSlow()
		in.recovered = false
	}
	waits = m.queryReplicasLocked(newDoubt)
	membership := t.membership
	switch {
	case newDoubt:
		in.doubtBegan = time.Now()
		return waits, func() poll { return m.poller.pollAll(m.server.Life(), membership, firstVoteWait(&m.cfg)) }
	case in.renewal.round == t.begun:
		return waits, func() poll { return m.poller.pollAll(m.server.Life(), membership, replyWait(&m.cfg)) }
	default:
		m.readVotesLocked()
		unusable := t.votersToRequery(time.Now(), later(t.doubt.since, in.renewal.since))
		return waits, func() poll { return m.poller.pollSome(membership, unusable) }
	}
}

// queryReplicasLocked asks the replicas for their roles. A query that is in flight is repeated only
// in a new doubt, because its reply may predate the promotion.
func (m *Master) queryReplicasLocked(newDoubt bool) (waits []<-chan struct{}) {
	t, queries := &m.tracker, m.inquiry.replicas
	var addresses []string
	for _, p := range t.membership.Peers {
		addresses = append(addresses, p.Address)
	}
	queries.keepOnly(addresses)
	for _, address := range distinct(addresses) {
		wait := replyWait(&m.cfg)
		if t.isLongGone(address) {
			wait = briefWait
		}
		if newDoubt || queries.status(address).inFlight == nil {
			waits = append(waits, queries.start(address, wait))
		}
	}
	return waits
}

// queryReplica asks one replica for its role, and passes the reply to the tracker.
func (m *Master) queryReplica(address string) error {
	sent := time.Now()
	role, err := m.deployment.AskReplica(m.server.Life(), address)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tracker.peerSaid(time.Now(), address, sent, role)
	m.announceLocked()
	return nil
}

// readVotesLocked passes the Poller's new replies to the tracker. A reply that was requested before
// the doubt's first round, perhaps for another master, can only count against this master.
func (m *Master) readVotesLocked() {
	t, in := &m.tracker, &m.inquiry
	if in.nextBallot != nil && isPending(in.nextBallot) {
		return
	}
	withdrawn := false
	in.nextBallot = m.poller.read(t.membership.Voters, func(address string, b *Ballot) {
		if t.votes[address].serial == b.serial {
			return
		}
		vote := m.deployment.VoteIn(b)
		vote.serial, vote.asked = b.serial, b.Asked
		withdrawn = withdrawn || vote.Heard.IsZero() && !t.votes[address].Heard.IsZero()
		predatesDoubt := t.doubt.round > t.begun || b.Asked.Before(in.doubtBegan)
		if !predatesDoubt || vote.Failover || vote.Heard.IsZero() {
			t.votes[address] = vote
		}
	})
	if withdrawn && t.membership.Mode == config.ModeCluster && !m.closed {
		m.poller.noteWithdrawal(t.membership)
	}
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
