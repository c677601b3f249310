package topology

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
	"github.com/redlatch/redlatch/internal/reply"
)

// infoTries is how many of a client's first connections must end at INFO until it goes without.
const infoTries = 3

// process is what a node knows of its server. Node.mu guards it.
type process struct {
	layout.Identity
	// bound is set by the node's first connection. Before that, Identity is zero, or is that of the
	// server for which the node was made.
	bound bool
	// rivalled is since when checks have met a rival, and no new connection has reached the process;
	// zero: that is not so.
	rivalled time.Time
	// missed says that the last new connection has reached another server.
	missed bool
}

// purpose says why a connection was made.
type purpose uint8

const (
	forRequests  purpose = iota
	asLastResort         // for requests, after several tries that met only other servers
	forSideWork          // for messages, WAIT or lone requests
	forCheck             // only to see where the address leads
	forMovedName         // as forCheck, after lookups have shown that the host name leads elsewhere
)

func (p purpose) isCheck() bool { return p == forCheck || p == forMovedName }

// Identity is what the node's server has last said about itself on a new connection.
func (n *Node) Identity() layout.Identity {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process.Identity
}

// asksIdentity reports whether new connections ask for INFO. Sentinels and a cluster name their
// servers, so there the host is enough, unless the server's age matters.
func (n *Node) asksIdentity() bool {
	t := n.topology
	return n.followsAddress() && t.closedAtINFO.Load() < infoTries || n.as == asDataServer && t.cfg.RestartDelay > 0
}

// redialsAfter counts an error of identify, and reports whether to connect again at once. Some
// proxies close the connection at a command that they do not know, and Single works without INFO.
func (n *Node) redialsAfter(err error) bool {
	t := n.topology
	if !conn.ClosedByServer(err) || t.discovery != nil || t.Replicates() || t.cfg.RestartDelay > 0 || !n.Identity().Started.IsZero() {
		return false
	}
	t.closedAtINFO.Add(1)
	return true
}

