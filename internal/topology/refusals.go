package topology

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/refusal"
)

// refusalsOf returns the node's streak of refusals for a query, such as INFO with one section.
func (n *Node) refusalsOf(query []string) *refusal.Streak {
	name := strings.Join(query, " ")
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.refusals[name] == nil {
		n.refusals[name] = new(refusal.Streak)
	}
	return n.refusals[name]
}

// query sends queries in one pipeline on a connection to the node. After a new refusal it repeats
// the pipeline at once. So the caller gets only refusals that the server has repeated, and may
// conclude that the server hides the fact.
func (n *Node) query(ctx context.Context, c rueidis.CommandClient, queries ...[]string) []rueidis.RedisResult {
	results := c.DoMulti(ctx, pipelineOf(c, queries)...)
	if doubted := n.noteResults(queries, results); doubted {
		results = c.DoMulti(ctx, pipelineOf(c, queries)...)
		n.noteResults(queries, results)
	}
	return results
}

func (n *Node) noteResults(queries [][]string, results []rueidis.RedisResult) (doubted bool) {
	for i, query := range queries {
		switch streak, err := n.refusalsOf(query), results[i].Error(); {
		case err == nil:
			streak.Clear()
		case refusal.Is(err):
			state := streak.Refused(0)
			doubted = doubted || state == refusal.Doubted
		}
	}
	return doubted
}

// Reconnected makes the client probe again which commands the server allows, because a server can
// be upgraded or downgraded and keep its address. It never blocks.
func (n *Node) Reconnected() {
	n.Writes.ProbeRefusedCommands()
	n.shardedStale.Store(true)
	n.topology.otherMode.requestProbe()
}

// NoteRefusedMessage makes the client probe the modes of pub/sub again at the master of a key,
// because that master has refused to publish. It never blocks.
func (t *Topology) NoteRefusedMessage(key string) {
	if n := t.Master(key); n != nil {
		n.recheckPubSub()
	}
}

// recheckPubSub requests a probe of each pub/sub mode that the client believes to be allowed. A
// mode that is known to be refused has its own schedule of probes, which failures must not hasten.
func (n *Node) recheckPubSub() {
	if n.refusalsOf(shardedQuery).State() == refusal.None {
		n.shardedStale.Store(true)
	}
	if other := n.topology.otherMode; other.allowed.Load() {
		other.requestProbe()
	}
}

// optionalTries is how often in a row a command that locks can do without may fail at one server.
// One failure can be chance. But a proxy may close the connection each time, which fails locks too.
const optionalTries = 2

// optionalCommand counts the consecutive failures of a command that locks can do without.
type optionalCommand struct{ failures atomic.Int32 }

func (c *optionalCommand) noteSuccess()  { c.failures.Store(0) }
func (c *optionalCommand) noteFailure()  { c.failures.Add(1) }
func (c *optionalCommand) giveUp()       { c.failures.Store(optionalTries) }
func (c *optionalCommand) givenUp() bool { return c.failures.Load() >= optionalTries }
