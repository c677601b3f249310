package open_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

// tunnelled is like a channel of SSH: it has no deadlines, and its address is not the server's.
type tunnelled struct{ net.Conn }

func (tunnelled) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (tunnelled) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (tunnelled) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
func (tunnelled) RemoteAddr() net.Addr             { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)} }

// tunnel knows the local addresses of its connections.
type tunnel struct{ made sync.Map }

func (u *tunnel) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(address); host != "127.0.0.1" {
		return nil, errors.New("the tunnel does not lead to " + address)
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	u.made.Store(conn.LocalAddr().String(), true)
	return tunnelled{conn}, nil
}

// passLock has a message wake a waiter.
func passLock(t *testing.T, cfg config.Config, master *redistest.Server) {
	t.Helper()
	fixture.NoFallbackPoll(&cfg)
	hold := fixture.Take(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
	waiter := fixture.Start(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
	fixture.Until(t, func() bool { return master.Listeners(t, fixture.LockChannel) > 0 })
	fixture.Release(t, hold)
	fixture.Release(t, waiter.Succeeds())
}

func TestDialerMakesEveryConnectionOfEveryTopology(t *testing.T) {
	t.Parallel()
	cluster, sentinel := redistest.StartCluster(t, redistest.WithReplicas(0)), redistest.StartSentinel(t, redistest.WithReplicas(1))
	master, replica, through := sentinel.Master(t), sentinel.Replicas(t)[0], new(tunnel)
	for servers, nodes := range map[config.Servers][]*redistest.Node{
		config.Single(master.URL()):                     {master},
		config.MasterSlave(master.URL(), replica.URL()): {master},
		config.Replicated(master.URL(), replica.URL()):  {master, replica},
		sentinel.Servers():                              append([]*redistest.Node{master, replica}, sentinel.Sentinels()...),
		config.Cluster(cluster.Addresses()[0]):          append([]*redistest.Node{cluster.MasterOf(t, fixture.LockName)}, cluster.Nodes()...),
	} {
		name, seen := servers.Mode().String(), 0
		passLock(t, config.Config{Servers: servers, Dialer: through.dial, ClientName: name, SubscriptionLinger: config.NoLinger}, nodes[0].Server)
		for _, node := range nodes {
			for _, client := range node.Clients(t, "") {
				if _, made := through.made.Load(client.Addr); client.Name == name {
					require.True(t, made, "%s: a connection to %s has passed the Dialer", name, node.Addr())
					seen++
				}
			}
		}
		require.GreaterOrEqual(t, seen, 2, name)
	}
}

func TestTLSGoesOverTheConnectionOfADialer(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithTLS())
	cfg := config.Config{Servers: config.Single(server.URL()), Dialer: new(tunnel).dial}
	require.ErrorContains(t, fixture.OpenRefused(t, cfg), "certificate")
	cfg.TLS = server.TLS()
	fixture.IsFree(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
}

func TestSilenceEndsARequestInATunnelWithoutDeadlines(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		o := server.ClientOption()
		lock := rlock.New(fixture.Open(t, server.URL(), fixture.Hasty, func(c *config.Config) {
			c.Dialer = func(ctx context.Context, network, address string) (net.Conn, error) {
				if o.DialCtxFn == nil { // on the real clock
					return new(tunnel).dial(ctx, network, address)
				}
				conn, err := o.DialCtxFn(ctx, address, nil, nil)
				return tunnelled{conn}, err
			}
		}), fixture.LockName)
		fixture.IsFree(t, lock, lock)
		server.Stop(t)
		require.ErrorIs(t, fixture.Start(t, lock).Fails(), redlatch.ErrUnavailable)
		server.Cont(t)
		fixture.Release(t, fixture.Take(t, lock))
	})
}

func TestOpenSaysWhyADialerHasFailed(t *testing.T) {
	t.Parallel()
	cfg := config.Config{Servers: config.Single(redistest.Start(t).URL())}
	for want, err := range map[string]error{"the tunnel is closed": errors.New("the tunnel is closed"), "neither a connection": nil} {
		cfg.Dialer = func(context.Context, string, string) (net.Conn, error) { return nil, err }
		require.ErrorContains(t, fixture.OpenRefused(t, cfg), want)
	}
}

func TestTheQueryOfASocketChoosesDatabaseProtocolAndPassword(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "s") //nolint:usetesting // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	path := filepath.Join(dir, "redis.sock")
	server := redistest.Start(t, redistest.WithConfig("unixsocket", path), redistest.WithPassword("s3cret"))
	passLock(t, config.Config{Servers: config.Single("unix://" + path + "?db=3&protocol=2&password=s3cret"), ClientName: "socket"}, server)
	seen := map[string]bool{}
	for _, client := range server.Clients(t, "pubsub") {
		seen["db "+client.Fields["db"]+", RESP"+client.Fields["resp"]] = true
	}
	require.Equal(t, map[string]bool{"db 3, RESP2": true}, seen)
}

func TestAQueryTurnsOffOnlyTheCheckThatItNames(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithTLS())
	misnamed, pinned := server.TLS(), server.TLS()
	misnamed.ServerName = "other.example.org"
	pinned.VerifyConnection = func(tls.ConnectionState) error { return errors.New("not the pinned certificate") }
	for _, c := range []struct {
		query string
		tls   *tls.Config
		works bool
	}{
		{"ssl_cert_reqs=none", nil, true}, {"ssl_cert_reqs=required", nil, false},
		{"ssl_check_hostname=false", misnamed, true}, {"ssl_check_hostname=true", misnamed, false},
		{"ssl_check_hostname=false", nil, false}, {"ssl_check_hostname=false", pinned, false},
	} {
		cfg := config.Config{Servers: config.Single(server.URL() + "?" + c.query), TLS: c.tls}
		if c.works {
			fixture.IsFree(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
		} else {
			require.ErrorContains(t, fixture.OpenRefused(t, cfg), "certificate", c.query)
		}
	}
}
