package replication

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/lua"
)

// backedSoon is how long a write waits at a doubted master: for the sentinels' next ping, and for
// the round of questions that shows it. The ping can take 1.1 s, and the round before 0.6 s.
const backedSoon = 2 * time.Second

// Master confirms the writes at one server. It is safe for concurrent use.
type Master struct {
	server     *conn.Server
	deployment Deployment
	poller     *Poller
	cfg        config.Config
	log        *slog.Logger
	waiting    conn.Watcher   // of those who wait for their commits
	work       sync.WaitGroup // of its goroutines

	// noWaitUntil is for how long nobody needs to wait for replicas: there are none, or they can't
	// be asked. Nil: somebody needs to, or it is unknown.
	noWaitUntil atomic.Pointer[time.Time]
	// hadReplicas: without any now, the master may be cut off from them, or have replaced another
	// one a moment ago. So a failover can follow.
	hadReplicas atomic.Bool
	// refusing says that the last write was refused for the state of the master.
	refusing  atomic.Bool
	batchTrip atomic.Int64 // see BatchTrip

	sender sender // belongs to the goroutine that empties the queue

	// mu guards the rest. It is never held over network I/O.
	mu      sync.Mutex
	queue   []*commit
	working bool
	closed  bool
	unacked unackedWrites
	tracker tracker
	inquiry inquiry
}

// New makes no connection yet. cfg has its defaults filled in.
func New(server *conn.Server, d Deployment, poller *Poller, cfg config.Config, log *slog.Logger) *Master {
	m := &Master{
		server: server, deployment: d, cfg: cfg, log: log, tracker: newTracker(cfg),
		poller: poller,
	}
	m.inquiry.replicas = newQuerier(&cfg, m.queryReplica)
	m.tracker.roster.listed = time.Now()
	return m
}

// Close waits for the goroutines, and gives up the guarded writes. The server must be closed first.
func (m *Master) Close() {
	m.mu.Lock()
	m.closed = true
	m.unacked.stop()
	m.mu.Unlock()
	m.work.Wait()
	m.inquiry.replicas.work.Wait()
	m.loseAll()
}

