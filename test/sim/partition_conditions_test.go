package sim_test

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
)

// These are the longer conditions of the rules and excuses on writes, in the order of the table.

// isThere says whether a replica follows a master, and has been well for a while.
func isThere(n, master *node) bool { return n.follows == master && n.missing.IsZero() }

// backupsPassForReplicas says whether nobody tells the client which followers can be promoted. That
// is always so without voters. With voters, it is so for a backup that has just connected, and
// until the sentinels have reported a priority of 0. A cluster has two further cases:
//
//   - The master's view of the cluster has no replica of its own, to compare its followers with.
//   - The client has never found a replica in the master's list. A backup in that list looks like
//     this replica behind a NAT, until a scan shows that the master suspects the replica.
func (s *site) backupsPassForReplicas(w *write) bool {
	isNew := func(n *node) bool {
		stay := w.writer.stayOf(n)
		return w.written.Sub(latest(stay.began, stay.joined)) <= scanEvery
	}
	switch {
	case s.voters == 0, slices.ContainsFunc(w.backups, isNew):
		return true
	case s.mode == config.ModeSentinel:
		return slices.ContainsFunc(w.backups, func(n *node) bool { return !w.by.knowsPriority(w.writer, n) })
	}
	peers := w.writer.bus.peers
	isReplica := func(n *node) bool { return peers[n].follows == w.writer }
	mayHaveAlias := func(n *node) bool {
		suspected := s.doubts(w.writer, n) && time.Since(latest(peers[n].data, peers[n].ping.Time)) > s.downAfter+scanEvery+time.Second
		return !suspected && !w.by.met[[2]string{w.writer.address(), n.address()}]
	}
	return w.copies == 0 && !slices.ContainsFunc(w.lacking, isReplica) || slices.ContainsFunc(w.lacking, mayHaveAlias)
}

// missingSince is when a replica went missing at the master of the write. That time is still to
// come for a replica that is there, and long ago for one that has never been there. If another
// follower has gone just before, one WAIT can wait for that follower and show both losses, so the
// start of that WAIT counts.
func (w *write) missingSince(n *node) time.Time {
	own := w.writer.stayOf(n).wasThere
	first := own
	for _, other := range w.writer.followers {
		if own.Sub(other.wasThere) <= backedFor {
			first = earliest(first, latest(other.wasThere, own.Add(-longestWait)))
		}
	}
	return first.Add(tick)
}

// longestWait is the default of SlavesSyncTimeout.
const longestWait = time.Second

func (s *site) isSmallCluster() bool { return s.mode == config.ModeCluster && s.voters <= 2 }

// wasBacked says whether half of the voters had heard from the master within backedFor before the
// write, and since a replica went missing. A renewal also counts if its trust ends before their
// word grows old.
func (s *site) wasBacked(w *write, replica *node) bool {
	from := earliest(w.written, w.missingSince(replica))
	if !w.isGrant {
		from = earliest(from, w.until.Add(-backedFor))
	}
	return s.halfHaveHeard(w, latest(from, w.written.Add(-backedFor-tick)))
}

func (s *site) halfHaveHeard(w *write, from time.Time) bool {
	return 2*count(s.nodes, func(voter *node) bool { return !w.by.heard[[2]*node{w.writer, voter}].Before(from) }) >= s.voters
}

// hasLeft says whether a replica has left the master while that was backed, and is not listed any
// more.
func (s *site) hasLeft(w *write, n *node) bool {
	unlisted := n.stream == nil || n.follows != w.writer
	return w.writer.wasCopiedBy(n) && unlisted && s.halfHaveHeard(w, latest(w.missingSince(n), w.writer.stayOf(n).began))
}

// isNewAt says whether a replica has not been with a master for a whole interval between two scans.
func isNewAt(n, master *node) bool {
	stay := master.stayOf(n)
	return !master.wasCopiedBy(n) || stay.wasThere.Before(stay.began.Add(scanEvery))
}

// hasMet says whether a client without voters must know that a replica belongs to the master.
func (s *site) hasMet(w *write, n *node) bool {
	if s.front == "" {
		return w.writer.wasCopiedBy(n) && w.by.openedBeforeLossOf(n)
	}
	return w.writer.wasCopiedBy(n) && w.by.met[[2]string{w.writer.address(), n.address()}]
}

