package locks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

// Query is a command together with the variable that receives its reply. [Into] and [IfAny] make
// queries.
type Query struct {
	Words []string
	store func(m *rueidis.RedisMessage) error
	// optional means that a missing key or a wrong type is not an error, and leaves the variable
	// unchanged.
	optional bool
	// If forbidden is not nil and the ACL denies access to the key, the query sets *forbidden to
	// true and does not fail.
	forbidden *bool
	// If refused is not nil and the server denies the key or the command, the query sets *refused
	// to true and does not fail.
	refused *bool
}

// Into returns a query that decodes its reply with read, and stores the result in *to.
func Into[T any](to *T, read func(*rueidis.RedisMessage) (T, error), words ...string) Query {
	return Query{Words: words, store: func(m *rueidis.RedisMessage) (err error) {
		*to, err = read(m)
		return err
	}}
}

// IfAny is like [Into], but leaves *to unchanged if the key is missing or has another type.
func IfAny[T any](to *T, read func(*rueidis.RedisMessage) (T, error), words ...string) Query {
	q := Into(to, read, words...)
	q.optional = true
	return q
}

// IfAllowed returns a copy of q that does not fail if the server denies the command. The copy sets
// *refused to true instead. Use IfAllowed where the manual's ACL rule may forbid the query: that
// rule makes ZCARD and ZCOUNT optional, and confines keys to a prefix.
func (q Query) IfAllowed(refused *bool) Query {
	q.refused = refused
	return q
}

// Decoders for [Into] and [IfAny].
var (
	AsText    = (*rueidis.RedisMessage).ToString
	AsTexts   = (*rueidis.RedisMessage).AsStrSlice
	AsTextMap = (*rueidis.RedisMessage).AsStrMap
	asPage    = (*rueidis.RedisMessage).AsScanEntry
)

// AsNumber decodes an integer reply.
func AsNumber(m *rueidis.RedisMessage) (int, error) {
	n, err := m.AsInt64()
	return int(n), err
}

// AsTTL decodes the reply to PTTL. It returns 0 for a missing key, and NoTTL for a key that never
// expires.
func AsTTL(m *rueidis.RedisMessage) (Millis, error) {
	switch left, err := m.AsInt64(); left {
	case -2:
		return 0, err
	case -1:
		return NoTTL, err
	default:
		return Millis(time.Duration(left) * time.Millisecond), err
	}
}

// AsTime decodes the reply to TIME.
func AsTime(m *rueidis.RedisMessage) (time.Time, error) {
	parts, err := m.AsIntSlice()
	if err == nil && len(parts) != 2 {
		err = errors.New("the reply to TIME does not have two elements")
	}
	if err != nil {
		return time.Time{}, err
	}
	return time.Unix(parts[0], parts[1]*1000), nil
}

// AsInfo decodes the reply to INFO.
func AsInfo(m *rueidis.RedisMessage) (layout.Info, error) {
	told, err := m.ToString()
	return layout.Info(told), err
}

// ScanPage returns a query for one page of SCAN. filter has further arguments, such as MATCH and
// TYPE.
func ScanPage(to *rueidis.ScanEntry, cursor uint64, filter ...string) Query {
	return scanPage(to, cursor, pageSize, filter...)
}

func scanPage(to *rueidis.ScanEntry, cursor uint64, size int, filter ...string) Query {
	return Into(to, asPage, append([]string{"SCAN", strconv.FormatUint(cursor, 10), "COUNT", strconv.Itoa(size)}, filter...)...)
}

// Subscribers returns queries that add the number of the channels' subscribers to *sum. In a
// cluster, they count both plain and sharded subscriptions (wire-protocol.md §2).
func (s *Servers) Subscribers(sum *int, name string, channels ...string) []Query {
	queries := []Query{countSubscribers(sum, "NUMSUB", channels...)}
	if s.Topology.Sharded(name) {
		queries = append(queries, countSubscribers(sum, "SHARDNUMSUB", channels...))
	}
	return queries
}

