package topology

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/reply"
)

// discoverer asks the servers where the masters are. Also with an error it can return a layout,
// which nobody confirms at present; an empty one means that nothing changes.
type discoverer func(ctx context.Context) (layout.Draft, error)

const (
	// waitForRest is how long the others may still answer when the answers are sufficient.
	waitForRest = 250 * time.Millisecond
	// heardWithin is how lately a sentinel has heard from one that it is in touch with. They ping
	// each other every second, and say every two which master they name.
	heardWithin = 3 * time.Second
)

// askAll asks nodes and returns what decide makes of their answers. It waits for all of them as
// long as decide has an error, but not longer than Timeout.
func askAll[T, D any](
	ctx context.Context, t *Topology, nodes []*Node, ask func(context.Context, *Node) (T, error), decide func(layout.Inquiry[T]) (D, error),
) (D, error) {
	r := layout.Inquiry[T]{Began: time.Now(), Configured: len(t.seeds())}
	answers, failure := gather(ctx, t.cfg.Timeout, nodes, ask, func(answers []T) bool {
		r.Answers, r.Ended = answers, time.Now()
		_, err := decide(r)
		return err == nil
	})
	r.Answers, r.Ended, r.Complete = answers, time.Now(), true
	decision, err := decide(r)
	if err != nil && len(answers) == 0 && failure != nil {
		err = failure
	}
	return decision, err
}

// seeds are the addresses in the config.
func (t *Topology) seeds() []string {
	var seeds []string
	for _, a := range t.cfg.Servers.Addresses() {
		seeds = append(seeds, a.Addr)
	}
	return seeds
}

// nodesToAsk are the nodes to ask about a cluster or a master below sentinels.
func (t *Topology) nodesToAsk(as askedAs) []*Node {
	return t.nodesAt(append(t.seeds(), t.evidence.ToAsk()...), as)
}