// identify asks the server of a connection who it is. A lasting refusal of INFO is no error, and
// leaves a part of the identity empty.
func (n *Node) identify(ctx context.Context, c rueidis.CommandClient) (layout.Identity, error) {
	if !n.asksIdentity() {
		return layout.Identity{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.topology.cfg.Timeout)
	defer cancel()
	var sections [2]string // before Redis 7, INFO takes one section
	for i, result := range c.DoMulti(ctx, c.B().Info().Section("server").Build(), c.B().Info().Section("replication").Build()) {
		text, err := infoText(result)
		if err != nil {
			return layout.Identity{}, err
		}
		sections[i] = text
	}
	return layout.ReadIdentity(sections[0], sections[1], time.Now()), nil
}

// infoText returns the text of a reply to INFO. The text is empty after a lasting refusal.
func infoText(result rueidis.RedisResult) (string, error) {
	text, err := result.ToString()
	if result.NonRedisError() != nil || reply.Of(err).Temporary() {
		return "", err
	}
	if err != nil {
		text = ""
	}
	return text, nil
}

// originOf asks another master than the node's own whether it has been a replica. A request that
// fails is an error, because a stale copy could pass for a successor by its age.
func (n *Node) originOf(c rueidis.CommandClient, met layout.Identity) (layout.Origin, error) {
	known := n.Identity()
	otherMaster := !met.Replica && known.History != "" && met.History != "" && !known.SameProcess(met)
	if !otherMaster || !n.followsAddress() || met.Origin != layout.OriginUnknown {
		return met.Origin, nil
	}
	ctx, cancel := context.WithTimeout(n.Server.Life(), n.topology.cfg.Timeout)
	defer cancel()
	stats, err := infoText(c.Do(ctx, c.B().Info().Section("stats").Build()))
	return layout.ReadOrigin(stats), err
}

// admit returns nil if a new connection has reached the node's own process. If the connection has
// reached a successor, admit replaces the node and returns [replication.ErrRerouted]. For any other
// server it returns errOtherServer, or the error of the request to that server.
func (n *Node) admit(c rueidis.CommandClient, met layout.Identity, why purpose) error {
	if n.isReplaced() {
		return replication.ErrRerouted
	}
	if met.Replicated {
		n.topology.metReplication.Store(true)
	}
	origin, err := n.originOf(c, met)
	if err != nil {
		return err
	}
	met.Origin = origin
	verdict := n.record(n.judge(c, met, why), met, why)
	if verdict == layout.Move || verdict == layout.Inherit {
		n.topology.succeed(n, met, verdict == layout.Inherit)
		return replication.ErrRerouted
	}
	demoted := met.Replica && n.followsAddress() && n.isMaster() && n.topology.metMaster.Load()
	if !why.isCheck() && (verdict != layout.Same || demoted) {
		n.monitor.requestCheck()
		n.topology.RequestRefresh() // another address may lead to the node's process
	}
	switch verdict {
	case layout.Same:
		return nil
	case layout.Rival:
		return errRival
	default:
		return errOtherServer
	}
}

// judge collects the facts for [layout.Encounter.Judge]. Mostly the ids match, and nothing is sent.
func (n *Node) judge(c rueidis.CommandClient, met layout.Identity, why purpose) layout.Verdict {
	n.mu.Lock()
	known := n.process
	n.mu.Unlock()
	current, balanced := n.Server.Current(), n.followsAddress() && known != process{} && n.topology.MayFailOver()
	e := layout.Encounter{
		Known: known.Identity, Met: met, ReplicaList: n.Writes.ReplicaList(), Connected: current != nil, Unasked: balanced,
		Doubted: why.isCheck(), NameMoved: why == forMovedName, LastResort: why == asLastResort || known == process{},
	}
	if !known.rivalled.IsZero() {
		e.Alone = time.Since(known.rivalled)
	}
	if verdict := e.Judge(); verdict == layout.Same || verdict == layout.Move && !known.Replica || current == nil {
		return verdict
	}
	ctx, cancel := context.WithTimeout(n.Server.Life(), n.topology.cfg.Timeout/2)
	defer cancel()
	fresh, err := n.identify(conn.AsUrgent(ctx), current) // its role and replication ids can have changed
	if e.Connected, e.Unasked = err == nil, balanced && conn.Broke(err); e.Connected {
		e.Known, e.Known.Host = fresh, known.Host
	}
	if e.Judge() == layout.NeedsTest {
		e.Test = n.testWrite(ctx, c, current)
		e.BothListed = met.Host != known.Host && slices.Contains(n.hosts(ctx), known.Host)
	}
	// A timeout at a server that is still replying shows only a long queue, so decide nothing yet.
	if ctx.Err() != nil && (err != nil || e.Test == layout.KnownRefuses) && n.Server.HeardWithin(n.topology.cfg.Timeout/4) {
		return layout.Stay
	}
	return e.Judge()
}

// testWrite makes a [layout.WriteTest]. The key goes from the new connection to the known one,
// against the direction in which a tool for migrations would copy it.
func (n *Node) testWrite(ctx context.Context, c rueidis.CommandClient, known *conn.Conn) layout.WriteTest {
	t := n.topology
	name := t.mappedStem()
	if n.isMaster() {
		name = t.nameAt(n)
	}
	key := probeKey(name) + ":" + uuid.NewString()
	if c.Do(ctx, c.B().Set().Key(key).Value("").Px(t.cfg.Timeout).Build()).Error() != nil {
		return layout.NewRefuses
	}
	switch deleted, err := known.Do(conn.AsUrgent(ctx), known.B().Del().Key(key).Build()).AsBool(); {
	case err != nil:
		return layout.KnownRefuses
	case deleted:
		return layout.SameKeys
	default:
		return layout.OtherKeys
	}
}

// record keeps what a verdict has shown, and returns the final verdict: a node that has never had a
// connection need not be replaced, and takes the server of its first one. But a successor must not
// take over a node that misses inherited replicas.
func (n *Node) record(verdict layout.Verdict, met layout.Identity, why purpose) layout.Verdict {
	adoptable := verdict == layout.Inherit || verdict == layout.Move && !n.Writes.ReplicaList().Incomplete
	n.mu.Lock()
	defer n.mu.Unlock()
	p, used := &n.process, !why.isCheck()
	if verdict == layout.Same || adoptable && used && !p.bound {
		if p.SameProcess(met) && p.RunID != "" && p.Started.Before(met.Started) {
			met.Started = p.Started
		}
		*p = process{Identity: met, bound: p.bound || used}
		return layout.Same
	}
	p.missed = true
	return verdict
}

// noteRival is for a check that has met a rival, and not the node's process. The first such check
// is a doubt, so that many more follow before the client moves.
func (n *Node) noteRival() {
	n.mu.Lock()
	first := n.process.rivalled.IsZero()
	if first {
		n.process.rivalled = time.Now()
	}
	n.mu.Unlock()
	if first {
		n.monitor.requestCheck()
	}
}

// hasLostAddress reports whether the last new connection has reached another server.
func (n *Node) hasLostAddress() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process.missed
}
