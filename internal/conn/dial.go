package conn

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

const (
	// bufferSize is the size of each direction's buffer. Requests and replies are short, and a client
	// of a large cluster has hundreds of connections. The default of rueidis is half a megabyte.
	bufferSize = 8 << 10
	// smallRingScale gives rueidis room for 2^4 requests in place of 2^10, which saves 0.4 MB. That
	// is enough for one request or pipeline at a time, beside pings and a renewed log-in.
	smallRingScale = 4
)

// maxSilence is for how long a server that was asked something may be silent, before another
// connection is made beside the first. It is shorter than the timeouts of requests and renewals, so
// that one which is repeated after its timeout goes over the new connection.
func maxSilence(cfg config.Config) time.Duration {
	return min(cfg.Timeout/2, cfg.LockWatchdogTimeout/6) * 3 / 4
}

// pingInterval is how often a connection without traffic is tried. Without a ping, nobody would
// learn that messages do not arrive. rueidis lets an interval pass in which something arrived, so
// that a connection which fell silent is tried within two.
func pingInterval(cfg config.Config) time.Duration {
	return min(2500*time.Millisecond, max(cfg.LockWatchdogTimeout/12, 50*time.Millisecond))
}

// Target says where a connection leads to.
type Target struct {
	Network, Address string
	Host             string // the one to connect to if the address has several; empty: any
	TLS              *tls.Config
	Sentinel         bool   // it has a log-in of its own
	Alone            bool   // as in [wire]
	Reload           Reload // nil: the config does not change
	Messages         Route  // nil: the connections for messages use Host too
}

// Route leads the connections for messages, which rueidis makes later, to the right host.
type Route interface {
	// Host is as in [Target].
	Host() string
	// HostFailed reports that the host has not accepted a connection. It must not block.
	HostFailed()
}

// Dial makes a connection. ConnectTimeout bounds the connecting, with TLS, and the shorter of it
// and Timeout the log-in after it. It, and all that its client makes later, end with life, also
// while they shake hands.
func Dial(life context.Context, cfg config.Config, log *slog.Logger, to Target) (*Conn, error) {
	d := &dialer{network: to.Network, host: to.Host, messages: to.Messages, alone: to.Alone, life: life, own: cfg.Dialer}
	o := rueidis.ClientOption{
		InitAddress:        []string{to.Address},
		Username:           cfg.Username,
		Password:           cfg.Password,
		ClientName:         cfg.ClientName,
		SelectDB:           cfg.Database,
		TLSConfig:          to.TLS,
		AlwaysRESP2:        cfg.Servers.RESP2(),
		ForceSingleClient:  true,
		DisableCache:       true, // no key is read twice from here
		DisableRetry:       true, // an acquire that is sent again behind our back would be counted twice
		PipelineMultiplex:  -1,   // one connection: requests of one lock arrive in the order of their sending
		BlockingPipeline:   -1,   // also long pipelines, such as thousands of renewals
		ReadBufferEachConn: bufferSize, WriteBufferEachConn: bufferSize,
		Dialer:           net.Dialer{Timeout: cfg.ConnectTimeout, KeepAlive: pingInterval(cfg)},
		ConnWriteTimeout: cfg.Timeout,
		DialCtxFn:        d.dial,
	}
	if to.Alone {
		o.RingScaleEachConn, o.BlockingPoolSize = smallRingScale, 1
	}
	if to.Sentinel {
		o.Username, o.Password, o.SelectDB = cfg.SentinelUsername, cfg.SentinelPassword, 0
		if cfg.SentinelPassword == "" && cfg.Credentials == nil {
			o.Username = "" // it goes with the Password, see otherLogIn
		}
	} else {
		o.AuthCredentialsFn = to.Reload.logIn(cfg)
	}
	login := newLogin(life, cfg, log, &o, to.Sentinel)
	connect := func() (rueidis.Client, error) {
		d.shared = nil
		client, err := rueidis.NewClient(o)
		if err != nil && client != nil {
			client.Close()
		}
		return client, err
	}
	client, err := connect()
	for askForLess(&o, err) {
		client, err = connect()
	}
	if to.Sentinel && otherLogIn(cfg, &o, err) {
		other, again := connect()
		if again == nil || o.Password != "" {
			client, err = other, again
		}
	}
	if err != nil {
		login.close()
		if life.Err() != nil {
			err = EndOf(life)
		}
		return nil, login.failed(d.shared.turnedAway(err))
	}
	conn := newConnection(client, d.shared)
	conn.login = login
	login.join(client)
	return conn, nil
}

