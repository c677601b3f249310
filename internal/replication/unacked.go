package replication

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

const (
	// ackCheckDelay is how long tracked writes wait for the WAIT of a grant, which would cover them
	// too, before they get their own WAIT. ackRetryDelay applies instead after the replicas have
	// failed to acknowledge them.
	ackCheckDelay = 100 * time.Millisecond
	ackRetryDelay = time.Second
	// maxUnackedWrites limits the tracked writes at one master. Further writes are not tracked.
	maxUnackedWrites = 20_000
)

// unackedWrite is a write that the replicas may not have yet.
type unackedWrite struct {
	number int64     // the sequence number, starting at 1
	key    string    // the lock's key
	until  time.Time // after this time, losing the write does no harm
	lost   func()
}

// unackedWrites holds the writes that [Master.Guard] tracks. Master.mu protects its fields.
type unackedWrites struct {
	list        []unackedWrite // ordered by sequence number
	last        int64          // the sequence number of the latest write
	timer       *time.Timer    // queues a WAIT for these writes; nil if none is scheduled
	checkFailed bool           // the last WAIT did not show that replicas have these writes
}

// ackState is what a batch has shown about the tracked writes that ran before it. If a batch takes
// two pipelines, the higher value applies.
type ackState int

const (
	ackUnknown ackState = iota // the batch has shown nothing
	acked                      // as many replicas have the writes as a grant needs
	masterGone                 // the master has died or was demoted, so the writes may be lost
)

// Guard tracks a write that this master has just executed, such as a release, until replicas have
// acknowledged it. Guard does not block. The WAIT of the next grant covers the write. If no grant
// comes soon, the Master sends one dummy write and WAIT for all tracked writes.
//
// lost is called once if a failover may have undone the write, so that the caller can check at the
// new master. That is the case if the master dies, is closed or loses the key's hash slot before
// the acknowledgement. A broken exclusive connection counts as the master's death. lost must not
// block. It is not called after the time until, if the master never had replicas, or if
// maxUnackedWrites writes were tracked already.
func (m *Master) Guard(key string, until time.Time, lost func()) {
	if m.cannotFailOver() {
		return
	}
	if !m.addUnacked(unackedWrite{key: key, until: until, lost: lost}) {
		lost()
	}
}

// dummyKeyOf returns the key for a dummy write, in the same hash slot as the lock's key. Nothing
// reads the dummy key, and it expires at once.
func dummyKeyOf(key string) string {
	return config.Prefixed(config.UnlockLatchPrefix, key) + ":replicated"
}

func dummyWrite(b rueidis.Builder, key string) rueidis.Completed {
	return b.Set().Key(key).Value("").Px(time.Millisecond).Build()
}

// redirectDummyWrite prepares a dummy write for another try after the server has redirected it,
// because its hash slot is migrating. It reports whether the job should be sent again. After ASK,
// it picks a key in another slot of this master. After MOVED, it adds ASKING, so that a node that
// is still importing its first slots accepts the write.
func (m *Master) redirectDummyWrite(job *commit) bool {
	if job.dummy == "" || reply.FromError(job.err).RedirectAddress() == "" {
		return false
	}
	moving := config.Slot(job.dummy)
	if job.asking = reply.FromError(job.err).Kind == reply.Moved; job.asking {
		return true
	}
	names := m.deployment.UnusedNames()
	first := rand.N(config.Slots)     // start at random, so that a retry picks another slot
	for i := range config.Slots * 8 { // enough tries even if the master has only one slot
		name := names(first + i)
		if config.Slot(name) != moving && m.deployment.MasterOf(name) == m {
			job.dummy = dummyKeyOf(name)
			return true
		}
	}
	return false
}

// cannotFailOver reports whether no replica can take over, so that no failover can undo a write.
func (m *Master) cannotFailOver() bool { return m.NeedsNoWait() && !m.Replicas().ShowsReplication() }

// addUnacked adds w to the tracked writes, if there is room. It returns false if the Master is
// closed.
func (m *Master) addUnacked(w unackedWrite) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	if len(m.unacked.list) < maxUnackedWrites {
		m.unacked.last++
		w.number = m.unacked.last
		m.unacked.list = append(m.unacked.list, w)
		m.scheduleAckCheckLocked()
	}
	return true
}

// scheduleAckCheckLocked schedules a dummy write whose WAIT covers the tracked writes, unless that
// is scheduled already. It does nothing while drain runs, because drain calls it when it finishes.
func (m *Master) scheduleAckCheckLocked() {
	u := &m.unacked
	if u.timer != nil || m.draining || m.closed || len(u.list) == 0 {
		return
	}
	pause := ackCheckDelay
	if u.checkFailed {
		pause = ackRetryDelay
	}
	u.timer = time.AfterFunc(pause, func() {
		m.mu.Lock()
		u.timer = nil
		key := ""
		if len(u.list) > 0 {
			key = u.list[len(u.list)-1].key
		}
		m.mu.Unlock()
		if key != "" {
			m.enqueue(&commit{key: key, dummy: dummyKeyOf(key), background: true})
		}
	})
}

// updateUnacked applies a batch's result to the tracked writes. It drops the writes that are
// acknowledged or expired, or reports all as lost if the master is gone. lastCovered is the number
// of the last write that the batch's WAIT covers.
func (m *Master) updateUnacked(batch []*commit, lastCovered int64, state ackState) {
	if state == masterGone {
		m.reportAllLost()
		return
	}
	now, needless := time.Now(), m.cannotFailOver() // this may have become known after the writes were tracked
	m.mu.Lock()
	defer m.mu.Unlock()
	if state == acked || slices.ContainsFunc(batch, func(job *commit) bool { return job.background }) {
		m.unacked.checkFailed = state != acked
	}
	m.unacked.list = slices.DeleteFunc(m.unacked.list, func(w unackedWrite) bool {
		return needless || state == acked && w.number <= lastCovered || now.After(w.until)
	})
}

// reportAllLost reports all tracked writes as lost.
func (m *Master) reportAllLost() { m.reportLost(func(unackedWrite) bool { return true }) }

// reportLost removes the matching tracked writes, and calls lost for each that has not expired.
func (m *Master) reportLost(matches func(unackedWrite) bool) {
	now := time.Now()
	var lost, rest []unackedWrite
	m.mu.Lock()
	for _, w := range m.unacked.list {
		switch {
		case !matches(w):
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
