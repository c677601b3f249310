package replication

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/layout"
)

const (
	// backingLasts is for how long no automatic failover can follow after half of the voters have
	// heard from the master. Sentinels ping it each second.
	backingLasts = 3 * time.Second
	// roundLasts is for how long a round of questions rules out a forced failover, unless a replica
	// connects to the master or leaves it.
	roundLasts = time.Second
)

// state answers "is this still the master?". The package comment draws it.
type state uint8

const (
	doubted  state = iota // a replica is missing, and the master is not backed
	replaced              // somebody reports a failover or a promotion
	backed                // a replica is missing, and half of the voters have heard from the master
	complete              // each replica that could be promoted has acknowledged
	alone                 // nothing could be promoted
)

// write is a write that the master has answered.
type write struct {
	// leaseEnds is for a renewal. It is zero for a grant, which needs a copy, too.
	leaseEnds time.Time
	// unanswered is set while no WAIT has said who has the write. Then all replicas are missing.
	unanswered *doubt
}

// doubt says how new the answers must be that back a master.
type doubt struct {
	since time.Time // when a replica went missing
	round int       // the first round of questions after that
}

// round is one round of questions to the voters and the replicas.
type round struct {
	number int
	began  time.Time
}

// tracker judges the writes at one master. It has no I/O and no clock.
type tracker struct {
	replicaSet
	demanded int           // by SyncedSlavesAtLeast
	patience time.Duration // for a replica of which nobody can say more: twice Timeout

	acks, copies int       // of the last write: by anybody, and by replicas that could be promoted
	copied       []string  // the addresses of these replicas
	hoped        int       // with fewer copies of the next write, a replica has gone missing
	lostCopy     time.Time // when that was noticed last
	doubt        doubt
	missing      map[string]time.Time // since when, by address; see noteMissing
	roster       roster

	begun   int                   // rounds of questions
	ended   round                 // the last one that has had its time
	hurried round                 // the same for renewals, which have less time with a short watchdog
	votes   map[string]Vote       // by address
	roles   map[string]peerAnswer // by address
}

// peerAnswer is what a peer has said last.
type peerAnswer struct {
	asked    time.Time
	history  string
	promoted time.Time // when it first said so; zero: it is not
}

// judge returns the state of the master, and why a write does not count in it.
func (t *tracker) judge(now time.Time, w write) (state, error) {
	switch {
	case t.membership.Replaced:
		return replaced, errFailover
	case t.isAlone():
		return alone, nil
	case w.unanswered == nil && !t.knowsOfPromotion(now, w) && t.isComplete():
		return complete, nil
	}
	if err := t.failover(now, w); err != nil {
		return replaced, err
	}
	d, last := t.doubt, t.ended
	if own := w.unanswered; own != nil {
		d = doubt{later(d.since, own.since), max(d.round, own.round)}
	}
	// A lease that ends before any failover can happen need not wait for the voters' next ping.
	if !w.leaseEnds.IsZero() {
		d.since, last = earlier(d.since, w.leaseEnds.Add(-backingLasts)), t.hurried
	}
	switch {
	case last.number < d.round, now.Sub(last.began) >= roundLasts, !t.halfHaveHeard(now, d.since):
		return doubted, t.whyUnbacked(now)
	case w.leaseEnds.IsZero() && (t.waitsForMissing(now) || t.waitsForDropped(now)):
		return backed, errSilent
	default:
		return backed, nil
	}
}

// isAlone is false while the master keeps a backlog, which it does for an hour after its last
// replica has left: that one can come back, and the voters can promote it, between two counts.
func (t *tracker) isAlone() bool {
	return t.expected == 0 && (!t.info.Backlog || t.membership.Size == 0)
}

func (t *tracker) isComplete() bool {
	onlyBystanders := t.expected+len(t.former) == 0 && len(t.bystanders) > 0 &&
		!slices.ContainsFunc(t.info.Replicas, func(r layout.Replica) bool { return r.Lag > 1 }) // its priority can have changed
	return t.copies >= max(t.expected, 1) || onlyBystanders
}

