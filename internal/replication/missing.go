package replication

import (
	"cmp"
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

// roster says when the master had all its replicas. See [layout.ReplicaList].
type roster struct {
	listed time.Time
	size   int       // how many replicas were well then
	read   time.Time // listed as it would be if the last list had been complete
	joined bool      // a replica has joined since listed, while another replica is away
	// inherits says that the replicas are those of a dead master, whose history was inherited.
	inherits  bool
	inherited string
}

// countWell counts the replicas that follow, and returns when the master had heard from all.
func countWell(now time.Time, list layout.Replication) (well int, heard time.Time) {
	lag := 0
	for _, r := range list.Replicas {
		if r.Online && !isSilent(r) {
			well, lag = well+1, max(lag, r.Lag)
		}
	}
	return well, now.Add(-time.Duration(lag) * time.Second)
}

// noteMissing compares the master's next list of replicas with its last list, and reports whether a
// replica has left or fallen silent. Where there are voters, they say more, and nothing is noted.
func (t *tracker) noteMissing(now time.Time, next layout.Replication) (newly bool) {
	if t.roster.inherits && !next.Demoted {
		t.info.History = next.History // a restarted master can change its id when a replica joins
	}
	if t.membership.Size > 0 || next.History != t.info.History {
		clear(t.missing)
		t.roster = roster{listed: t.roster.listed}
	} else {
		forgotten := len(t.missing) == 0
		if newly = t.compare(now, next); newly && forgotten { // an earlier loss was for good
			t.roster.size, _ = countWell(now, t.info)
			t.roster.listed = later(t.roster.listed, t.roster.read)
		} else if newly && t.roster.joined { // the replica that has joined may be promoted now
			t.roster.listed, t.roster.joined = later(t.roster.listed, t.roster.read), false
		}
	}
	t.noteRoster(now, next)
	return newly
}

// noteRoster goes by numbers, because a replica can come back at another address. A replica that
// is forgotten does not make the list complete: it may still run as a master. Nor does an empty
// list count, because nobody is promoted from that.
func (t *tracker) noteRoster(now time.Time, next layout.Replication) {
	r := &t.roster
	well, heard := countWell(now, next)
	if r.read = heard; well >= max(r.size, 1) {
		if r.size, r.listed, r.joined = well, later(r.listed, heard), false; r.inherits {
			clear(t.missing)
		}
	} else if !r.inherits && slices.ContainsFunc(next.Replicas, t.isNew) {
		r.joined = true
	}
	if len(t.missing) == 0 {
		r.inherits, r.inherited = false, ""
	}
}

// isNew says whether a replica follows now, and did not in the last list.
func (t *tracker) isNew(r layout.Replica) bool {
	return r.Online && !slices.ContainsFunc(t.info.Replicas, func(b layout.Replica) bool { return b.Online && b.Address == r.Address })
}

// compare brings the missing replicas up to date, and reports whether there is a further one.
func (t *tracker) compare(now time.Time, next layout.Replication) (newly bool) {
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

// inherit takes the replicas of a dead master for the last list, so that the next list misses them.
func (t *tracker) inherit(dead *tracker) {
	t.expect(dead.promotable(), dead.promotableHistory())
}

// promotableHistory is the history that one of the promotable replicas would continue.
func (t *tracker) promotableHistory() string { return cmp.Or(t.roster.inherited, t.info.History) }

// promotable returns the replicas that may replace a master without voters, also the missing ones.
func (t *tracker) promotable() []layout.Replica {
	if t.membership.Size > 0 || t.info.Demoted {
		return nil
	}
	var replicas []layout.Replica
	for _, r := range t.info.Replicas {
		if _, missing := t.missing[r.Address]; r.Online && !isSilent(r) && !missing {
			replicas = append(replicas, r)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(t.missing)) {
		replicas = append(replicas, layout.Replica{Address: address, Online: true, Offset: 1})
	}
	// A replica that has come back at another address is in the list twice.
	return replicas[:min(len(replicas), t.roster.size)]
}

// expect takes replicas that have followed another history for the last list.
func (t *tracker) expect(replicas []layout.Replica, history string) {
	if len(replicas) > 0 {
		t.counted(layout.Replication{Replicas: replicas}, 0)
		t.roster.size, t.roster.inherits, t.roster.inherited = len(replicas), true, history
	}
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

// ReplicaList says what is known of the replicas of a master without voters.
func (m *Master) ReplicaList() layout.ReplicaList {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.tracker.roster
	return layout.ReplicaList{
		Listed: r.listed, HadReplicas: m.HadReplicas(),
		Incomplete: r.inherits || len(m.tracker.missing) > 0, Inherited: r.inherited,
	}
}

// Inherit is for a restarted process that takes the place of a dead master. That master's replicas
// count as missing here, because one of them may be promoted. Call it before the first write.
func (m *Master) Inherit(dead *Master) {
	dead.mu.Lock()
	defer dead.mu.Unlock()
	m.tracker.inherit(&dead.tracker)
	m.hadReplicas.Store(dead.hadReplicas.Load())
}

// Promotable returns the replicas that may replace a master without voters, and their history.
func (m *Master) Promotable() (replicas []layout.Replica, history string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tracker.promotable(), m.tracker.promotableHistory()
}

// InheritReplicas is Inherit for a client that comes from one of the dead master's replicas. If the
// client knows no list of these replicas, it misses only the replica that it comes from.
func (m *Master) InheritReplicas(replicas []layout.Replica, history string) {
	if len(replicas) == 0 {
		replicas = []layout.Replica{{Online: true, Offset: 1}}
	}
	m.tracker.expect(replicas, history)
	m.hadReplicas.Store(true)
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
