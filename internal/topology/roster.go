package topology

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/redlatch/redlatch/config"
)

// peer is a server that could take a master's place.
type peer struct {
	address string
	down    bool // those who would promote it have given it up
	// marked says that a sentinel can't reach it; on a roster, one that is in touch with a
	// majority. That is less than down: the others may reach it, so it is still expected and asked.
	marked bool
}

// roster is what others than a master say of it and its replicas. It never changes.
type roster struct {
	peers    []peer
	backed   bool // see absence
	failover bool

	// Below sentinels, whom to ask again, in which epoch they have named the master, and who has
	// answered the follower.

	sentinels map[string]string
	epoch     uint64
	views     []view
}

// expected is how many replicas the master should have.
func (r *roster) expected() (n int) {
	for _, p := range r.peers {
		if !p.down {
			n++
		}
	}
	return n
}

// next is the roster of a master by the views of a cluster's nodes or of sentinels. A replica is
// down if all who know it say so. Where nobody names the master, its replicas are those of before.
func (r *roster) next(master string, views []view) *roster {
	next := &roster{sentinels: r.sentinels, epoch: r.epoch, views: r.views}
	up, names := make(map[string]bool), 0
	for _, v := range views {
		if !v.names(master) {
			next.failover = next.failover || r.sentinels != nil && v.claims[0].epoch > r.epoch
			continue
		}
		names++
		next.failover = next.failover || v.failingOver
		for _, p := range v.replicas[master] {
			up[p.address] = up[p.address] || !p.down
		}
	}
	if names == 0 {
		for _, p := range r.peers {
			up[p.address] = true
		}
	}
	// A cluster marks a node as failed by a majority, and stops a master that has lost its own.
	next.backed = names > 0 && (r.sentinels == nil || quorum(names, len(r.sentinels)))
	for _, address := range slices.Sorted(maps.Keys(up)) {
		marked := !up[address] && r.vouched(views, master, address)
		next.peers = append(next.peers, peer{address: address, down: next.backed && !up[address], marked: marked})
	}
	return next
}

// vouched says whether a replica is marked by a sentinel that is in touch with a majority. That one
// is not on the wrong side of a partition, and would have been told of another master.
func (r *roster) vouched(views []view, master, replica string) bool {
	return slices.ContainsFunc(views, func(v view) bool {
		return quorum(v.inTouch, len(r.sentinels)) &&
			slices.ContainsFunc(v.replicas[master], func(p peer) bool { return p.address == replica && p.marked })
	})
}

// lacksReplica says whether a replica is down or marked.
func (r *roster) lacksReplica() bool {
	return slices.ContainsFunc(r.peers, func(p peer) bool { return p.down || p.marked })
}

// enrol gives each master the roster that follows from the follower's last answers.
func (t *Topology) enrol(e *evidence, views []view) {
	views = related(e, views)
	for _, c := range e.claims {
		address := e.addressOf(c)
		if !c.inForce || address == "" {
			continue
		}
		n := t.node(address, asDataServer)
		before := *n.roster.Load()
		if !e.ofCluster() {
			before.sentinels, before.epoch, before.views = e.servers, c.epoch, views
		}
		n.roster.Store(before.next(c.master, views))
	}
}

// enrolSeeds is enrol for replicated servers: all that are not the master are its peers.
func (t *Topology) enrolSeeds(master serverRole, roles []serverRole) {
	r := &roster{backed: true}
	for _, address := range t.seeds() {
		alias := slices.ContainsFunc(roles, func(s serverRole) bool {
			return s.address == address && s.master && s.history == master.history
		})
		if address != master.address && !alias {
			r.peers = append(r.peers, peer{address: address})
		}
	}
	t.node(master.address, asDataServer).roster.Store(r)
}

// successor is a replica that has been promoted, with the history that it has since.
type successor struct{ address, history string }

// arbitrated says whether sentinels or a cluster promote replicas.
func (t *Topology) arbitrated() bool {
	return t.cfg.Servers.Mode() == config.ModeCluster || t.cfg.Servers.Mode() == config.ModeSentinel
}

// inquire finds out what has become of the replicas of a master whose data has a history. It asks
// those who would promote one, and then the replicas. successors are the promoted ones.
func (t *Topology) inquire(n *Node, history string, acked int) (a absence, successors []successor) {
	r := t.askArbiters(n)
	a = absence{arbitrated: t.arbitrated(), backed: r.backed, failover: r.failover}
	if a.failover {
		return a, nil
	}
	a.peers = make([]standing, len(r.peers))
	histories := make([]string, len(r.peers))
	var all sync.WaitGroup
	for i, p := range r.peers {
		all.Go(func() { a.peers[i], histories[i] = t.inquireOf(n.life, p, history, acked) })
	}
	all.Wait()
	for i, p := range r.peers {
		if a.peers[i] == promoted {
			successors = append(successors, successor{p.address, histories[i]})
		}
	}
	return a, successors
}

