package replication

import (
	"fmt"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/reply"
)

const (
	// recount is how long the list of replicas is remembered, and recountNone is the same for a
	// master without any: after a failover, they follow it within seconds.
	recount     = 5 * time.Second
	recountNone = time.Second
	// stragglers bounds the wait for optional replicas, whose acknowledgement a write does not
	// need.
	stragglers = 100 * time.Millisecond
	// askRefusedAgain is after how long a refused command is sent again: users and their rights
	// change.
	askRefusedAgain = time.Minute
	// forGood is longer than a client lives.
	forGood = 100 * 365 * 24 * time.Hour
)

// sender is what decides on the WAIT and the INFO behind a batch. A wrong WAIT costs time, and
// never lets a write count.
type sender struct {
	conn      *conn.Conn
	listUntil time.Time // for how long the list of replicas is remembered; zero: it is not known
	tryAfter  time.Time // from when on replicas are waited for again that writes go on without
	quicker   int       // how many bystanders acknowledge before the replicas
	warned    bool      // the log has the refusal of WAIT or INFO
}

// plan is what follows a batch. It is empty if nobody needs to wait for replicas.
type plan struct {
	all, least      int // how many acknowledgements are waited for briefly, and for the whole time
	briefly, within time.Duration
	info            bool
	stats           bool // INFO has all its usual sections, for layout.Replication.Syncs
}