// otherLogIn sets the second log-in to try at a sentinel, and says whether there is one. The result
// is that of Redisson, which logs in only where the sentinels demand it, and takes the password of
// the servers if there is none for the sentinels.
func otherLogIn(cfg config.Config, o *rueidis.ClientOption, err error) bool {
	switch kind := reply.Of(err).Kind; {
	case kind == reply.LoginNeeded && cfg.SentinelPassword == "" && cfg.Password != "":
		o.Username, o.Password, o.AuthCredentialsFn = cfg.SentinelUsername, cfg.Password, nil
	case kind == reply.LoginRefused && cfg.SentinelPassword != "" && cfg.Credentials == nil:
		o.Username, o.Password = "", ""
	default:
		return false
	}
	return true
}

// askForLess takes out of the handshake what a server may have refused with err, and says whether
// there was anything. Locks need neither the name of the connection nor RESP3. rueidis itself goes
// back to RESP2 only if HELLO is an unknown command. But a proxy can also answer NOPROTO, refuse
// the options of HELLO, or demand a log-in although HELLO has one.
func askForLess(o *rueidis.ClientOption, err error) bool {
	r := reply.Of(err)
	refused := r.CommandRefused() || r.Kind == reply.Unknown
	logsIn := o.Password != "" || o.AuthCredentialsFn != nil
	switch {
	case refused && o.ClientName != "":
		o.ClientName = ""
	case o.AlwaysRESP2:
		return false
	case r.Kind == reply.NoProtocol, logsIn && (r.Kind == reply.LoginNeeded || r.Kind == reply.UnknownCommand):
		o.AlwaysRESP2 = true
	default:
		return false
	}
	return true
}

// dialer makes the connections of one rueidis client: first the one that requests share, and then
// those for messages.
type dialer struct {
	network  string
	host     string // in place of the address's; empty: that
	alone    bool   // as in wire
	life     context.Context
	shared   *wire
	messages Route
	own      dialFunc // config.Config.Dialer
}

// MayConnect marks the context of requests that try a channel. With RESP2, rueidis makes a second
// connection for a subscription.
type MayConnect struct{}

func (d *dialer) dial(ctx context.Context, address string, nd *net.Dialer, t *tls.Config) (net.Conn, error) {
	// Only requests come with a context that can end. The shared connection has ended for them, and
	// the connector makes the next one: here, others would wait for it without a look at their
	// contexts.
	if d.shared != nil && ctx.Done() != nil && ctx.Value(MayConnect{}) == nil {
		return nil, &NotSentError{Address: address, Err: ErrBroken}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	unwatch := context.AfterFunc(d.life, cancel)
	defer unwatch()
	host, routed := d.host, d.shared != nil && d.messages != nil
	if routed {
		host = d.messages.Host()
	}
	conn, err := d.connect(ctx, address, host, nd, t)
	if err != nil {
		if routed {
			d.messages.HostFailed()
		}
		return nil, err
	}
	w := &wire{Conn: conn, alone: d.alone, host: d.hostOf(conn), born: time.Now(), unwatch: context.AfterFunc(d.life, func() { _ = conn.Close() })}
	w.suspectAfter = suspectAfter(nd.KeepAlive)
	w.lastRequest.Store(w.born.UnixNano())
	if d.shared == nil {
		d.shared = w
	}
	return w, nil
}

// hostOf is empty with the caller's Dialer: the other end may be a proxy.
func (d *dialer) hostOf(conn net.Conn) string {
	if d.own != nil {
		return ""
	}
	if at, ok := conn.RemoteAddr().(*net.TCPAddr); ok && at.IP != nil {
		return at.AddrPort().Addr().Unmap().String()
	}
	return ""
}

func (d *dialer) open(ctx context.Context, nd *net.Dialer, address string) (net.Conn, error) {
	if d.shared == nil {
		ctx = traceLookups(ctx, d.life)
	}
	if d.own != nil {
		return d.own.dial(ctx, d.network, address)
	}
	return dialNet(ctx, nd, d.network, address)
}

// connect makes the connection within the dialer's timeout, with TLS.
func (d *dialer) connect(ctx context.Context, address, host string, nd *net.Dialer, t *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, nd.Timeout)
	defer cancel()
	name, port, _ := net.SplitHostPort(address) // a socket has none
	if host != "" {
		address = net.JoinHostPort(host, port)
	}
	conn, err := d.open(ctx, nd, address)
	if err != nil || t == nil {
		return conn, err
	}
	if t.ServerName == "" {
		t = t.Clone()
		t.ServerName = name
	}
	encrypted := tls.Client(conn, t)
	if err := encrypted.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return encrypted, nil
}
