package goredis_test

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/adapters/goredis"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// The fields of all types of options, by what Config does with them. The unrelated ones change
// neither which server has a key nor who logs in there.
const (
	followed = `Network Addr Addrs IsClusterMode MasterName SentinelAddrs DB Dialer TLSConfig Username Password AuthEmptyPassword
		CredentialsProvider CredentialsProviderContext SentinelUsername SentinelPassword SentinelAuthEmptyPassword Protocol`
	refused   = `OnConnect NewClient ClusterSlots StreamingCredentialsProvider`
	unrelated = `ReadOnly ReplicaOnly UseDisconnectedReplicas RouteByLatency RouteByLatencyTolerance RouteRandomly
		MaxRedirects DisableRoutingPolicies ShardPicker ClusterStateReloadInterval CommandMetadata FailingTimeoutSeconds
		NodeAddress MaintNotificationsConfig PushNotificationProcessor OTelRecorder Limiter
		ClientName DisableIndentity DisableIdentity IdentitySuffix UnstableResp3
		MaxRetries MinRetryBackoff MaxRetryBackoff DialTimeout DialerRetries DialerRetryTimeout DialerRetryBackoff
		ReadTimeout WriteTimeout ContextTimeoutEnabled ReadBufferSize WriteBufferSize AutoPipelineOptions
		PipelineReadBufferSize PipelineWriteBufferSize PipelinePoolSize PipelineMinIdleConns
		PoolFIFO PoolSize PoolTimeout MaxConcurrentDials MinIdleConns MaxIdleConns MaxActiveConns
		ConnMaxIdleTime ConnMaxLifetime ConnMaxLifetimeJitter ConnMaxLifetimeReapInterval
		ClientSideCache ClientSideCacheConfig ClientSideCacheTrackingMode ClientSideCacheable ClientSideCacheStrategy
		ClientSideCacheRefreshOnInvalidate ClientSideCacheCoalesceMisses ClientSideCacheInvalidationBatchWindow`
)

// classified checks that each field of valid options is classified, and that the refused ones are.
func classified[S goredis.Source](t *testing.T, valid S) {
	t.Helper()
	_, err := goredis.Config(valid)
	require.NoError(t, err)
	known := strings.Fields(followed + " " + refused + " " + unrelated)
	for _, field := range reflect.VisibleFields(reflect.TypeFor[S]().Elem()) {
		require.True(t, !field.IsExported() || slices.Contains(known, field.Name),
			"does %T.%s change where or as whom go-redis connects? Then follow or refuse it", valid, field.Name)
		if !slices.Contains(strings.Fields(refused), field.Name) {
			continue
		}
		o, value := reflect.New(reflect.TypeFor[S]().Elem()), reflect.ValueOf(streaming{})
		if field.Type.Kind() == reflect.Func {
			value = reflect.MakeFunc(field.Type, nil)
		}
		o.Elem().Set(reflect.ValueOf(valid).Elem())
		o.Elem().FieldByIndex(field.Index).Set(value)
		_, err := goredis.Config(o.Interface().(S))
		require.ErrorContains(t, err, field.Name+" is not supported", "%T", valid)
	}
}

type streaming struct {
	auth.StreamingCredentialsProvider
}

func TestEachOptionIsFollowedOrRefusedOrUnrelated(t *testing.T) {
	t.Parallel()
	addresses := []string{"127.0.0.1:1", "127.0.0.1:2"}
	classified(t, &redis.Options{Addr: addresses[0]})
	classified(t, &redis.ClusterOptions{Addrs: addresses})
	classified(t, &redis.FailoverOptions{MasterName: "orders", SentinelAddrs: addresses})
	classified(t, &redis.UniversalOptions{Addrs: addresses[:1]})
	classified(t, &redis.UniversalOptions{Addrs: addresses})
	classified(t, &redis.UniversalOptions{Addrs: addresses, MasterName: "orders"})
}

func TestAPathAsAddressIsASocketAsInGoRedis(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "s") //nolint:usetesting // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	path := filepath.Join(dir, "redis.sock")
	redistest.Start(t, redistest.WithConfig("unixsocket", path))
	works(t, &redis.Options{Addr: path})
	works(t, &redis.UniversalOptions{Addrs: []string{path}})
}

func TestAUserWithoutAPasswordLogsInOnlyWithAuthEmptyPassword(t *testing.T) {
	t.Parallel()
	const open = "open on nopass ~* &* +@all"
	provider := func() (string, string) { return "open", "" }
	closed := redistest.Start(t, redistest.WithPassword("s3cret"), redistest.WithUser(open))
	works(t, &redis.Options{Addr: closed.Addr(), Username: "open", AuthEmptyPassword: true})
	works(t, &redis.Options{Addr: closed.Addr(), CredentialsProvider: provider, AuthEmptyPassword: true})
	works(t, &redis.Options{Addr: redistest.Start(t).Addr(), CredentialsProvider: provider}) // which has no such user

	sentinels := redistest.StartSentinel(t, redistest.WithReplicas(0), redistest.WithSentinelPassword("s3cret"))
	o := &redis.FailoverOptions{MasterName: sentinels.MasterName(), SentinelUsername: "open", SentinelAuthEmptyPassword: true}
	for _, sentinel := range sentinels.Sentinels() {
		sentinel.Do(t, strings.Fields("ACL SETUSER "+open)...)
		o.SentinelAddrs = append(o.SentinelAddrs, sentinel.Addr())
	}
	works(t, o)
}

func TestProtocol_IsTakenOver(t *testing.T) {
	t.Parallel()
	addresses := []string{"127.0.0.1:1", "127.0.0.1:2"}
	for _, protocol := range []int{0, 2, 3} {
		for _, o := range []any{
			&redis.Options{Protocol: protocol},
			&redis.ClusterOptions{Protocol: protocol, Addrs: addresses},
			&redis.FailoverOptions{Protocol: protocol, MasterName: "orders", SentinelAddrs: addresses},
			&redis.UniversalOptions{Protocol: protocol, Addrs: addresses},
		} {
			cfg, err := goredis.Config(o)
			require.NoError(t, err)
			require.Equal(t, protocol == 2, cfg.Servers.RESP2(), "%T with %d", o, protocol)
		}
	}
}
