package conn

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/reply"
)

// greeting is the first bytes that a server has sent. They have its answer to HELLO, which rueidis
// keeps to itself. Asking again would cost each connection a round trip.
type greeting struct {
	bytes [512]byte
	size  atomic.Int64
}

// add is for the goroutine that reads.
func (g *greeting) add(b []byte) {
	if size := g.size.Load(); size < int64(len(g.bytes)) {
		g.size.Add(int64(copy(g.bytes[size:], b)))
	}
}

func (g *greeting) ofReplica() bool {
	_, role, _ := bytes.Cut(g.bytes[:g.size.Load()], []byte("\r\nrole\r\n"))
	return bytes.HasPrefix(role, []byte("$7\r\nreplica")) || bytes.HasPrefix(role, []byte("$5\r\nslave")) // Kvrocks
}

// MetReplica says whether the server called itself a replica when the connection was made.
func (c *Conn) MetReplica() bool { return c.wire != nil && c.wire.greeting.ofReplica() }

// WithholdScripts keeps scripts from a replica until it has copied its master, or takes writes.
// A master that has restarted as a replica has no data at first. A script that finds no lock there
// writes nothing, so the server does not refuse it, and its "not held" would be believed.
//
// Instead, scripts fail with the server's refusal of a write to unused, a key that nobody needs.
// That is READONLY, unless the server has other trouble too, such as MISCONF.
func (c *Conn) WithholdScripts(unused string) { c.unusedKey.Store(&unused) }

// withholds says whether commands must not be sent, and what they fail with.
func (s seat) withholds(commands ...rueidis.Completed) (failure rueidis.RedisResult, withheld bool) {
	c := s.conn
	key := c.unusedKey.Load()
	if key == nil || !slices.ContainsFunc(commands, isScript) {
		return failure, false
	}
	answers := c.Client.DoMulti(s.WatchedContext, c.B().Info().Section("replication").Build(), c.B().Del().Key(*key).Build())
	info, _ := answers[0].ToString()
	write := answers[1]
	hasData := strings.Contains(info, "role:master") || strings.Contains(info, "master_link_status:up")
	if write.NonRedisError() != nil || reply.Of(write.Error()).Temporary() && !hasData {
		return write, true
	}
	c.unusedKey.Store(nil)
	return failure, false
}

func isScript(command rueidis.Completed) bool {
	return strings.HasPrefix(command.Commands()[0], "EVAL")
}