// plan makes the plan for a batch. awaited says that some caller waits for it.
func (m *Master) plan(awaited bool) plan {
	if m.NeedsNoWait() {
		return plan{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t, s, now := &m.tracker, &m.sender, time.Now()
	t.scanned(m.deployment.Membership())
	m.readVotesLocked()
	p := plan{all: t.answering, least: min(t.there+t.unknown, 1)}
	p.briefly, p.within = m.timeoutsLocked(now, awaited)
	if t.hoped == t.copies && t.enoughCopies(now) {
		if p.least = min(p.least, t.copies); t.goesOnWithout(now) && now.Before(s.tryAfter) {
			p.all = min(p.all, t.copies)
		}
	}
	if p.all == 0 && t.loading > 0 && !now.Before(s.tryAfter) { // the master may not tell its offset
		p.all = 1
	}
	if p.least = max(p.least, t.demanded); p.least > 0 {
		quicker := min(s.quicker, len(t.bystanders))
		p.least = max(min(p.least, t.linked)+quicker, p.least)
		p.all = max(p.all+quicker, p.least)
	}
	p.info = !t.numberSuffices(p.all) || !now.Before(s.listUntil)
	p.stats = p.info && t.willLackOne(p.all)
	return p
}

// timeoutsLocked returns the two times of a plan.
func (m *Master) timeoutsLocked(now time.Time, awaited bool) (briefly, within time.Duration) {
	t := &m.tracker
	briefly, within = stragglers, m.cfg.SlavesSyncTimeout
	if !awaited && t.hoped < max(t.demanded, 1) && !m.refusing.Load() {
		within = min(within, stragglers) // it will hardly succeed, and grants wait behind it
	}
	if state, _ := t.judge(now, write{}); state == doubted && m.inquiry.running && t.copies > 0 && t.there == t.answering {
		briefly = roundLasts // writes wait anyway, and a distant replica can end the doubt
	}
	if t.hasHiddenReplicas() && t.answering > 1 && (t.hoped >= t.answering || t.waitsForMissing(now)) {
		briefly = within // a replica that is only distant must not count as missing
	}
	return briefly, within
}

// listComesWithWrites reports whether a master with voters has lost all its replicas. Each batch
// then ends with INFO, which shows a replica's return without any further request.
func (t *tracker) listComesWithWrites() bool {
	return t.membership.Size > 0 && len(t.info.Replicas) == 0 && !t.isAlone()
}

// willLackOne says whether a write that waits for so many replicas will probably lack one.
func (t *tracker) willLackOne(awaited int) bool { return !t.isComplete() || awaited < t.expected }

// numberSuffices says whether so many acknowledgements can only be those of all replicas. Otherwise
// the master must say who has the write. A replica that is not in its list by its own address may
// be away, and can come back while another is promoted. Without voters, nobody tells of a server
// that begins to follow, and its acknowledgement would hide the promotion of a configured replica.
func (t *tracker) numberSuffices(acks int) bool {
	if t.membership.Size == 0 && len(t.membership.Peers) > 0 && !t.info.Presumed {
		return false
	}
	away := len(t.info.Replicas) < t.mostListed ||
		slices.ContainsFunc(t.membership.Peers, func(p layout.Peer) bool { return !t.lists(p.Announced) })
	return (min(acks, t.linked) >= max(t.expected, 1) && !away || t.isAlone()) && len(t.bystanders) == 0
}

// commands are the WAITs and the INFO. As Redisson, the default asks all replicas and is content
// with one (wire-protocol.md §12).
func (p plan) commands(b rueidis.Builder, to []rueidis.Completed) []rueidis.Completed {
	wait := func(n int, d time.Duration) rueidis.Completed {
		return b.Wait().Numreplicas(int64(n)).Timeout(d.Milliseconds()).Build().ToPipe()
	}
	left := p.within
	if p.all > p.least {
		to, left = append(to, wait(p.all, min(left, p.briefly))), left-p.briefly
	}
	if p.least > 0 && left > 0 {
		to = append(to, wait(p.least, left))
	}
	switch {
	case p.stats: // before Redis 7, INFO takes no list of sections
		to = append(to, b.Info().Build())
	case p.info:
		to = append(to, b.Info().Section("replication").Build())
	}
	return to
}

// acks takes the answers to the commands, and returns how many servers have all that was written.
func (p plan) acks(replies []rueidis.RedisResult) (have int, err error) {
	if p.info {
		replies = replies[:len(replies)-1]
	}
	for _, reply := range replies {
		n, err := reply.AsInt64()
		if err != nil {
			return 0, err
		}
		have = int(n)
	}
	return have, nil
}

// readAcks takes the answers to a plan's commands, and returns why the writes before them do not
// count, or not yet.
func (m *Master) readAcks(p plan, replies []rueidis.RedisResult, written []*commit) (ackState, error) {
	if p == (plan{}) {
		return ackUnknown, nil
	}
	for again := true; ; again = false {
		acks, err := p.acks(replies)
		if err != nil {
			return m.waitFailed(err)
		}
		writtenBy := time.Now()
		if acks < p.least {
			writtenBy = writtenBy.Add(-p.within)
		}
		if err := m.relist(p, replies, acks); err != nil {
			return masterGone, &unreplicatedError{why: "INFO failed: " + err.Error()}
		}
		// A replica has not had its time if it has just begun to follow, or a bystander was quicker.
		if again && m.lacksCopy(p, acks) {
			if next := m.plan(p.within == m.cfg.SlavesSyncTimeout); next.all > max(p.all, acks) || next.least > max(p.least, acks) {
				b := m.sender.conn.B() // without the PING, a long WAIT would look like a dead connection
				p, replies = next, m.exchange(next.commands(b, []rueidis.Completed{b.Ping().Build()}))[1:]
				continue
			}
		}
		return m.judgeBatch(writtenBy, acks, written)
	}
}

// readIdleWait is readAcks for a batch that has written nothing, as when each lock was busy. Its
// WAIT proves nothing. But if that has run out, the next one must not wait for the same replica.
func (m *Master) readIdleWait(p plan, replies []rueidis.RedisResult) ackState {
	acks, err := p.acks(replies)
	if err != nil {
		state, _ := m.waitFailed(err)
		return state
	}
	if acks < p.all && m.relist(p, replies, 0) != nil {
		return masterGone
	}
	return ackUnknown
}

// relist takes the master's list of replicas, and asks for it if WAIT's answer is a surprise.
func (m *Master) relist(p plan, replies []rueidis.RedisResult, acks int) error {
	var info rueidis.RedisResult
	switch {
	case p.info:
		info = replies[len(replies)-1]
	case acks != p.all:
		p = plan{stats: true}
		info = m.askInfo(p)
	default:
		return nil
	}
	if p.stats && lacksReplication(info) {
		info = m.askInfo(plan{info: true})
	}
	return m.readInfo(info, acks)
}

// lacksReplication says whether INFO was answered without that section. An ACL or a proxy may give
// it only to those who ask for it by name.
func lacksReplication(info rueidis.RedisResult) bool {
	text, err := info.ToString()
	return reply.Of(err).Is() || err == nil && layout.Info(text).Field("role") == ""
}

// lacksCopy says whether a replica that answers the master has not acknowledged, and notes what
// that means for the next plan.
func (m *Master) lacksCopy(p plan, acks int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, s := &m.tracker, &m.sender
	copies := t.copiesAmong(acks)
	switch {
	case acks < p.all:
		s.tryAfter, s.quicker = time.Now().Add(recountNone), min(s.quicker, acks-min(acks, copies))
	case copies < t.answering && acks > copies:
		s.quicker = len(t.bystanders)
	}
	return copies < t.answering
}

func (m *Master) judgeBatch(writtenBy time.Time, acks int, written []*commit) (ackState, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer m.announceLocked()
	t, now := &m.tracker, time.Now()
	if t.info.Demoted {
		m.sender.listUntil = time.Time{}
		return masterGone, errFailover
	}
	t.acknowledged(now, writtenBy, acks)
	if t.isComplete() {
		m.inquiry.recovered = true
	}
	for _, job := range written {
		job.waited = true
	}
	s, err := m.verdictLocked(now, write{})
	// The dummy write after a round must not begin the next round, or an idle client would ask for
	// ever.
	if s < complete && (len(written) > 1 || !written[0].unawaited || t.copies > 0 && len(m.unacked.list) > 0) {
		s, err = m.judgeLocked(write{})
	}
	switch {
	case s == replaced:
		return ackUnknown, m.concluded(err)
	case !t.enoughCopies(now):
		if acks > t.copies { // a bystander can be a replica at an address that no scan has seen yet
			m.deployment.RequestRefresh()
		}
		least := max(t.demanded, 1)
		return ackUnknown, tooFew(t.copies, max(t.linked, least), least, m.cfg.SlavesSyncTimeout)
	case err != nil || t.copies == 0:
		return ackUnknown, err
	default:
		return acked, nil
	}
}

func (m *Master) askInfo(p plan) rueidis.RedisResult {
	return m.exchange(p.commands(m.sender.conn.B(), nil))[0]
}

// listReplicas asks for the list of replicas when that is unknown, or was asked long ago. Where
// the next batch is followed by INFO anyway, an old list is good enough.
func (m *Master) listReplicas() error {
	if m.NeedsNoWait() { // Survey has found that out while the batch was queued
		return nil
	}
	if time.Now().Before(m.sender.listUntil) {
		return nil
	}
	m.mu.Lock()
	withBatch := m.tracker.demanded > 0 || m.tracker.listComesWithWrites()
	m.mu.Unlock()
	if withBatch && !m.sender.listUntil.IsZero() {
		return nil
	}
	err := m.readInfo(m.askInfo(plan{info: true}), 0)
	switch {
	case err == nil:
		return nil
	case conn.Broke(err):
		return m.server.NotSent(fmt.Errorf("%w: %v", conn.ErrBroken, err)) //nolint:errorlint // the context that ended is not the caller's
	default:
		return m.server.NotSent(err)
	}
}

// readInfo takes the answer to INFO. A refusal for good is no error.
func (m *Master) readInfo(result rueidis.RedisResult, acks int) error {
	text, err := result.ToString()
	membership, lasts := m.deployment.Membership(), recount
	info := layout.ReadReplication(text)
	switch answer := reply.Of(err); {
	case answer.Is() && !answer.Temporary():
		if m.tracker.demanded == 0 {
			m.refused("INFO", answer)
			return nil
		}
		info, lasts = layout.Presume(membership.Peers), askRefusedAgain
	case err != nil:
		return err
	case len(info.Replicas) == 0:
		lasts = recountNone
	}
	if s, now := &m.sender, time.Now(); !now.Before(s.listUntil) || len(info.Replicas) == 0 {
		s.listUntil, s.quicker = now.Add(lasts), 0
	}
	if len(info.Replicas) > 0 || info.Backlog {
		m.hadReplicas.Store(true)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tracker.scanned(membership)
	if m.tracker.noteMissing(time.Now(), info) || info.Demoted && !m.tracker.info.Demoted {
		m.deployment.RequestRefresh()
	}
	m.tracker.counted(info, acks)
	if m.tracker.isAlone() && !membership.Replaced {
		m.noWait(recountNone)
	}
	return nil
}

// waitFailed is readAcks for a WAIT that has no number as its answer.
func (m *Master) waitFailed(err error) (state ackState, missing error) {
	answer := reply.Of(err)
	switch {
	case !answer.Is():
		return masterGone, &unreplicatedError{why: "WAIT failed: " + err.Error()}
	case answer.Temporary():
		return masterGone, fmt.Errorf("%w: %v", errDemoted, err) //nolint:errorlint // it is no refusal of the acquisition
	}
	m.refused("WAIT", answer)
	if m.tracker.demanded > 0 {
		return ackUnknown, fmt.Errorf("%w: the server refuses WAIT, so that no replica can be asked; "+
			"use SyncedSlavesOff to go without: %s", ErrNotReplicated, answer.Text)
	}
	return ackUnknown, nil
}

// refused lets grants go without the replicas, which can't be asked: for a minute if the user may
// not run the command now, and otherwise for good. Proxies and services have many words for a
// command that they do not know.
func (m *Master) refused(command string, answer reply.Reply) {
	if !m.sender.warned {
		m.sender.warned = true
		m.log.Warn("the server refuses "+command+", which asks for its replicas: locks work without waiting for them, "+
			"and a failover can lose them", "server", m.server.Address(), "answer", answer.Text)
	}
	if answer.Kind == reply.Forbidden {
		m.noWait(askRefusedAgain)
	} else {
		m.noWait(forGood)
	}
}

// noWait lets grants go over the connection for requests for a while. Where a number of replicas is
// demanded, they can't.
func (m *Master) noWait(d time.Duration) {
	if m.tracker.demanded == 0 {
		until := time.Now().Add(d)
		m.noWaitUntil.Store(&until)
	}
}
