package replication

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
)

func newTracker(cfg config.Config) tracker {
	return tracker{
		replicaSet: replicaSet{membership: &Membership{}, seen: make(map[string]bool), former: make(map[string]bool)},
		demanded:   cfg.CheckLockSyncedSlaves.Count(), patience: 2 * cfg.Timeout,
		votes: make(map[string]Vote), roles: make(map[string]peerAnswer), missing: make(map[string]time.Time),
	}
}

// scanned takes the membership of the last scan.
func (t *tracker) scanned(r *Membership) {
	if r == t.membership {
		return
	}
	t.membership = r
	maps.DeleteFunc(t.votes, func(address string, _ Vote) bool { return !slices.Contains(r.Voters, address) })
	maps.DeleteFunc(t.roles, func(address string, _ peerAnswer) bool {
		return !slices.ContainsFunc(r.Peers, func(p layout.Peer) bool { return p.Address == address })
	})
	t.recount()
}

// counted takes the master's answer to INFO. acks is the answer to a WAIT just before it, or 0.
func (t *tracker) counted(info layout.Replication, acks int) {
	before := t.info
	if t.info = info; info.History != before.History { // what it had as an earlier master says nothing
		clear(t.seen)
		clear(t.roles)
		t.tally, t.copies, t.hoped, t.doubt.round = tally{}, 0, 0, t.begun+1
	}
	if slices.ContainsFunc(before.Replicas, func(r layout.Replica) bool { return !t.lists(r.Address) }) {
		t.doubt.round = t.begun + 1 // a replica that is promoted closes its link
	}
	if t.info.Syncs = cmp.Or(info.Syncs, before.Syncs); t.info.Syncs != before.Syncs {
		t.doubt.round = t.begun + 1 // one can come back and be promoted between two lists
	}
	t.noOffsets = len(info.Replicas) > 0 && info.Replicas[0].Offset == 0 && (t.noOffsets || acks > 0 && len(before.Replicas) == len(info.Replicas))
	t.recount()
}

// recount updates the replicaSet. A replica that has come back can go missing before its first
// write.
func (t *tracker) recount() {
	before := t.tally
	t.update()
	if t.linked > before.linked || t.answering > before.answering {
		t.hoped = max(t.hoped, t.linked)
	}
	if t.reachable > before.reachable {
		t.hoped = max(t.hoped, t.reachable)
	}
}

// acknowledged takes the answer to the WAIT behind a write that ran at a time, or before it.
func (t *tracker) acknowledged(now, written time.Time, acks int) {
	copied := t.copiesAt(acks) // one replica can come back while another goes missing
	exchanged := slices.ContainsFunc(t.copied, func(address string) bool { return !slices.Contains(copied, address) })
	if t.copies = t.copiesAmong(acks); t.copies < t.hoped || exchanged {
		t.doubt, t.lostCopy = doubt{written, t.begun + 1}, now
	}
	t.hoped, t.acks, t.copied = t.copies, acks, copied
	if r := &t.roster; r.size > 0 && acks >= r.size { // that is as good as a list, and mostly newer
		r.listed = later(r.listed, written)
	}
}

// peerSaid takes the role of a peer.
func (t *tracker) peerSaid(now time.Time, address string, asked time.Time, role layout.Role) {
	answer := peerAnswer{asked: asked, history: role.History}
	inherited := t.roster.inherited != "" && role.History != t.info.History && role.Replaces(t.roster.inherited)
	if before := t.roles[address]; role.Replaces(t.info.History) || inherited {
		if answer.promoted = before.promoted; before.promoted.IsZero() || before.history != role.History {
			answer.promoted = now
		}
	}
	t.roles[address] = answer
}

// goesOnWithout says whether grants count without the missing replicas, which are then forgotten as
// far as they can be.
func (t *tracker) goesOnWithout(now time.Time) bool {
	if s, err := t.judge(now, write{}); s != backed || err != nil || !t.enoughCopies(now) {
		return false
	}
	t.forget()
	return true
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
