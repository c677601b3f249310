package goredis_test

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/adapters/goredis"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
)

func TestMain(m *testing.M) { fixture.Main(m) }

// works takes a lock with what was taken over, and returns it with its defaults.
func works(t *testing.T, from any) config.Config {
	t.Helper()
	cfg, err := goredis.Config(from)
	require.NoError(t, err)
	fixture.IsFree(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
	return cfg
}

func TestASingleServerIsTakenOver(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithPassword("s3cret"), redistest.WithTLS())
	o := &redis.Options{Addr: server.Addr(), Password: "s3cret", TLSConfig: server.TLS(), DB: 3}
	require.Equal(t, 3, works(t, o).Database)
	rdb := redis.NewClient(o)
	defer rdb.Close()
	require.Equal(t, 3, works(t, rdb).Database)
	works(t, &redis.UniversalOptions{Addrs: []string{server.Addr()}, Password: "s3cret", TLSConfig: server.TLS()})

	o.Password, o.CredentialsProvider = "", func() (string, string) { return "", "s3cret" }
	works(t, o)
	o.CredentialsProvider = nil
	o.CredentialsProviderContext = func(context.Context) (string, string, error) { return "default", "s3cret", nil }
	works(t, o)
}

func TestAClusterIsTakenOver(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, redistest.WithReplicas(0))
	o := &redis.ClusterOptions{Addrs: []string{cluster.Nodes()[0].Addr(), cluster.Nodes()[1].Addr()}}
	rdb := redis.NewClusterClient(o)
	defer rdb.Close()
	for _, cfg := range []config.Config{works(t, o), works(t, rdb), works(t, &redis.UniversalOptions{Addrs: o.Addrs})} {
		require.Equal(t, config.ModeCluster, cfg.Servers.Mode())
	}
}

func TestSentinelsAreTakenOver(t *testing.T) {
	t.Parallel()
	servers := redistest.StartSentinel(t, redistest.WithReplicas(0), redistest.WithSentinelPassword("s3cret")).Servers()
	o := &redis.FailoverOptions{MasterName: servers.MasterName(), SentinelPassword: "s3cret"}
	for _, a := range servers.Addresses() {
		o.SentinelAddrs = append(o.SentinelAddrs, a.Addr)
	}
	works(t, o)
	works(t, &redis.UniversalOptions{MasterName: o.MasterName, Addrs: o.SentinelAddrs, SentinelPassword: "s3cret"})
	rdb := redis.NewFailoverClient(o)
	defer rdb.Close()
	_, err := goredis.Config(rdb)
	require.ErrorContains(t, err, "FailoverOptions")
}

func TestAUserWithoutAPasswordLogsInAsNobodyAsInGoRedis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	works(t, &redis.Options{Addr: server.Addr(), Username: "alice"})
}

func TestAnAddressWithoutAHostIsOnThisMachineAsInGoRedis(t *testing.T) {
	t.Parallel()
	_, port, err := net.SplitHostPort(redistest.Start(t).Addr())
	require.NoError(t, err)
	works(t, &redis.Options{Addr: ":" + port})
	for _, o := range []*redis.UniversalOptions{{Addrs: []string{":7000", ":7001"}}, {Addrs: []string{":7000", ":7001"}, MasterName: "orders"}} {
		cfg, err := goredis.Config(o)
		require.NoError(t, err)
		require.Equal(t, "localhost:7000", cfg.Servers.Addresses()[0].Addr)
		require.Equal(t, ":7000", o.Addrs[0], "the caller's options stay as they are")
	}
}

// Programs that name the type go on compiling.
var _ func(*redis.Client) (config.Config, error) = goredis.Config[*redis.Client]

func TestAUniversalClientIsTakenOver(t *testing.T) {
	t.Parallel()
	rdb := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: []string{redistest.Start(t).Addr()}, DB: 2})
	defer rdb.Close()
	cfg, err := goredis.Config(rdb)
	require.NoError(t, err)
	require.Nil(t, cfg.Dialer)
	require.Equal(t, 2, works(t, rdb).Database)
	for rdb, want := range map[redis.UniversalClient]string{nil: "nil", (*redis.Client)(nil): "nil", new(redis.Ring): "cannot convert a *redis.Ring"} {
		_, err := goredis.Config(rdb)
		require.ErrorContains(t, err, want)
	}
}

func TestADialerIsPassedOnAndDoesTheTLSAsInGoRedis(t *testing.T) {
	t.Parallel()
	server, other := redistest.Start(t, redistest.WithTLS()), redistest.Start(t, redistest.WithPassword("s3cret")).Addr()
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&tls.Dialer{Config: server.TLS()}).DialContext(ctx, network, server.Addr())
	}
	rdb := redis.NewClient(&redis.Options{Addr: other, Dialer: dial, TLSConfig: server.TLS()})
	defer rdb.Close()
	require.NoError(t, rdb.Ping(t.Context()).Err())
	works(t, rdb)
	for _, o := range []*redis.UniversalOptions{{IsClusterMode: true}, {MasterName: "orders"}} {
		o.Addrs, o.Dialer = []string{other}, dial
		cfg, err := goredis.Config(o)
		require.NoError(t, err)
		require.NotNil(t, cfg.Dialer)
	}
}

func TestNewDialerKeepsItsTLS(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithTLS())
	dial := redis.NewDialer(&redis.Options{TLSConfig: server.TLS()})
	o := &redis.UniversalOptions{Addrs: []string{server.Addr()}, Dialer: dial}
	works(t, o)
	rdb := redis.NewClient(o.Simple())
	defer rdb.Close()
	for _, from := range []any{rdb, rdb.Options(), rdb.WithTimeout(time.Second), o.Simple()} {
		works(t, from) // the server speaks only TLS
	}
	for _, o.TLSConfig = range []*tls.Config{nil, server.TLS()} {
		sentinels := o.Failover()
		sentinels.MasterName = "orders"
		for _, from := range []any{o, o.Simple(), o.Cluster(), sentinels} {
			cfg, err := goredis.Config(from)
			require.NoError(t, err)
			require.Equal(t, o.TLSConfig == nil, cfg.Dialer != nil, "%T", from)
			require.Same(t, o.TLSConfig, cfg.TLS, "%T", from)
		}
	}
}
