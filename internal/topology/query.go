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

// twiceIfBroken asks again after a broken connection. A sentinel ends the connections of a replica
// that it promotes, also those that are just logging in.
func twiceIfBroken[T any](ctx context.Context, n *Node, ask func(context.Context, *Node) (T, error)) (T, error) {
	began := time.Now()
	answer, err := ask(ctx, n)
	switch {
	case conn.Broke(err):
		return ask(ctx, n)
	case conn.ClosedByServer(err):
		// Even an urgent request gets no new connection for as long as the failed attempt took.
		conn.Sleep(ctx, time.Since(began))
		return ask(conn.AsUrgent(ctx), n)
	default:
		return answer, err
	}
}

// Client returns the connection to the master of a key, for commands that are not in the catalog of
// scripts. It does not follow redirects.
func (t *Topology) Client(ctx context.Context, key string) (rueidis.Client, error) {
	n := t.Master(key)
	if n == nil {
		t.RequestRefresh()
		return nil, conn.ErrNoMaster
	}
	return t.connAt(ctx, n)
}
