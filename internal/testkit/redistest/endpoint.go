package redistest

import (
	"context"
	"crypto/tls"
	"net"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"
)

// Endpoint is an address at which a Redis answers, and what can be asked of it over the wire. It
// is safe for concurrent use.
type Endpoint struct {
	addr     string
	password string
	tls      *tls.Config // what clients need; nil for plain TCP
	resp2    bool        // the server speaks RESP2 alone
	kept     *Conn       // see KeepConnection
}

// At is a server that somebody else runs, without a password and TLS.
func At(addr string) *Endpoint { return &Endpoint{addr: addr} }

// AtRESP2 is At for a server that speaks RESP2 alone.
func AtRESP2(addr string) *Endpoint { return &Endpoint{addr: addr, resp2: true} }

// Addr is host:port; for a process 127.0.0.1:port. It stays the same over Restart.
func (e *Endpoint) Addr() string { return e.addr }

// URL is redis://127.0.0.1:port or rediss://…, with the password if the server has one.
func (e *Endpoint) URL() string {
	u := url.URL{Scheme: "redis", Host: e.addr}
	if e.tls != nil {
		u.Scheme = "rediss"
	}
	if e.password != "" {
		u.User = url.UserPassword("", e.password)
	}
	return u.String()
}

// Password is the default user's password, "" for none.
func (e *Endpoint) Password() string { return e.password }

// TLS is what a client needs to trust the server; nil when it speaks plain TCP. Each call returns a
// copy.
func (e *Endpoint) TLS() *tls.Config { return e.tls.Clone() }

// ClientOption is what a rueidis client needs to reach the server, with as few connections as it
// can do with.
func (e *Endpoint) ClientOption() rueidis.ClientOption {
	o := rueidis.ClientOption{
		InitAddress:       []string{e.addr},
		Password:          e.password,
		TLSConfig:         e.TLS(),
		DisableCache:      true,
		AlwaysRESP2:       e.resp2,
		ForceSingleClient: true,
		PipelineMultiplex: -1, // one connection
		ClientSetInfo:     rueidis.DisableClientSetInfo,
	}
	if !OnVirtualClock() {
		o.Dialer.Timeout = ioTimeout // a busy machine can stall for the default of 5 s
	}
	if inMemory(e.addr) {
		o.DialCtxFn = func(ctx context.Context, addr string, _ *net.Dialer, _ *tls.Config) (net.Conn, error) {
			return dialTCPOrMemory(ctx, addr)
		}
	}
	return o
}

// Client is a rueidis client for assertions, closed with the test.
func (e *Endpoint) Client(t testing.TB) rueidis.Client {
	t.Helper()
	o := e.ClientOption()
	o.ReadBufferEachConn, o.WriteBufferEachConn = 16<<10, 16<<10 // the default megabyte is slow with -race
	c, err := rueidis.NewClient(o)
	if err != nil {
		t.Fatalf("redistest: open a client of %s: %v", e.addr, err)
	}
	t.Cleanup(c.Close)
	return c
}

// Dial opens a bare connection, closed with the test.
func (e *Endpoint) Dial(t testing.TB) *Conn {
	t.Helper()
	c, err := e.dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func (e *Endpoint) dial() (*Conn, error) {
	return dial(context.Background(), e.addr, e.tls, e.password)
}

// Do sends one command over a connection of its own and fails the test on an error reply.
func (e *Endpoint) Do(t testing.TB, args ...string) Reply {
	t.Helper()
	reply, err := e.TryDo(args...)
	if err != nil {
		t.Fatalf("redistest: %v: %v", args, err)
	}
	return reply
}

// TryDo is Do for a command that may fail; an error reply is a ReplyError.
func (e *Endpoint) TryDo(args ...string) (Reply, error) {
	if e.kept != nil {
		return e.kept.Do(args...)
	}
	c, err := e.dial()
	if err != nil {
		return Reply{}, err
	}
	defer c.Close()
	return c.Do(args...)
}

// KeepConnection makes Do and TryDo use one connection from now on, and so they are for one
// goroutine. It is for tests with thousands of commands, where connecting would take most of the
// time.
func (e *Endpoint) KeepConnection(t testing.TB) {
	t.Helper()
	e.kept = e.Dial(t)
}

// FlushAll empties every database.
func (e *Endpoint) FlushAll(t testing.TB) {
	t.Helper()
	e.Do(t, "FLUSHALL")
}

// Channels are all channels and shard channels that somebody is subscribed to by name, sorted.
// Those of lines are left out: a waiter has one beside that of its lock.
func (e *Endpoint) Channels(t testing.TB) []string {
	t.Helper()
	channels := e.Do(t, "PUBSUB", "CHANNELS").Texts()
	// Servers before 7.0 have no shard channels and answer with an error.
	if sharded, err := e.TryDo("PUBSUB", "SHARDCHANNELS"); err == nil {
		channels = append(channels, sharded.Texts()...)
	}
	slices.Sort(channels)
	return slices.DeleteFunc(slices.Compact(channels), func(name string) bool {
		return strings.HasPrefix(name, "redisson_unlock_latch:")
	})
}

// Listeners is how many connections are subscribed to a channel, or to the shard channel of that
// name.
func (e *Endpoint) Listeners(t testing.TB, channel string) int {
	t.Helper()
	n := e.Do(t, "PUBSUB", "NUMSUB", channel).List()[1].Int()
	if sharded, err := e.TryDo("PUBSUB", "SHARDNUMSUB", channel); err == nil {
		n += sharded.List()[1].Int()
	}
	return int(n)
}

// TTL is the time that a key has left; negative when it has no end or is not there.
func (e *Endpoint) TTL(t testing.TB, key string) time.Duration {
	t.Helper()
	return time.Duration(e.Do(t, "PTTL", key).Int()) * time.Millisecond
}
