package topology

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
)

// Ask sends commands to a node in one pipeline, within the command timeout. It returns an error
// only if it cannot connect; each result carries its own error. The commands have urgent priority,
// so that a burst of acquisitions cannot make a master or a voter look unresponsive.
func (t *Topology) Ask(ctx context.Context, n *Node, commands ...[]string) ([]rueidis.RedisResult, error) {
	link, err := t.connAt(ctx, n)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(conn.WithUrgentPriority(ctx), t.cfg.Timeout)
	defer cancel()
	return link.DoMulti(ctx, pipelineOf(link, commands)...), nil
}

// Query is like Ask, for commands without keys from whose refusal the caller draws a conclusion. It
// repeats the commands after a new refusal.
func (t *Topology) Query(ctx context.Context, n *Node, queries ...[]string) ([]rueidis.RedisResult, error) {
	link, err := t.connAt(ctx, n)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(conn.WithUrgentPriority(ctx), t.cfg.Timeout)
	defer cancel()
	return n.query(ctx, link, queries...), nil
}

func pipelineOf(c rueidis.CommandClient, commands [][]string) []rueidis.Completed {
	pipeline := make([]rueidis.Completed, len(commands))
	for i, words := range commands {
		pipeline[i] = c.B().Arbitrary(words...).Build()
	}
	return pipeline
}

// command is like Query, for one command.
func (t *Topology) command(ctx context.Context, n *Node, words ...string) (rueidis.RedisMessage, error) {
	results, err := t.Query(ctx, n, words)
	if err != nil {
		return rueidis.RedisMessage{}, err
	}
	result, err := results[0].ToMessage()
	if err != nil && !rueidis.IsRedisNil(err) {
		return result, fmt.Errorf("%s: %s: %w", n.address, strings.Join(words, " "), err)
	}
	return result, nil
}

// roleOf queries a server for its replication role.
func (t *Topology) roleOf(ctx context.Context, n *Node) (layout.Role, error) {
	result, err := t.command(ctx, n, "INFO", "replication")
	if err != nil {
		return layout.Role{}, err
	}
	text, err := result.ToString()
	if err != nil {
		return layout.Role{}, fmt.Errorf("%s: INFO replication: %w", n.address, err)
	}
	n.Writes.NoteInfoWorks()
	r := layout.ReadRole(text)
	r.Address = n.address
	return r, nil
}

// retryIfBroken runs query, and retries once if the connection breaks. When a sentinel promotes a
// replica, it closes the replica's client connections, including those that are still logging in.
func retryIfBroken[T any](ctx context.Context, n *Node, query func(context.Context, *Node) (T, error)) (T, error) {
	began := time.Now()
	result, err := query(ctx, n)
	switch {
	case conn.IsBrokenConn(err):
		return query(ctx, n)
	case conn.ClosedByServer(err):
		// After a failed dial, package conn refuses to dial again for as long as that dial took,
		// even for an urgent request. Wait until that time is over.
		conn.Sleep(ctx, time.Since(began))
		return query(conn.WithUrgentPriority(ctx), n)
	default:
		return result, err
	}
}

// Client returns the connection to the master of a key, for commands other than the scripts of
// package lua. The connection does not follow redirects.
func (t *Topology) Client(ctx context.Context, key string) (rueidis.Client, error) {
	n := t.Master(key)
	if n == nil {
		t.RequestRefresh()
		return nil, conn.ErrNoMaster
	}
	return t.connAt(ctx, n)
}