// countSubscribers returns a query that adds the counts of NUMSUB or SHARDNUMSUB to *sum.
func countSubscribers(sum *int, subcommand string, channels ...string) Query {
	count := func(m *rueidis.RedisMessage) (int, error) {
		list, err := m.ToArray()
		total := *sum
		for i := 1; i < len(list) && err == nil; i += 2 {
			var n int
			n, err = AsNumber(&list[i])
			total += n
		}
		return total, err
	}
	return Into(sum, count, append([]string{"PUBSUB", subcommand}, channels...)...)
}

// Ask sends queries to a server in one pipeline, and follows redirects. It fails if any query
// fails. A denied command must never look like an empty result, because an operator might then free
// a lock that is still in use.
func (s *Servers) Ask(ctx context.Context, n *topology.Node, queries ...Query) error {
	moved, moving, err := s.send(ctx, n, queries, false)
	masters := s.Topology.Masters()
	for _, other := range masters { // after MOVED, try each other master
		if err == nil && len(moved) > 0 && other != n {
			var more []Query
			moved, more, err = s.send(ctx, other, moved, false)
			moving = append(moving, more...)
		}
	}
	for _, other := range masters { // the master that imports the slot replies after ASKING
		if err == nil && len(moving) > 0 {
			var more []Query
			more, moving, err = s.send(ctx, other, moving, true)
			moving = append(moving, more...)
		}
	}
	if left := slices.Concat(moved, moving); err == nil && len(left) > 0 {
		return fmt.Errorf("%s: no known master currently accepts %s; try again", n.Address(), strings.Join(left[0].Words, " "))
	}
	return err
}

// send runs the queries on n, and returns the queries that the server redirected. moved has the
// queries that got a MOVED reply, and moving has the queries that got an ASK reply. If asking is
// true, send puts ASKING before each query.
func (s *Servers) send(ctx context.Context, n *topology.Node, queries []Query, asking bool) (moved, moving []Query, err error) {
	if len(queries) == 0 {
		return nil, nil, nil
	}
	var commands [][]string
	for _, q := range queries {
		if asking {
			commands = append(commands, []string{"ASKING"})
		}
		commands = append(commands, q.Words)
	}
	results, err := s.Topology.Ask(ctx, n, commands...)
	if err != nil {
		return nil, nil, err
	}
	step := len(commands) / len(queries)
	for i, q := range queries {
		switch err := q.Take(results[(i+1)*step-1]); reply.FromError(err).Kind {
		case reply.Moved:
			moved = append(moved, q)
		case reply.Ask:
			moving = append(moving, q)
		default:
			if conn.IsTimeout(err) && ctx.Err() == nil {
				err = fmt.Errorf("no answer within %v: %w", s.Config.Timeout, err)
			}
			if err != nil {
				return nil, nil, fmt.Errorf("%s: %w", n.Address(), Explained(err))
			}
		}
	}
	return moved, moving, nil
}

// Take stores a reply in the query's variable. It returns any error that the query does not
// tolerate.
func (q Query) Take(r rueidis.RedisResult) error {
	m, err := r.ToMessage()
	said := reply.FromError(err)
	switch {
	case err == nil:
		return q.store(&m)
	case q.optional && (rueidis.IsRedisNil(err) || said.Kind == reply.WrongType):
		return nil
	case q.forbidden != nil && said.KeyForbidden():
		*q.forbidden = true
		return nil
	case q.refused != nil && said.CommandRefused():
		*q.refused = true
		return nil
	default:
		return err
	}
}

// Explained adds advice to a server's error about missing rights or a read-only replica.
func Explained(err error) error {
	switch reply.FromError(err).Kind {
	case reply.Forbidden:
		return fmt.Errorf("%w; the user lacks a permission that the CLI needs: see docs/operations.md", err)
	case reply.ReadOnly:
		return fmt.Errorf("the server is a replica; use the address of its master: %w", err)
	default:
		return err
	}
}

// RequireMaster fails if n is a replica. A replica can't free a lock, and does not know the
// master's subscribers, so live waiters would look dead.
func (s *Servers) RequireMaster(ctx context.Context, n *topology.Node) error {
	var i layout.Info
	if err := s.Ask(ctx, n, Into(&i, AsInfo, "INFO", "replication")); err != nil {
		return err
	}
	if master, is := i.ReplicaOf(); is {
		return fmt.Errorf("%s is a replica, which cannot see waiters or free a lock; use its master, which is %s", n.Address(), master)
	}
	return nil
}
