package replication

import (
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/layout"
)

// missedFor is after how long a missing replica is forgotten.
const missedFor = 5 * time.Minute

// isSilent reports whether the master has stopped hearing from a replica. A healthy replica reports
// each second, and the master rounds.
func isSilent(r layout.Replica) bool { return r.Online && r.Lag > 2 }

// noteMissing compares the master's next list of replicas with its last list, and reports whether a
// replica has left or fallen silent. Where there are voters, they say more, and nothing is noted.
func (t *tracker) noteMissing(now time.Time, next layout.Replication) (newly bool) {
	if t.membership.Size > 0 || next.History != t.info.History {
		clear(t.missing)
		return false
	}
	for _, before := range t.info.Replicas {
		switch i := slices.IndexFunc(next.Replicas, func(r layout.Replica) bool { return r.Address == before.Address }); {
		case !before.Online:
		case isSilent(before): // grants have paused for this replica already
			newly = newly || i < 0
		case i < 0:
			t.missing[before.Address], newly = now, true
		case isSilent(next.Replicas[i]): // it can have been well for the first 2 s of its lag
			t.missing[before.Address], newly = now.Add(-time.Duration(next.Replicas[i].Lag-2)*time.Second), true
		}
	}
	maps.DeleteFunc(t.missing, func(address string, since time.Time) bool {
		back := slices.ContainsFunc(next.Replicas, func(r layout.Replica) bool { return r.Address == address && !isSilent(r) })
		return back || now.Sub(since) > max(missedFor, t.patience)
	})
	return newly
}

// hasHiddenReplicas reports whether the master lists a replica about which the client can ask
// nobody: neither voters nor the replica itself.
func (t *tracker) hasHiddenReplicas() bool {
	return t.membership.Size == 0 && len(t.info.Replicas) > len(t.membership.Peers)
}

// waitsForMissing reports whether grants pause for a replica that may have been promoted, and that
// the client may be unable to ask. The other replicas prove nothing: they follow the old master for
// a while after a promotion.
func (t *tracker) waitsForMissing(now time.Time) bool {
	// WAIT shows a replica that is cut off seconds before the master's list does.
	lately := t.hasHiddenReplicas() && t.copies < t.answering && now.Sub(t.lostCopy) < t.patience
	replicas := len(t.info.Replicas)
	for address, since := range t.missing {
		if now.Sub(since) >= t.patience {
			continue
		}
		if lately = true; !t.lists(address) {
			replicas++
		}
	}
	return lately && replicas > len(t.membership.Peers)
}

// MissesReplica reports whether a master without voters has lost a replica in the last minutes.
func (m *Master) MissesReplica() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.tracker.missing) > 0
}

// HadReplicas reports whether the master is known to have, or to have had, a replica.
func (m *Master) HadReplicas() bool { return m.hadReplicas.Load() }

// Survey reads the master's list of replicas in the background, if the list is old and no write is
// about to read it.
func (m *Master) Survey() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.working || m.closed || m.NeedsNoWait() || m.server.Current() == nil {
		return
	}
	if s := &m.sender; time.Now().Before(s.listUntil) || s.warned && s.listUntil.IsZero() { // or INFO is refused
		return
	}
	m.working, m.sender.listUntil = true, time.Time{}
	m.work.Go(func() {
		_ = m.prepare() // the next write reports a failure that lasts
		m.drain()
	})
}
