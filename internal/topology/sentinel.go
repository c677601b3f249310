package topology

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
)

// heardWithin is how lately a sentinel has heard from one that it is in touch with. They ping
// each other every second, and say every two which master they name.
const heardWithin = 3 * time.Second

// sentinelDiscovery finds the master by querying all known sentinels.
type sentinelDiscovery struct {
	topology *Topology
	evidence *layout.Evidence // the result of all scans so far; nil before the first scan
	count    layout.SentinelCount
}

// open retries while the sentinels name a replica. In a coordinated failover, the master steps down
// before all sentinels know its successor.
func (s *sentinelDiscovery) open(ctx context.Context) error {
	_, err := s.topology.refresher.refresh(ctx)
	for end := time.Now().Add(heardWithin); errors.Is(err, errNamedReplica) && time.Now().Before(end) && conn.Sleep(ctx, 2*minGap); {
		_, err = s.topology.refresher.refresh(ctx)
	}
	return err
}

func (s *sentinelDiscovery) knownServers() []string { return serversIn(s.evidence) }

var errNamedReplica = errors.New("it says that it is a replica")

// scan asks the sentinels for the master. A new one counts when that server itself says
// that it is a master: after a failover it may not know yet. The known one may be frozen, so it is
// asked only when no known sentinel names it. If it is a replica, it grants no locks that others
// would have to wait for.
func (s *sentinelDiscovery) scan(ctx context.Context) (layout.Draft, error) {
	t := s.topology
	scan := &viewScan{topology: t, as: asSentinel, query: s.view, known: s.evidence}
	next, err := scan.askKnown(ctx)
	last := scan.replies
	if next == nil {
		return layout.Draft{}, err
	}
	if errors.Is(err, layout.ErrUnconfirmed) && s.evidence != nil && len(last.Replies) > 0 {
		role, failure := t.roleOf(ctx, t.node(s.evidence.Draft.Masters[0], asDataServer))
		if failure == nil && !role.Master {
			next, err = s.evidence.Next(last, 0)
		}
	}
	master := next.Draft.Masters[0]
	if n := t.node(master, asDataServer); !slices.Contains(t.Masters(), n) {
		s.noteSuccessor(master, last.Replies)
		role, failure := s.roleOfSuccessor(ctx, n)
		if failure != nil {
			return layout.Draft{}, failure
		}
		if !role.Master {
			return layout.Draft{}, fmt.Errorf("the sentinels say that %s is the master, but %w", master, errNamedReplica)
		}
	}
	s.evidence = next
	s.setMemberships(next, last.Replies)
	return layout.Draft{Masters: []string{master}}, err
}

// roleOfSuccessor waits only briefly for a connection, which is still made after that. Meanwhile
// the sentinels can name yet another master.
func (s *sentinelDiscovery) roleOfSuccessor(ctx context.Context, n *Node) (layout.Role, error) {
	if s.evidence != nil {
		brief, cancel := context.WithTimeout(ctx, s.topology.cfg.Timeout/2)
		defer cancel()
		if _, err := n.Server.Conn(brief); err != nil {
			return layout.Role{}, err
		}
	}
	return s.topology.roleOf(ctx, n)
}

// noteSuccessor stops the writes at the known master if most of the sentinels that have answered
// name another one. This client may never reach that. The next setMemberships of the node ends
// this.
func (s *sentinelDiscovery) noteSuccessor(successor string, views []layout.View) {
	naming := slices.DeleteFunc(slices.Clone(views), func(v layout.View) bool { return !v.Names(successor) })
	for _, n := range s.topology.Masters() {
		r := *s.topology.membershipOf(n)
		r.Replaced = 2*len(naming) > len(views)
		n.membership.Store(&r)
	}
}

// setMemberships tells the master its replicas and its voters, which are the sentinels.
func (s *sentinelDiscovery) setMemberships(e *layout.Evidence, views []layout.View) {
	t := s.topology
	views = layout.Related(e, views)
	seeds := slices.Compact(slices.Sorted(slices.Values(t.seeds())))
	s.count = s.count.Next(time.Now(), views, len(seeds))
	voters := replication.Membership{
		Mode: config.ModeSentinel, Voters: slices.Concat(seeds, slices.Sorted(maps.Values(e.Servers))),
		Size: s.count.Voters, Forgettable: s.count.Forgettable, Silent: make(map[string]bool),
	}
	for _, address := range e.Servers {
		voters.Silent[address] = true
	}
	for id := range layout.LivingSentinels(views) { // a living sentinel can have a dead one's address
		delete(voters.Silent, e.Servers[id])
	}
	for _, address := range seeds {
		voters.Silent[address] = !slices.ContainsFunc(views, func(v layout.View) bool { return v.At == address })
	}
	t.storeMemberships(membership{Membership: voters, evidence: e, voting: s}, views, t.Master(""))
}

func (s *sentinelDiscovery) queryVoter(ctx context.Context, address string) (layout.View, error) {
	return twiceIfBroken(ctx, s.topology.node(address, asSentinel), s.view)
}