// failover returns the report of a failover, if there is one.
func (t *tracker) failover(now time.Time, w write) error {
	for _, v := range t.votes {
		if v.Failover && now.Sub(v.asked) < backingLasts {
			return errFailover
		}
	}
	if t.knowsOfPromotion(now, w) {
		return errPromoted
	}
	return nil
}

// knowsOfPromotion says whether a replica's last answer was that it is promoted. That outweighs all
// acknowledgements, which can be a backup's. A promoted replica that nobody names in time was taken
// out on purpose. A long Timeout must not cost the holds meanwhile.
func (t *tracker) knowsOfPromotion(now time.Time, w write) bool {
	named := t.patience
	if !w.leaseEnds.IsZero() {
		named = min(named, 2*backingLasts)
	}
	for _, p := range t.roles {
		if now.Sub(p.promoted) < named {
			return true
		}
	}
	return false
}

// whyUnbacked names SENTINEL RESET only if that command would let writes count.
func (t *tracker) whyUnbacked(now time.Time) error {
	enoughFor := 2 * t.countBackers(now, time.Time{})
	if m := t.membership; enoughFor < m.Size && enoughFor >= m.Size-m.Forgettable {
		return errOutnumbered
	}
	return errUnbacked
}

func (t *tracker) halfHaveHeard(now, since time.Time) bool {
	return 2*t.countBackers(now, since) >= t.membership.Size
}

// votersToRequery returns nil if half of the voters have heard from the master lately, and since a
// time. Otherwise it returns the voters that have not.
func (t *tracker) votersToRequery(now, since time.Time) []string {
	if t.halfHaveHeard(now, since) {
		return nil
	}
	oldest := later(now.Add(-backingLasts), since)
	return slices.DeleteFunc(slices.Clone(t.membership.Voters), func(address string) bool {
		return !t.votes[address].Heard.Before(oldest)
	})
}

// countBackers counts the voters that have heard from the master lately, and since a time. A voter
// that does not answer this client counts if such a voter has heard from it.
func (t *tracker) countBackers(now, since time.Time) int {
	since = later(since, now.Add(-backingLasts))
	backers := make(map[string]bool)
	for _, v := range t.votes {
		if v.Heard.Before(since) {
			continue
		}
		backers[v.By] = true
		for id, heard := range v.Others {
			if !heard.Before(since) && !t.hasAnswered(id, since) {
				backers[id] = true
			}
		}
	}
	return len(backers)
}

func (t *tracker) hasAnswered(voter string, since time.Time) bool {
	for _, v := range t.votes {
		if v.By == voter && !v.asked.Before(since) {
			return true
		}
	}
	return false
}

// enoughCopies answers the second question for the last write.
func (t *tracker) enoughCopies(now time.Time) bool {
	switch {
	case t.copies > 0 || t.demanded > 0: // bystanders fill up the number, but stand in for no replica
		return t.acks >= t.demanded && t.copies >= min(t.demanded, max(t.expected, min(len(t.former), 1)))
	case t.there > 0:
		return false
	case t.membership.Size == 0:
		return t.linked == 0 || now.Sub(t.lostCopy) >= t.patience
	default:
		return t.unknown == 0 || now.Sub(t.doubt.since) >= time.Second
	}
}

// waitsForDropped says whether a grant without a copy waits for a replica that the master has
// dropped. Without voters, only the configured replicas can say that they were not promoted.
func (t *tracker) waitsForDropped(now time.Time) bool {
	if t.membership.Size > 0 || t.copies > 0 || t.dropped == 0 || now.Sub(t.lostCopy) >= t.patience {
		return false
	}
	return slices.ContainsFunc(t.membership.Peers, func(p layout.Peer) bool { return t.roles[p.Address].asked.Before(t.ended.began) })
}
