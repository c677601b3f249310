package replication

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/chans"
	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// roundPause is the pause between two rounds while a write waits for its verdict.
	roundPause = 100 * time.Millisecond
	// maxRoundTime limits a round, so that the next round can begin before this round's result
	// expires.
	maxRoundTime = roundValidity * 3 / 4
)

// roundState is the state of a master's rounds. Each round queries the replicas and polls the
// voters. Rounds run only while writes need their results.
type roundState struct {
	running  bool
	changed  chan struct{} // closed when the tracker gets new evidence; nil if no write waits
	replicas *querier
	key      string // the key of a lock on this master, for dummy writes

	// pending has a channel for each reply that this round or an earlier round still waits for.
	// Only runRound uses it.
	pending []<-chan struct{}
	// recovered is set if all replicas have acknowledged a write since the last round.
	recovered bool
	// renewal says how recent votes and rounds must be to accept the latest renewal that has stopped
	// waiting for the reply to WAIT.
	renewal evidenceCutoff
	// cutoffRoundBegan is when the round with the number tracker.cutoff.round began.
	cutoffRoundBegan time.Time
	// nextBallot is closed when the Poller has a reply that the tracker has not seen.
	nextBallot <-chan struct{}
}

// watchTrackerLocked returns a channel that is closed when the tracker gets new evidence. It starts
// the rounds that collect such evidence.
func (m *Master) watchTrackerLocked() <-chan struct{} {
	if m.rounds.changed == nil {
		m.rounds.changed = make(chan struct{})
	}
	m.startRoundsLocked()
	return m.rounds.changed
}

// wakeWritesLocked wakes the writes that wait for a verdict.
func (m *Master) wakeWritesLocked() {
	if m.rounds.changed != nil {
		close(m.rounds.changed)
		m.rounds.changed = nil
	}
}

// startRoundsLocked starts the goroutine that runs rounds, unless it is running. The goroutine runs
// one round, and continues as long as a write waits for a verdict.
func (m *Master) startRoundsLocked() {
	if m.rounds.running || m.closed {
		return
	}
	m.rounds.running = true
	m.work.Go(func() {
		for again := true; again; {
			m.runRound()
			live := conn.Sleep(m.server.LifetimeCtx(), roundPause)
			m.mu.Lock()
			again = live && m.rounds.changed != nil
			m.rounds.running = again
			m.mu.Unlock()
		}
	})
}

// runRound queries the replicas and polls the voters once. The round can make grants count only if
// each query has got its reply or used up its wait. Renewals need not wait for that, and wait even
// less with a short LockWatchdogTimeout. The round always ends after maxRoundTime, because renewals
// need further rounds, and votes expire.
func (m *Master) runRound() {
	began := time.Now()
	waits, pollVoters := m.beginRound()
	votes := pollVoters()
	polled := time.Now()
	waits = append(waits, votes.waits...)
	m.rounds.pending = append(slices.DeleteFunc(m.rounds.pending, chans.IsClosed), waits...)
	began = earlier(began, votes.began) // a round is as old as its oldest query
	awaitAll(waits, polled.Add(min(maxRoundTime, m.cfg.LockWatchdogTimeout/9)))
	m.endRound(&m.tracker.renewalRound, began)
	if awaitAll(m.rounds.pending, polled.Add(maxRoundTime)) {
		m.endRound(&m.tracker.grantRound, began)
	}
	m.mu.Lock()
	key, idle := m.rounds.key, !m.draining
	state, _ := m.verdictLocked(time.Now(), write{})
	needsNoDummy := state == backed && m.tracker.listComesWithWrites()
	m.mu.Unlock()
	if idle && !needsNoDummy { // only a write shows whether the replicas are back
		m.enqueue(&commit{key: key, dummy: dummyKeyOf(key), background: true})
	}
}

// beginRound queries the replicas, and returns the waits for their replies. The caller must then
// call pollVoters, which can pause, and therefore must run without Master.mu.
func (m *Master) beginRound() (waits []<-chan struct{}, pollVoters func() poll) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, r := &m.tracker, &m.rounds
	t.roundsBegun++
	newCutoff := t.cutoff.round == t.roundsBegun
	// A server that was slow when a replica last went missing gets the full wait again.
	if newCutoff || r.recovered {
		r.replicas.forgetSlow()
		m.poller.queries.forgetSlow()
		r.recovered = false
	}
	waits = m.queryReplicasLocked(newCutoff)
	membership := t.membership
	switch {
	case newCutoff:
		r.cutoffRoundBegan = time.Now()
		return waits, func() poll { return m.poller.pollAll(m.server.LifetimeCtx(), membership, firstVoteWait(&m.cfg)) }
	case r.renewal.round == t.roundsBegun:
		return waits, func() poll { return m.poller.pollAll(m.server.LifetimeCtx(), membership, replyWait(&m.cfg)) }
	default:
		m.readVotesLocked()
		unusable := t.votersToRequery(time.Now(), later(t.cutoff.since, r.renewal.since))
		return waits, func() poll { return m.poller.pollSome(membership, unusable) }
	}
}

// queryReplicasLocked queries the replicas for their roles, and returns a channel for each wait. It
// skips a replica that has a query in flight, except after a new cutoff: the reply to the older
// query may then predate a promotion.
func (m *Master) queryReplicasLocked(newCutoff bool) (waits []<-chan struct{}) {
	t, queries := &m.tracker, m.rounds.replicas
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
		if newCutoff || queries.status(address).inFlight == nil {
			waits = append(waits, queries.start(address, wait))
		}
	}
	return waits
}

// queryReplica asks one replica for its role, and passes the reply to the tracker.
func (m *Master) queryReplica(address string) error {
	sent := time.Now()
	role, err := m.deployment.AskReplica(m.server.LifetimeCtx(), address)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tracker.noteRole(time.Now(), address, sent, role)
	m.wakeWritesLocked()
	return nil
}

// readVotesLocked passes the Poller's new replies to the tracker. If a query was sent before the
// cutoff's round, perhaps for another master, its reply is too old to back this master. Such a
// reply is used only if it speaks against the master.
func (m *Master) readVotesLocked() {
	t, r := &m.tracker, &m.rounds
	if r.nextBallot != nil && isPending(r.nextBallot) {
		return
	}
	withdrawn := false
	r.nextBallot = m.poller.read(t.membership.Voters, func(address string, b *Ballot) {
		if t.votes[address].serial == b.serial {
			return
		}
		vote := m.deployment.VoteIn(b)
		vote.serial, vote.queried = b.serial, b.Asked
		withdrawn = withdrawn || vote.Heard.IsZero() && !t.votes[address].Heard.IsZero()
		predatesCutoff := t.cutoff.round > t.roundsBegun || b.Asked.Before(r.cutoffRoundBegan)
		if !predatesCutoff || vote.Failover || vote.Heard.IsZero() {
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
	*last = round{m.tracker.roundsBegun, began}
	m.wakeWritesLocked()
}

// awaitAll reports whether all channels are closed by a deadline.
func awaitAll(channels []<-chan struct{}, deadline time.Time) bool {
	limit := time.After(time.Until(deadline))
	for _, c := range channels {
		select {
		case <-c:
		case <-limit:
			return !slices.ContainsFunc(channels, isPending)
		}
	}
	return true
}

func isPending(c <-chan struct{}) bool { return !chans.IsClosed(c) }