// inquireOf is inquire for one peer. It also returns the history that the peer has, if it says.
func (t *Topology) inquireOf(ctx context.Context, p peer, history string, acked int) (standing, string) {
	switch {
	case p.down:
		return down, ""
	case p.address == "":
		return stopped, ""
	}
	n, within := t.node(p.address, asDataServer), roleWithin(t.cfg)
	if last := n.silentAt.Load(); (acked > 0 || p.marked) && last != nil && time.Since(*last) < patience(t.cfg) {
		within = min(within, silentAgain)
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	answers, _ := gather(ctx, t.cfg.Timeout, []*Node{n}, t.askPeer, func([]*serverRole) bool { return false })
	switch {
	case len(answers) == 0 && p.marked:
		return down, ""
	case len(answers) == 0:
		return silent, ""
	case answers[0] == nil:
		return stopped, ""
	default:
		return standingOf(*answers[0], history), answers[0].history
	}
}

// roleWithin is how long a peer has to say its role, before it counts as silent.
func roleWithin(cfg config.Config) time.Duration { return min(2*askGrace, cfg.Timeout/4) }

// silentAgain is roleWithin for a peer that was silent a moment ago, where a write can count
// without its answer. The question goes on, and a late answer gives the peer its full time back.
const silentAgain = 20 * time.Millisecond

// askPeer asks a server for its role; nil: it is stopped.
func (t *Topology) askPeer(ctx context.Context, n *Node) (*serverRole, error) {
	role, err := t.roleOf(ctx, n)
	if Broke(err) { // a sentinel ends the connections of a replica that it promotes
		role, err = t.roleOf(ctx, n)
	}
	const refusedOnWindows = syscall.Errno(10061)
	var stranger *strangerError
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows) || errors.As(err, &stranger) {
		return nil, nil //nolint:nilnil // that is an answer
	}
	return &role, err
}

// askArbiters returns a master's roster as it is now.
func (t *Topology) askArbiters(n *Node) *roster {
	r := t.rosterOf(n)
	ctx, cancel := context.WithTimeout(n.life, t.cfg.Timeout/2)
	defer cancel()
	switch t.cfg.Servers.Mode() {
	case config.ModeSentinel:
		if r.expected() == 0 { // the replica's host may be dead, and a sentinel with it
			return r.bySentinels(n.address, t.viewsAgain(ctx, n, r.views))
		}
		return r.bySentinels(n.address, t.sentinelViews(ctx, n, t.sentinelsOf(n)))
	case config.ModeCluster:
		v, err := t.clusterView(ctx, n)
		if err != nil {
			return r.next("", nil)
		}
		r = r.next(v.by, []view{v})
		r.failover = !r.backed // it is no master in its own eyes
		return r
	default:
		return r
	}
}

// sentinelsOf returns the addresses of all sentinels of a master. At first only one knows of a
// failover that an operator has asked for.
func (t *Topology) sentinelsOf(n *Node) []string {
	return slices.Concat(t.seeds(), slices.Sorted(maps.Values(n.roster.Load().sentinels)))
}

// sentinelViews returns the views of those sentinels of a master that answer before ctx ends.
func (t *Topology) sentinelViews(ctx context.Context, n *Node, sentinels []string) []view {
	r := n.roster.Load()
	views, _ := gather(ctx, t.cfg.Timeout, t.nodesAt(sentinels, asSentinel), t.sentinelView, func(views []view) bool {
		return quorum(len(views), len(r.sentinels)) || r.next(n.address, views).lacksReplica()
	})
	return views
}

// viewsAgain asks the sentinels of a master, and hardly waits for those that gave no view before.
func (t *Topology) viewsAgain(ctx context.Context, n *Node, before []view) []view {
	var heard, silent []string
	for _, address := range t.sentinelsOf(n) {
		if slices.ContainsFunc(before, func(v view) bool { return v.at == address }) {
			heard = append(heard, address)
		} else {
			silent = append(silent, address)
		}
	}
	brief, cancel := context.WithTimeout(ctx, silentAgain)
	defer cancel()
	back := make(chan []view, 1)
	go func() { back <- t.sentinelViews(brief, n, silent) }()
	return append(t.sentinelViews(ctx, n, heard), <-back...)
}

// bySentinels is next for views among which can be those of foreign sentinels.
func (r *roster) bySentinels(master string, views []view) *roster {
	return r.next(master, related(&evidence{servers: r.sentinels, claims: []claim{{master: master, inForce: true}}}, views))
}

// rosterOf is a master's roster as it is known without a question.
func (t *Topology) rosterOf(n *Node) *roster {
	if t.cfg.Servers.Mode() != config.ModeMasterSlave {
		return n.roster.Load()
	}
	r := &roster{backed: true}
	for _, address := range t.seeds()[1:] {
		if address != n.address {
			r.peers = append(r.peers, peer{address: address})
		}
	}
	return r
}

// patience is for how long it is waited for somebody to name a replica that has become a master,
// and for a silent one where nobody says that it is down.
func patience(cfg config.Config) time.Duration { return 2 * cfg.Timeout }
