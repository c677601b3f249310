package rueidis_test

import (
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"

	client "github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/adapters/rueidis"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// The fields of the options, by what Config does with them. ForceSingleClient shows in the client's
// mode, and ShuffleInit in the order of the addresses. The unrelated ones change neither which
// server has a key nor who logs in there.
const (
	followed = `InitAddress TLSConfig Username Password AuthCredentialsFn SelectDB ForceSingleClient ShuffleInit AlwaysRESP2
		Sentinel.MasterSet Sentinel.TLSConfig Sentinel.Username Sentinel.Password`
	refused = `DialFn DialCtxFn Dialer.Resolver Dialer.LocalAddr Sentinel.Dialer.Resolver Sentinel.Dialer.LocalAddr
		Standalone.EnableRedirect`
	unrelated = `SendToReplicas ReplicaSelector ReadNodeSelector ReplicaOnly Standalone.ReplicaAddress EnableReplicaAZInfo AZFromInfo
		NewCacheStoreFn OnInvalidations ClientTrackingOptions CacheSizeEachConn DisableCache
		ClientName ClientSetInfo ClientNoTouch ClientNoEvict Sentinel.ClientName Sentinel.TopologyRefreshInterval
		RetryDelay DisableRetry RingScaleEachConn ReadBufferEachConn WriteBufferEachConn BlockingPoolCleanup BlockingPoolMinSize
		BlockingPoolSize BlockingPipeline PipelineMultiplex ConnWriteTimeout ConnLifetime MaxFlushDelay DisableTCPNoDelay
		DisableAutoPipelining AlwaysPipelining ClusterOption.ShardsRefreshInterval ClusterOption.MaxMovedRedirections
		ClusterOption.PreferInitAddressRefresh ClusterOption.PreferClusterShards`
	unrelatedOfDialer = `Timeout Deadline DualStack FallbackDelay KeepAlive KeepAliveConfig Cancel Control ControlContext`
)

// fieldsOf returns the exported fields of options by their paths.
func fieldsOf(options reflect.Value, prefix string, into map[string]reflect.Value) map[string]reflect.Value {
	for i := range options.NumField() {
		field := options.Type().Field(i)
		nested := field.Type == reflect.TypeFor[net.Dialer]() || field.Type.Kind() == reflect.Struct && field.Type.PkgPath() == "github.com/redis/rueidis"
		switch {
		case !field.IsExported():
		case nested:
			fieldsOf(options.Field(i), prefix+field.Name+".", into)
		default:
			into[prefix+field.Name] = options.Field(i)
		}
	}
	return into
}

func TestEachOptionIsClassified(t *testing.T) {
	t.Parallel()
	known := strings.Fields(followed + " " + refused + " " + unrelated)
	for name := range strings.FieldsSeq(unrelatedOfDialer) {
		known = append(known, "Dialer."+name, "Sentinel.Dialer."+name)
	}
	for name := range fieldsOf(reflect.ValueOf(client.ClientOption{}), "", map[string]reflect.Value{}) {
		require.True(t, slices.Contains(known, name), "does %s change where or as whom rueidis connects? Then follow or refuse it", name)
	}
}

func TestOptionsThatLeadElsewhereAreRefused(t *testing.T) {
	t.Parallel()
	for name := range strings.FieldsSeq(refused) {
		o := client.ClientOption{InitAddress: []string{"127.0.0.1:1"}}
		field := fieldsOf(reflect.ValueOf(&o).Elem(), "", map[string]reflect.Value{})[name]
		switch field.Kind() {
		case reflect.Bool:
			field.SetBool(true)
		case reflect.Func:
			field.Set(reflect.MakeFunc(field.Type(), nil))
		case reflect.Pointer:
			field.Set(reflect.New(field.Type().Elem()))
		default:
			field.Set(reflect.ValueOf(&net.TCPAddr{}))
		}
		_, err := rueidis.Config(clusterClient{}, o)
		require.ErrorContains(t, err, "is not supported", name)
	}
}

func TestTheUserIsThatOfRueidis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithPassword("s3cret"), redistest.WithUser("open on nopass ~* &* +@all"))
	works(t, client.ClientOption{InitAddress: []string{server.Addr()}, Username: "open"})
	works(t, client.ClientOption{
		InitAddress: []string{server.Addr()}, Username: "ignored", Password: "ignored",
		AuthCredentialsFn: func(client.AuthCredentialsContext) (client.AuthCredentials, error) {
			return client.AuthCredentials{Password: "s3cret"}, nil
		},
	})
}