// nodesAt has each node once.
func (t *Topology) nodesAt(addresses []string, as askedAs) (nodes []*Node) {
	for _, address := range addresses {
		if address == "" { // of a server that has moved, nobody knows where
			continue
		}
		if n := t.node(address, as); !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// askViews asks a cluster's nodes or sentinels, and returns their answers with what follows.
func (t *Topology) askViews(
	ctx context.Context, as askedAs, ask func(context.Context, *Node) (layout.View, error),
) (next *layout.Evidence, last layout.Inquiry[layout.View], err error) {
	decide := func(r layout.Inquiry[layout.View]) (*layout.Evidence, error) {
		last = r
		return t.evidence.Next(r, t.cfg.LockWatchdogTimeout)
	}
	if sample := t.evidence.Sample(t.seeds()); sample != nil {
		brief, cancel := context.WithTimeout(ctx, t.cfg.Timeout/2) // leaves time for the seeds
		defer cancel()
		if next, err = askAll(brief, t, t.nodesAt(sample, as), ask, decide); err == nil {
			return next, last, nil
		}
	}
	asked := t.nodesToAsk(as)
	next, err = askAll(ctx, t, asked, ask, decide)
	if t.evidence != nil || err != nil || !next.NeedsOthers(last.Answers) {
		return next, last, err
	}
	// Only now does a new client know the others. They may be out of its reach for good.
	ctx, cancel := context.WithTimeout(ctx, waitForRest)
	defer cancel()
	others := slices.DeleteFunc(t.nodesAt(next.ToAsk(), as), func(n *Node) bool { return slices.Contains(asked, n) })
	more, _ := gather(ctx, waitForRest, others, ask, func([]layout.View) bool { return false })
	last.Answers = append(last.Answers, more...)
	next, err = next.Next(last, t.cfg.LockWatchdogTimeout)
	return next, last, err
}

// askCluster asks nodes of the cluster who serves which slots.
func (t *Topology) askCluster(ctx context.Context) (layout.Draft, error) {
	next, last, err := t.askViews(ctx, asDataServer, t.clusterView)
	if next == nil {
		return layout.Draft{}, err
	}
	t.evidence = next
	t.cluster.Store(next)
	t.setMemberships(next, last.Answers)
	return next.Draft, err
}

// clusterView reads one node's view of the cluster.
func (t *Topology) clusterView(ctx context.Context, n *Node) (layout.View, error) {
	answer, err := t.command(ctx, n, "CLUSTER", "NODES")
	var stranger *strangerError
	switch {
	case errors.As(err, &stranger):
		return stranger.view, nil
	case reply.Of(err).Kind == reply.NotACluster:
		return layout.View{}, fmt.Errorf("%s is no node of a cluster; describe it by config.Single, or its sentinels by config.Sentinel", n.address)
	case err != nil:
		return layout.View{}, err
	}
	text, err := answer.ToString()
	if err != nil {
		return layout.View{}, fmt.Errorf("%s: CLUSTER NODES: %w", n.address, err)
	}
	return t.readView(text, n.address)
}

// readView reads the reply to CLUSTER NODES that the server at an address gave.
func (t *Topology) readView(text, at string) (layout.View, error) {
	nodes, err := layout.ReadClusterNodes(text, at)
	if err != nil {
		return layout.View{}, fmt.Errorf("%s: %w", at, err)
	}
	v := layout.View{By: at, At: at, Servers: make(map[string]string), Aliases: make(map[string]string), Replicas: make(map[string][]layout.Peer)}
	v.Heard = make(map[string]time.Duration)
	byName := t.reachableNames(nodes)
	for _, node := range nodes {
		if byName[node.Name] {
			node.Address, node.Unnamed = node.Name, false
		}
		// A node without a name has the address at which it was asked, and a redirect is completed
		// in the same way.
		if node.Address != "" && !node.Unnamed {
			node.Address = t.mapped(node.Address)
		}
		for _, redirect := range []string{node.Redirect, node.Name} {
			if redirect != "" && t.mapped(redirect) != node.Address {
				v.Aliases[redirect] = node.Address
			}
		}
		if node.Self {
			v.By = node.ID
		}
		if node.Master {
			v.Claims = append(v.Claims, layout.Claim{Master: node.ID, Epoch: node.Epoch, Slots: node.Slots})
		} else {
			v.Replicas[node.Follows] = append(v.Replicas[node.Follows],
				layout.Peer{ID: node.ID, Address: node.Address, Announced: node.Redirect, Down: node.Failed})
		}
		if node.Self || !node.Failed && !node.Overdue {
			v.Heard[node.ID] = 0
		}
		v.Servers[node.ID] = node.Address
	}
	return v, nil
}

// command sends one command, within the command timeout.
func (t *Topology) command(ctx context.Context, n *Node, words ...string) (rueidis.RedisMessage, error) {
	answers, err := t.Ask(ctx, n, words)
	if err != nil {
		return rueidis.RedisMessage{}, err
	}
	answer, err := answers[0].ToMessage()
	if err != nil && !rueidis.IsRedisNil(err) {
		return answer, fmt.Errorf("%s: %s: %w", n.address, strings.Join(words, " "), err)
	}
	return answer, nil
}

// Ask sends commands in one pipeline, within the command timeout. The error is that of the
// connecting; each result has its own. The commands do not queue behind acquisitions: a burst of
// those must not make a master or a voter look silent.
func (t *Topology) Ask(ctx context.Context, n *Node, commands ...[]string) ([]rueidis.RedisResult, error) {
	link, err := t.connAt(ctx, n)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(conn.AsUrgent(ctx), t.cfg.Timeout)
	defer cancel()
	var pipeline []rueidis.Completed
	for _, words := range commands {
		pipeline = append(pipeline, link.B().Arbitrary(words...).Build())
	}
	return link.DoMulti(ctx, pipeline...), nil
}

// mapped turns an address that a server gave into the one to dial.
func (t *Topology) mapped(address string) string {
	if t.cfg.NATMapper == nil {
		return address
	}
	return t.cfg.NATMapper(address)
}

var errNamedReplica = errors.New("it says that it is a replica")

// askSentinels asks the sentinels for the master. A new one counts when that server itself says
// that it is a master: after a failover it may not know yet. The known one may be frozen, so it is
// asked only when no known sentinel names it. If it is a replica, it grants no locks that others
// would have to wait for.
func (t *Topology) askSentinels(ctx context.Context) (layout.Draft, error) {
	next, last, err := t.askViews(ctx, asSentinel, t.sentinelView)
	if next == nil {
		return layout.Draft{}, err
	}
	if errors.Is(err, layout.ErrUnconfirmed) && t.evidence != nil && len(last.Answers) > 0 {
		role, failure := t.roleOf(ctx, t.node(t.evidence.Draft.Masters[0], asDataServer))
		if failure == nil && !role.Master {
			next, err = t.evidence.Next(last, 0)
		}
	}
	master := next.Draft.Masters[0]
	if n := t.node(master, asDataServer); !slices.Contains(t.Masters(), n) {
		t.noteSuccessor(master, last.Answers)
		role, failure := t.roleOfSuccessor(ctx, n)
		if failure != nil {
			return layout.Draft{}, failure
		}
		if !role.Master {
			return layout.Draft{}, fmt.Errorf("the sentinels say that %s is the master, but %w", master, errNamedReplica)
		}
	}
	t.evidence = next
	t.setMemberships(next, last.Answers)
	return layout.Draft{Masters: []string{master}}, err
}

// roleOfSuccessor waits only briefly for a connection, which is still made after that. Meanwhile
// the sentinels can name yet another master.
func (t *Topology) roleOfSuccessor(ctx context.Context, n *Node) (layout.Role, error) {
	if t.evidence != nil {
		brief, cancel := context.WithTimeout(ctx, t.cfg.Timeout/2)
		defer cancel()
		if _, err := n.Conn(brief); err != nil {
			return layout.Role{}, err
		}
	}
	return t.roleOf(ctx, n)
}

// sentinelView reads one sentinel's view.
func (t *Topology) sentinelView(ctx context.Context, n *Node) (layout.View, error) {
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
	v.Replicas = map[string][]layout.Peer{master.Master: t.sentinelReplicas(v, answers[4])}
	if id, err := answers[3].ToString(); err == nil {
		v.By = id
	}
	v.Servers = t.sentinelPeers(v, answers[2])
	v.Servers[v.By] = n.address
	return v, nil
}

// sentinelPeers reads SENTINEL SENTINELS. Another sentinel counts as heard only if its hello
// messages arrive, which would tell of a failover. Without ids, it could be counted twice.
func (t *Topology) sentinelPeers(v layout.View, answer rueidis.RedisResult) map[string]string {
	servers := make(map[string]string)
	all, _ := answer.ToArray()
	for _, peer := range all {
		if about, err := peer.AsStrMap(); err == nil && about["runid"] != "" {
			servers[about["runid"]] = t.mapped(addressIn(about))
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

// sentinelReplicas reads SENTINEL REPLICAS, which has the new master, too, until a failover is
// over. The former master counts as down until it has reported as a replica: after a failover, the
// sentinels need their whole down-after time again to mark one that has died.
func (t *Topology) sentinelReplicas(v layout.View, answer rueidis.RedisResult) (peers []layout.Peer) {
	all, _ := answer.ToArray()
	for _, replica := range all {
		about, err := replica.AsStrMap()
		if err != nil {
			continue
		}
		p := layout.Peer{
			Address: t.mapped(addressIn(about)), Announced: addressIn(about),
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

// roleOf asks a server for its role.
func (t *Topology) roleOf(ctx context.Context, n *Node) (layout.Role, error) {
	answer, err := t.command(ctx, n, "INFO", "replication")
	if err != nil {
		return layout.Role{}, err
	}
	text, err := answer.ToString()
	if err != nil {
		return layout.Role{}, fmt.Errorf("%s: INFO replication: %w", n.address, err)
	}
	r := layout.ReadRole(text)
	r.Address = n.address
	return r, nil
}

// askRoles asks the servers of a replicated mode which of them is the master.
func (t *Topology) askRoles(ctx context.Context) (layout.Draft, error) {
	var nodes []*Node
	for _, address := range t.seeds() {
		nodes = append(nodes, t.node(address, asDataServer))
	}
	var roles []layout.Role
	next, err := askAll(ctx, t, nodes, t.roleOf, func(r layout.Inquiry[layout.Role]) (*layout.Mastership, error) {
		roles = r.Answers
		return t.mastership.Next(r, t.cfg.Timeout, t.cfg.LockWatchdogTimeout)
	})
	if next == nil {
		return layout.Draft{}, err
	}
	if errors.Is(err, layout.ErrNoMasterThere) {
		for _, n := range nodes {
			n.doubtAddress()
		}
	}
	next.Master = t.bestAddressOf(next.Master, roles)
	t.mastership = next
	t.setMembershipFromConfig(next.Master, roles)
	return layout.Draft{Masters: []string{next.Master.Address}}, err
}
