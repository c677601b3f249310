package lua

import (
	"context"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/reply"
)

// Call is one request to the server: a script, what it is sent, and how its reply is read.
type Call[T any] struct {
	Script *Script
	Keys   []string
	Args   []string
	decode func(rueidis.RedisMessage) (T, error)
}

// Buffer is memory for the keys and arguments of one Call and its place in the line, which saves
// allocations. A Call can still be in a queue when its caller has gone on. So no memory is used
// twice, and further Calls allocate, as they do with a nil Buffer.
type Buffer struct {
	words [13]string
	used  int
}

// reserve returns an empty slice with room for so many words.
func (b *Buffer) reserve(words int) []string {
	if b == nil || b.used+words > len(b.words) {
		return make([]string, 0, words)
	}
	b.used += words
	return b.words[b.used-words : b.used-words : b.used]
}

func (b *Buffer) store(words ...string) []string { return append(b.reserve(len(words)), words...) }

// Result is the outcome of one Call.
type Result[T any] struct {
	Value T
	Err   error
}

// Conn is where calls go: a rueidis client, one node of it, or a connection kept for oneself.
type Conn interface {
	B() rueidis.Builder
	Do(ctx context.Context, cmd rueidis.Completed) rueidis.RedisResult
	DoMulti(ctx context.Context, cmds ...rueidis.Completed) []rueidis.RedisResult
}

// Run sends the call by its SHA-1 and, where the server does not know the script (a restart, a
// failover, SCRIPT FLUSH), in full. A server that answers NOSCRIPT has run nothing, so that the
// call takes effect once at most.
//
// ctx governs the wait for the reply only: a call whose ctx ends may still take effect.
func Run[T any](ctx context.Context, conn Conn, call Call[T]) (T, error) {
	result := conn.Do(ctx, call.BySHA1(conn.B()))
	if IsNoScript(result.Error()) {
		result = conn.Do(ctx, call.InFull(conn.B()))
	}
	return finish(ctx, conn, call, result)
}

// RunAsking is Run on the node that a slot is just moving to, which serves such a request only
// right after ASKING, on the same connection.
func RunAsking[T any](ctx context.Context, conn Conn, call Call[T]) (T, error) {
	result := conn.DoMulti(ctx, conn.B().Asking().Build(), call.BySHA1(conn.B()))[1]
	if IsNoScript(result.Error()) {
		result = conn.DoMulti(ctx, conn.B().Asking().Build(), call.InFull(conn.B()))[1]
	}
	return finish(ctx, conn, call, result)
}

// RunAll sends the calls in one pipeline, and those which the server did not know in a second one.
// Results stand in the order of the calls; each has its own error.
func RunAll[T any](ctx context.Context, conn Conn, calls []Call[T]) []Result[T] {
	if len(calls) == 0 {
		return nil
	}
	commands := make([]rueidis.Completed, len(calls))
	for i, call := range calls {
		commands[i] = call.BySHA1(conn.B())
	}
	replies := conn.DoMulti(ctx, commands...)

	var unknown []int
	var inFull []rueidis.Completed
	for i, reply := range replies {
		if IsNoScript(reply.Error()) {
			unknown = append(unknown, i)
			inFull = append(inFull, calls[i].InFull(conn.B()))
		}
	}
	if len(unknown) > 0 {
		for i, reply := range conn.DoMulti(ctx, inFull...) {
			replies[unknown[i]] = reply
		}
	}

	results := make([]Result[T], len(calls))
	for i, call := range calls {
		results[i].Value, results[i].Err = finish(ctx, conn, call, replies[i])
	}
	return results
}

// finish reads the reply, and sends the messages that the script has left to the client.
func finish[T any](ctx context.Context, conn Conn, call Call[T], result rueidis.RedisResult) (T, error) {
	value, err := call.Read(result)
	if err == nil {
		wakeNamed(ctx, conn, &value)
	}
	return value, err
}

// BySHA1 is the command that runs a script which the server knows.
func (c Call[T]) BySHA1(b rueidis.Builder) rueidis.Completed {
	return b.Evalsha().Sha1(c.Script.SHA1).Numkeys(int64(len(c.Keys))).Key(c.Keys...).Arg(c.Args...).Build()
}

// InFull is the command that brings the script along.
func (c Call[T]) InFull(b rueidis.Builder) rueidis.Completed {
	return b.Eval().Script(c.Script.Source).Numkeys(int64(len(c.Keys))).Key(c.Keys...).Arg(c.Args...).Build()
}

// Read reads the reply to either.
func (c Call[T]) Read(result rueidis.RedisResult) (T, error) {
	message, err := result.ToMessage()
	if err != nil && !rueidis.IsRedisNil(err) {
		var none T
		return none, err
	}
	return c.decode(message)
}

// IsNoScript says whether a server did not know a script, and so has run nothing.
func IsNoScript(err error) bool { return reply.Of(err).Kind == reply.NoScript }