// view reads one sentinel's view.
func (s *sentinelDiscovery) view(ctx context.Context, n *Node) (layout.View, error) {
	t := s.topology
	name := t.cfg.Servers.MasterName()
	answers, err := t.Ask(ctx, n,
		// The epoch is read before the address: so an old master never appears in the epoch of a
		// new one.
		[]string{"SENTINEL", "MASTER", name},
		[]string{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name},
		[]string{"SENTINEL", "SENTINELS", name},
		[]string{"SENTINEL", "MYID"},
		[]string{"SENTINEL", "REPLICAS", name})
	if err != nil {
		return layout.View{}, err
	}
	address, err := answers[1].AsStrSlice()
	switch {
	case reply.Of(err).Kind == reply.UnknownCommand:
		return layout.View{}, fmt.Errorf("%s is no sentinel: %w", n.address, err)
	case rueidis.IsRedisNil(err):
		return layout.View{}, fmt.Errorf("the sentinel %s knows no master named %q; see SENTINEL MASTERS for the names", n.address, name)
	case err != nil:
		return layout.View{}, fmt.Errorf("%s: SENTINEL GET-MASTER-ADDR-BY-NAME: %w", n.address, err)
	case len(address) != 2:
		return layout.View{}, fmt.Errorf("%s: SENTINEL GET-MASTER-ADDR-BY-NAME: the answer is no host and port", n.address)
	}
	master := layout.Claim{Master: t.mapped(net.JoinHostPort(address[0], address[1])), Slots: layout.SlotRange(0, 0)}
	// An old sentinel, or an ACL, can refuse the rest: then a majority decides alone.
	about, _ := answers[0].AsStrMap()
	master.Epoch, _ = strconv.ParseUint(about["config-epoch"], 10, 64)
	v := layout.View{By: n.address, At: n.address, Claims: []layout.Claim{master}, Heard: make(map[string]time.Duration)}
	noteHeard(v, t.mapped(addressIn(about)), about)
	// From the promotion on, the sentinel names the new master, and still describes the old one.
	v.FailingOver = hasFlag(about, "failover_in_progress") && about["ip"] == address[0] && about["port"] == address[1]
	v.Replicas = map[string][]layout.Peer{master.Master: s.readReplicas(v, answers[4])}
	if id, err := answers[3].ToString(); err == nil {
		v.By = id
	}
	v.Servers = s.readSentinels(v, answers[2])
	v.Servers[v.By] = n.address
	return v, nil
}

// readSentinels reads SENTINEL SENTINELS. Another sentinel counts as heard only if its hello
// messages arrive, which would tell of a failover. Without ids, it could be counted twice.
func (s *sentinelDiscovery) readSentinels(v layout.View, answer rueidis.RedisResult) map[string]string {
	servers := make(map[string]string)
	all, _ := answer.ToArray()
	for _, peer := range all {
		if about, err := peer.AsStrMap(); err == nil && about["runid"] != "" {
			servers[about["runid"]] = s.topology.mapped(addressIn(about))
			if hello, err := time.ParseDuration(about["last-hello-message"] + "ms"); err == nil && hello < heardWithin && v.By != v.At {
				noteHeard(v, about["runid"], about)
			}
		}
	}
	return servers
}

// noteHeard notes a sentinel's last good reply from a server. Without a connection that time means
// nothing: a sentinel sets it when it starts.
func noteHeard(v layout.View, server string, about map[string]string) {
	age, err := time.ParseDuration(about["last-ok-ping-reply"] + "ms")
	if err == nil && !hasFlag(about, "disconnected") && !hasFlag(about, "s_down") {
		v.Heard[server] = age
	}
}

func addressIn(about map[string]string) string { return net.JoinHostPort(about["ip"], about["port"]) }

// readReplicas reads SENTINEL REPLICAS, which has the new master, too, until a failover is
// over. The former master counts as down until it has reported as a replica: after a failover, the
// sentinels need their whole down-after time again to mark one that has died.
func (s *sentinelDiscovery) readReplicas(v layout.View, answer rueidis.RedisResult) (peers []layout.Peer) {
	all, _ := answer.ToArray()
	for _, replica := range all {
		about, err := replica.AsStrMap()
		if err != nil {
			continue
		}
		p := layout.Peer{
			Address: s.topology.mapped(addressIn(about)), Announced: addressIn(about),
			Unreported: about["master-host"] == "?", NeverPromoted: about["slave-priority"] == "0",
		}
		p.Down = hasFlag(about, "s_down") || p.Unreported
		noteHeard(v, p.Address, about)
		if !v.Names(p.Address) {
			peers = append(peers, p)
		}
	}
	return peers
}

func hasFlag(about map[string]string, flag string) bool {
	return slices.Contains(strings.Split(about["flags"], ","), flag)
}

// vote also counts a sentinel that has not heard of the last failover yet, and watches the
// new master as a replica.
func (*sentinelDiscovery) vote(r *membership, v layout.View, master string, asked time.Time) replication.Vote {
	names, epoch := v.Names(master), v.Claims[0].Epoch
	vote := replication.Vote{By: v.By, Failover: names && v.FailingOver || !names && epoch > r.claim.Epoch, Others: make(map[string]time.Time)}
	if age, heard := v.Heard[master]; heard && (names || epoch < r.claim.Epoch) {
		vote.Heard = asked.Add(-age)
	}
	for id := range v.Servers {
		if age, heard := v.Heard[id]; heard {
			vote.Others[id] = asked.Add(-age)
		}
	}
	return vote
}

// CountSentinels asks all sentinels now, within about Timeout. It returns how many count as voters,
// and how many of them are alive: they answer, or one that answers has just heard from them. It is
// only for a topology with Sentinel, and fails if no sentinel answers.
func (t *Topology) CountSentinels(ctx context.Context) (alive, voters int, err error) {
	s, ok := t.discovery.(*sentinelDiscovery)
	if !ok {
		return 0, 0, errors.New("the servers have no sentinels")
	}
	r := t.membership.Load()
	views, err := gather(ctx, t.cfg.Timeout, t.nodesAt(r.Voters, asSentinel), s.view, func([]layout.View) bool { return false })
	return min(len(layout.LivingSentinels(layout.Related(r.evidence, views))), r.Size), r.Size, err
}