// NeedsNoWait says whether nobody needs to wait for replicas now. Then there is no reason to share
// a connection on which others wait.
func (m *Master) NeedsNoWait() bool {
	until := m.noWaitUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// BatchTrip returns how long the server took to answer the writes of the last batch, without the
// wait for replicas. It is 0 while grants are not sent in batches.
func (m *Master) BatchTrip() time.Duration {
	if m.NeedsNoWait() {
		return 0
	}
	return time.Duration(m.batchTrip.Load())
}

// Commit sends a call that may grant something, and waits until that counts. If it does not, the
// grant is returned with an error that wraps [ErrNotReplicated]. If that is known before, the error
// is also a [conn.NotSentError]. named is the master of the call's key by the layout.
func (m *Master) Commit(ctx context.Context, call lua.Call[lua.Grant], named *Master, asking bool) (lua.Grant, error) {
	if m.refusing.Load() { // a grant that is taken back has kept others from the lock
		if err := m.await(ctx, write{}, nil); err != nil {
			return lua.Grant{}, m.server.NotSent(err)
		}
	}
	job := &commit{key: call.Keys[0], call: call, named: named, asking: asking}
	err := m.do(ctx, job)
	if err != nil && !errors.Is(err, ErrNotReplicated) {
		return lua.Grant{}, err // if ctx has ended, the reply can still come and set the job's grant
	}
	return job.grant, err
}

// ConfirmAsGrant waits until all that this server has answered so far counts as a grant would. key
// is that of a lock here. The error wraps [ErrNotReplicated], also if ctx ends.
func (m *Master) ConfirmAsGrant(ctx context.Context, key string) error {
	if m.NeedsNoWait() {
		return nil
	}
	err := m.do(ctx, &commit{key: key, dummy: dummyKeyOf(key)})
	if err == nil || errors.Is(err, ErrNotReplicated) {
		return err
	}
	return &unreplicatedError{why: err.Error()} // what the server has answered did not fail
}

// Confirm is ConfirmAsGrant for renewals of a lease. By default these need no copy. So if WAIT is
// slow, or can't be sent, the voters confirm them, and they wait behind no grant. validity is
// how long the holds stay valid without this renewal, or 0 if a caller is waiting for the result.
func (m *Master) Confirm(ctx context.Context, key string, lease, validity time.Duration) error {
	if m.NeedsNoWait() || m.cfg.CheckLockSyncedSlaves.Count() > 0 {
		return m.ConfirmAsGrant(ctx, key)
	}
	now, job := time.Now(), &commit{key: key, dummy: dummyKeyOf(key)}
	if !m.enqueue(job) {
		return errFailover
	}
	defer m.withdraw(job)
	brief := time.NewTimer(m.waitBeforePoll(validity))
	defer brief.Stop()
	select {
	case <-job.done:
		if job.err == nil {
			return nil
		}
	case <-brief.C:
	case <-ctx.Done():
	}
	w := write{leaseEnds: now.Add(lease)}
	m.mu.Lock()
	if !job.waited {
		w.unanswered = &doubt{now, m.tracker.begun + 1}
		m.inquiry.renewal = doubt{later(now, m.inquiry.renewal.since), w.unanswered.round}
	}
	m.mu.Unlock()
	return m.await(ctx, w, job)
}

// waitBeforePoll returns how long a renewal waits for the reply to WAIT, before it has all voters
// polled. A healthy master can need three round trips: for the previous batch, for its list of
// replicas, and for WAIT. Holds with much validity left can also wait for a slow replica.
func (m *Master) waitBeforePoll(validity time.Duration) time.Duration {
	wait := max(stragglers+3*m.BatchTrip(), validity/18)
	return min(wait, m.cfg.LockWatchdogTimeout/18, max(m.cfg.Timeout/3, stragglers))
}

// waitAtDoubted is how long a write waits at a doubted master.
func (m *Master) waitAtDoubted(w write) time.Duration {
	if !w.leaseEnds.IsZero() {
		return backedSoon
	}
	return backedSoon + firstVoteWait(&m.cfg) - replyWait(&m.cfg)
}

// await returns the verdict on a write, and waits for a while if the master is doubted. job is the
// one whose WAIT an unanswered write waits for.
func (m *Master) await(ctx context.Context, w write, job *commit) error {
	limit := time.NewTimer(m.waitAtDoubted(w))
	defer limit.Stop()
	for {
		m.mu.Lock()
		if job != nil && job.waited {
			w.unanswered = nil
		}
		s, err := m.judgeLocked(w)
		if s != doubted {
			m.mu.Unlock()
			return m.concluded(err)
		}
		news, nextBallot := m.awaitNewsLocked(), m.inquiry.nextBallot
		m.mu.Unlock()
		select {
		case <-news:
		case <-nextBallot:
		case <-limit.C:
			return m.concluded(err)
		case <-ctx.Done():
			return err
		case <-m.server.Life().Done():
			return errFailover
		}
	}
}

// judgeLocked asks the tracker, and has its answers refreshed before they grow old.
func (m *Master) judgeLocked(w write) (state, error) {
	now := time.Now()
	m.tracker.scanned(m.deployment.Membership())
	s, err := m.verdictLocked(now, w)
	if s < complete && now.Sub(m.tracker.ended.began) >= roundLasts/2 {
		m.inquireLocked()
	}
	return s, err
}

// verdictLocked returns the tracker's verdict on a write, with the voters' latest replies.
func (m *Master) verdictLocked(now time.Time, w write) (state, error) {
	m.readVotesLocked()
	return m.tracker.judge(now, w)
}

// concluded notes a verdict on the master, and returns it.
func (m *Master) concluded(err error) error {
	m.refusing.Store(err != nil)
	if err != nil {
		m.deployment.RequestRefresh()
	}
	return err
}