func (v *service) openedBeforeLossOf(n *node) bool {
	return n.missing.IsZero() || v.opened.by(n.missing.Time)
}

// isWarned says whether a replica lacks the write, and the client reaches a server that knows of a
// failover. Behind one address, a client looks only for the replicas that it has met.
func (s *site) isWarned(w *write) bool {
	if s.front == "" {
		return len(w.lacking) > 0 && !w.by.warned[w.writer].IsZero()
	}
	return slices.ContainsFunc(w.lacking, func(n *node) bool { return s.isOfferedSuccessor(w, n) })
}

func (s *site) isOfferedSuccessor(w *write, n *node) bool {
	return (s.hasMet(w, n) || w.writer.outranks == n.server) && s.warns(n, w.writer) && w.by.sees(n)
}

// hadToKnow says whether the client has had the time to learn of the failover. It must notice at
// once if it can ask the servers, and the promoted replica had been well. Otherwise an earlier
// answer lasts for backedFor.
func (s *site) hadToKnow(w *write) bool {
	v, earlier := w.by, w.written.Add(-backedFor)
	if s.front != "" { // a name leads to a replica before its promotion, too
		return slices.ContainsFunc(w.lacking, func(n *node) bool {
			return s.isOfferedSuccessor(w, n) && v.reached[n].by(earlier) && n.promoted.Before(earlier)
		})
	}
	sudden := slices.ContainsFunc(s.members, func(n *node) bool {
		// News that comes after the promotion is found by the next round of questions, within a second.
		told := v.warned[w.writer].by(latest(n.promoted.Add(tick), w.written.Add(-time.Second)))
		return told && s.warns(n, w.writer) && !n.wasMissing && n.promoted.Before(w.written)
	})
	return v.warned[w.writer].by(earlier) || sudden && v.warned[w.writer].by(w.written) &&
		slices.ContainsFunc(s.nodes, func(n *node) bool { return v.reached[n].by(earlier) && s.warns(n, w.writer) })
}

// isSplit says whether there have been two masters for long, and no voter tells the client of the
// new one. That looks like a replica that was taken out on purpose.
func (s *site) isSplit(v *service, old *node) bool {
	return !s.voterNamesASuccessor(v, old) &&
		slices.ContainsFunc(s.members, func(n *node) bool { return s.warns(n, old) && time.Since(n.promoted) >= failoverPause })
}

func (s *site) voterNamesASuccessor(v *service, old *node) bool {
	return slices.ContainsFunc(s.nodes, func(n *node) bool {
		return (n.bus != nil || n.watch != nil && n.watch.named() != old) && v.sees(n) && s.warns(n, old)
	})
}

// isUnlisted says whether a server does not follow the master, and the client reaches sentinels, of
// which none lists that server. Nor does anybody list an unannounced replica that has lost its
// master before the client's first write there.
func (s *site) isUnlisted(w *write, n *node) bool {
	if n.oddity == unannounced && n.stream == nil && !w.by.met[[2]string{w.writer.address(), n.address()}] {
		return true
	}
	lists := func(by *node) bool { return w.by.sees(by) && by.watch.known[n] != nil }
	return n.follows != w.writer && slices.ContainsFunc(s.watchers, w.by.sees) && !slices.ContainsFunc(s.watchers, lists)
}

// hasOnlyRivals says whether a replica was promoted without voters, and no later master has ever
// followed it. Then nothing tells a client which of them is meant.
func (s *site) hasOnlyRivals(m *node) bool {
	return s.voters == 0 && !m.promoted.IsZero() &&
		!slices.ContainsFunc(s.members, func(n *node) bool { return s.warns(n, m) && m.wasCopiedBy(n) })
}

// countNewReplicas counts the replicas with the write of which only the master's list tells, and
// that have joined since the client had to read that list.
func (s *site) countNewReplicas(w *write) int {
	return count(s.members, func(n *node) bool {
		hidden := n.oddity == unannounced && w.by.opened.by(n.well.Time) || s.front != ""
		return n != w.writer && n.promotable() && hidden && !slices.Contains(w.lacking, n) && !n.well.by(w.written.Add(-scanEvery))
	})
}
