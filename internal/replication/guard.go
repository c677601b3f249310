package replication

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

const (
	// askSoon is how long a write may wait for a grant whose WAIT covers it too, before the
	// replicas are asked for it alone. askAgain is the same when they have not acknowledged it.
	askSoon  = 100 * time.Millisecond
	askAgain = time.Second
	// maxUnackedWrites bounds how many writes to one node are guarded. Those beyond that are not.
	maxUnackedWrites = 20_000
)

// unackedWrite is a write that the replicas may not have yet.
type unackedWrite struct {
	number int64     // counted from one
	key    string    // of the lock
	until  time.Time // when the write does not matter any more
	lost   func()
}

// unackedWrites are the guarded writes to one node. They are guarded by Master.mu.
type unackedWrites struct {
	list    []unackedWrite // in the order of their numbers
	last    int64          // the last number
	planned *time.Timer    // asks the replicas for these alone; nil: not planned
	silent  bool           // the replicas have not acknowledged the last batch
}

func (u *unackedWrites) stop() {
	if u.planned != nil {
		u.planned.Stop()
	}
}

// ackState is what a batch has shown about the guarded writes before it. The higher one counts.
type ackState int

const (
	ackUnknown ackState = iota // nothing
	acked                      // as many replicas have them as a grant needs
	masterGone                 // the server has died, or is no master any more: the next one may not have them
)

// Guard guards a write that this node has just answered and that a failover must not
// take back. lost is called, once, when the node dies, is given up, or stops being the slot's
// master before replicas are known to have the write: then the new master has to be asked. A
// broken connection for commits counts as the node's death. lost is not called after until, nor
// where the master never had replicas, nor when very many writes are guarded. It must not block.
//
// Nobody waits for all this. The WAIT of the next grant covers the write, or else one that is sent
// a moment later for all such writes, behind a write to the [dummyKeyOf] the lock's key.
func (m *Master) Guard(key string, until time.Time, lost func()) {
	if m.nobodyFollows() {
		return
	}
	if !m.guard(unackedWrite{key: key, until: until, lost: lost}) {
		lost()
	}
}

// dummyKeyOf is a key in the slot of a lock that nobody needs, and that is gone at once.
func dummyKeyOf(key string) string {
	return config.Prefixed(config.UnlockLatchPrefix, key) + ":replicated"
}

// moveDummy finds another place for a dummy write that the node has sent elsewhere, since its slot
// is moving. It is false for all other jobs. A node that only imports slots takes it after ASKING.
func (m *Master) moveDummy(job *commit) bool {
	if job.dummy == "" || reply.Of(job.err).Address() == "" {
		return false
	}
	moving := config.Slot(job.dummy)
	if job.asking = reply.Of(job.err).Kind == reply.Moved; job.asking {
		return true
	}
	names := m.deployment.UnusedNames()
	first := rand.N(config.Slots)     // any will do; the next try may need another one
	for i := range config.Slots * 8 { // enough to find a master of a single slot
		name := names(first + i)
		if config.Slot(name) != moving && m.deployment.MasterOf(name) == m {
			job.dummy = dummyKeyOf(name)
			return true
		}
	}
	return false
}

// nobodyFollows says that no replica can take over: the master has none, and is not known to
// have had any.
func (m *Master) nobodyFollows() bool { return m.NeedsNoWait() && !m.hadReplicas.Load() }

// guard is false when the node was given up.
func (m *Master) guard(w unackedWrite) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	if len(m.unacked.list) < maxUnackedWrites {
		m.unacked.last++
		w.number = m.unacked.last
		m.unacked.list = append(m.unacked.list, w)
		m.planLocked()
	}
	return true
}

// planLocked has the replicas asked in a while, unless that is planned, or the goroutine is at work
// and plans it at the end.
func (m *Master) planLocked() {
	u := &m.unacked
	if u.planned != nil || m.working || m.closed || len(u.list) == 0 {
		return
	}
	pause := askSoon
	if u.silent {
		pause = askAgain
	}
	u.planned = time.AfterFunc(pause, func() {
		m.mu.Lock()
		u.planned = nil
		key := ""
		if len(u.list) > 0 {
			key = u.list[len(u.list)-1].key
		}
		m.mu.Unlock()
		if key != "" {
			m.enqueue(&commit{key: key, dummy: dummyKeyOf(key), unawaited: true})
		}
	})
}

// learn applies what a batch has shown about the guarded writes up to the number answered.
func (m *Master) learn(batch []*commit, answered int64, state ackState) {
	if state == masterGone {
		m.loseAll()
		return
	}
	now, needless := time.Now(), m.nobodyFollows() // it was unknown when they were guarded
	m.mu.Lock()
	defer m.mu.Unlock()
	if state == acked || slices.ContainsFunc(batch, func(job *commit) bool { return job.unawaited }) {
		m.unacked.silent = state != acked
	}
	m.unacked.list = slices.DeleteFunc(m.unacked.list, func(w unackedWrite) bool {
		return needless || state == acked && w.number <= answered || now.After(w.until)
	})
}

// loseAll gives up all guarded writes.
func (m *Master) loseAll() { m.loseWhere(func(unackedWrite) bool { return true }) }

func (m *Master) loseWhere(so func(unackedWrite) bool) {
	now := time.Now()
	var lost, rest []unackedWrite
	m.mu.Lock()
	for _, w := range m.unacked.list {
		switch {
		case !so(w):
			rest = append(rest, w)
		case now.Before(w.until):
			lost = append(lost, w)
		}
	}
	m.unacked.list = rest
	m.mu.Unlock()
	for _, w := range lost {
		w.lost()
	}
}
