package config_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redlatch/redlatch/config"
)

const local = "redis://127.0.0.1:6379"

func complete(t require.TestingT, cfg config.Config) config.Config {
	got, err := cfg.WithDefaults()
	require.NoError(t, err)
	return got
}

// requireFault expects that WithDefaults refuses a Config, with the given words.
func requireFault(t require.TestingT, cfg config.Config, want string) {
	got, err := cfg.WithDefaults()
	require.ErrorContains(t, err, want)
	require.NotContains(t, err.Error(), "hunter", "an error shows no password")
	require.Zero(t, got.Timeout, "no half-made Config comes with an error")
}

// faults takes a joined error apart.
func faults(t require.TestingT, err error) []*config.FieldError {
	joined, ok := err.(interface{ Unwrap() []error })
	require.True(t, ok, "%v is no joined error", err)
	var all []*config.FieldError
	for _, one := range joined.Unwrap() {
		fault, ok := errors.AsType[*config.FieldError](one)
		require.True(t, ok, "%v is no FieldError", one)
		all = append(all, fault)
	}
	return all
}

func TestZeroValueMeansRedissonsDefaults(t *testing.T) {
	require.Equal(t, config.Config{
		Servers:                 config.Single(local),
		DNSMonitoringInterval:   5 * time.Second,
		LockWatchdogTimeout:     30 * time.Second,
		LockWatchdogBatchSize:   100,
		FairLockWaitTimeout:     5 * time.Minute,
		CheckLockSyncedSlaves:   config.SyncedSlavesAny,
		SlavesSyncTimeout:       time.Second,
		ShardedSubscriptionMode: config.ShardedSubscriptionAuto,
		Timeout:                 3 * time.Second,
		ConnectTimeout:          10 * time.Second,
		RetryAttempts:           4,
		RetryDelay:              config.Delay{Min: time.Second, Max: 2 * time.Second},
		SubscriptionLinger:      10 * time.Second,
		FallbackPoll:            10 * time.Second,
		HandOffLimit:            128,
		HandOffWindow:           50 * time.Millisecond,
		DriftMargin:             0.01,
	}, complete(t, config.Config{Servers: config.Single(local)}))

	for _, c := range []struct {
		servers   config.Servers
		scan, dns time.Duration
	}{
		{config.Cluster(local), 5 * time.Second, 0},
		{config.Sentinel("m", local), time.Second, 0},
		{config.Replicated(local), time.Second, 5 * time.Second},
		{config.MasterSlave(local), 0, 5 * time.Second},
	} {
		got := complete(t, config.Config{Servers: c.servers})
		require.Equal(t, []time.Duration{c.scan, c.dns}, []time.Duration{got.ScanInterval, got.DNSMonitoringInterval})
	}
}

func TestWithDefaultsLeavesTheOriginalAlone(t *testing.T) {
	own := &tls.Config{ServerName: "redis.example"}
	given := config.Config{
		Servers: config.Single("rediss://user:word@127.0.0.1:6379/3"), TLS: own, SkipKindCheck: true, NATMapper: strings.ToLower,
	}
	got := complete(t, given)
	require.Contains(t, got.String(), "natMapper=true")
	require.True(t, got.SkipKindCheck)
	require.Zero(t, given.LockWatchdogTimeout)
	require.Empty(t, given.Password)
	require.NotSame(t, own, got.TLS, "later changes of the caller's TLS must not reach the client")
	require.Equal(t, "redis.example", got.TLS.ServerName)
}

// Each field gets the first and the last value of its range, and the values next to them outside.
func TestRangeOfEachField(t *testing.T) {
	const ms, hour = int64(time.Millisecond), int64(time.Hour)
	for field, r := range map[string]struct{ off, low, high int64 }{ // off: 0 if the setting cannot be turned off
		"Database":                {0, 0, math.MaxInt32},
		"ScanInterval":            {0, 100 * ms, hour},
		"DNSMonitoringInterval":   {int64(config.NoDNSMonitoring), ms, 24 * hour},
		"LockWatchdogTimeout":     {0, 100 * ms, int64(config.MaxLease)},
		"LockWatchdogBatchSize":   {0, 1, 10_000},
		"FairLockWaitTimeout":     {0, 100 * ms, int64(config.MaxLease)},
		"CheckLockSyncedSlaves":   {int64(config.SyncedSlavesOff), 0, 1000},
		"SlavesSyncTimeout":       {0, ms, hour},
		"ShardedSubscriptionMode": {0, 0, 2},
		"Timeout":                 {0, ms, 24 * hour},
		"ConnectTimeout":          {0, ms, 24 * hour},
		"RetryAttempts":           {config.NoRetry, 1, math.MaxInt32}, // millions are unusual but no error
		"SubscriptionLinger":      {int64(config.NoLinger), ms, 24 * hour},
		"FallbackPoll":            {0, 10 * ms, hour},
		"HandOffLimit":            {config.NoHandOff, 1, 10_000},
		"HandOffWindow":           {0, ms, int64(time.Minute)},
		"MaxWait":                 {0, ms, int64(config.MaxLease)},
		"MaxHold":                 {0, ms, int64(config.MaxLease)},
		"LongHold":                {0, ms, int64(config.MaxLease)},
		"TokenIdleAfter":          {0, int64(time.Minute), int64(config.MaxLease)},
		"RestartDelay":            {0, ms, 24 * hour},
	} {
		with := func(v int64) config.Config {
			cfg := config.Config{Servers: config.MasterSlave(local)}
			reflect.ValueOf(&cfg).Elem().FieldByName(field).SetInt(v)
			return cfg
		}
		for _, v := range []int64{r.off, r.low, r.high} {
			got := reflect.ValueOf(complete(t, with(v))).FieldByName(field).Int()
			require.True(t, v == 0 || v == got, "%s %d became %d", field, v, got)
		}
		for _, v := range []int64{-2, -1, r.low - 1, r.high + 1, math.MaxInt64} {
			if v != 0 && v != r.off {
				requireFault(t, with(v), "config: "+field+" is ")
			}
		}
	}
	for _, d := range []config.Delay{
		{Min: -1, Max: 1}, {Max: time.Second}, {Min: time.Second}, {Min: time.Second, Max: time.Second - 1},
		{Min: time.Millisecond - 1, Max: time.Second}, {Min: time.Second, Max: time.Hour + 1},
	} {
		requireFault(t, config.Config{Servers: config.Single(local), RetryDelay: d}, "config: RetryDelay is "+d.String())
	}
	for _, v := range []float64{-0.01, 0.5, 1, math.NaN(), math.Inf(1), math.Inf(-1)} {
		requireFault(t, config.Config{Servers: config.Single(local), DriftMargin: v}, "config: DriftMargin is ")
	}
	for _, name := range []string{"a b", "a\nb", "a\tb", "é", "a\x7f", "\xff"} {
		requireFault(t, config.Config{Servers: config.Single(local), ClientName: name}, "config: ClientName is ")
		requireFault(t, config.Config{Servers: config.Single(local), OwnerLabel: name}, "config: OwnerLabel is ")
	}
	edge := config.Config{Servers: config.Single(local), ClientName: "!-~", DriftMargin: 0.4999}
	edge.RetryDelay = config.Delay{Min: time.Millisecond, Max: time.Hour}
	got := complete(t, edge)
	require.Equal(t, []any{edge.ClientName, edge.DriftMargin, edge.RetryDelay}, []any{got.ClientName, got.DriftMargin, got.RetryDelay})
}

func TestAnErrorNamesFieldValueAndAllowedRange(t *testing.T) {
	for _, c := range []struct {
		cfg  config.Config
		want string
	}{
		{config.Config{LockWatchdogTimeout: 50 * time.Millisecond}, "LockWatchdogTimeout is 50ms; " +
			"must be between 100ms and 100 years (0 means the default of 30s)"},
		{config.Config{HandOffLimit: -5}, "HandOffLimit is -5; " +
			"must be between 1 and 10000, or NoHandOff (0 means the default of 128)"},
		{config.Config{RetryDelay: config.Delay{Max: time.Second}}, "RetryDelay is 0s..1s; " +
			"must satisfy 1ms <= Min <= Max <= 1h (set both to 0 for the default of 1s..2s)"},
		{config.Config{ClientName: "my app"}, `ClientName is "my app"; ` +
			"must be printable ASCII without spaces, or empty"},
		{config.Config{DriftMargin: 0.5}, "DriftMargin is 0.5; " +
			"must be above 0 and below 0.5 (0 means the default of 0.01)"},
		{config.Config{ShardedSubscriptionMode: 9}, "ShardedSubscriptionMode is ShardedSubscriptionMode(9); " +
			"must be AUTO, ON or OFF"},
		{config.Config{CheckLockSyncedSlaves: config.SyncedSlavesAtLeast(0)}, "CheckLockSyncedSlaves is at least n, where n is " +
			"less than 1; must be SyncedSlavesAny, SyncedSlavesOff, or SyncedSlavesAtLeast with a count between 1 and 1000"},
	} {
		c.cfg.Servers = config.Single(local)
		_, err := c.cfg.WithDefaults()
		require.EqualError(t, err, "config: "+c.want)
	}
}

func TestTimesOnTheWireAreWholeMilliseconds(t *testing.T) {
	const part = 999 * time.Microsecond
	got := complete(t, config.Config{
		Servers:             config.Single(local),
		LockWatchdogTimeout: time.Second + part,
		FairLockWaitTimeout: time.Minute + part,
		SlavesSyncTimeout:   time.Millisecond + part,
	})
	require.Equal(t, []time.Duration{time.Second, time.Minute, time.Millisecond},
		[]time.Duration{got.LockWatchdogTimeout, got.FairLockWaitTimeout, got.SlavesSyncTimeout})
}

func TestReplicasCannotBeDemandedOfASingleServer(t *testing.T) {
	cfg := config.Config{Servers: config.Single(local), CheckLockSyncedSlaves: config.SyncedSlavesAtLeast(2)}
	requireFault(t, cfg, "CheckLockSyncedSlaves is at least 2")
	for _, cfg.Servers = range []config.Servers{
		config.Cluster(local), config.Sentinel("m", local), config.MasterSlave(local), config.Replicated(local),
	} {
		complete(t, cfg)
	}
}

func TestPlainAndShardedNeedsShardedMessages(t *testing.T) {
	cfg := config.Config{Servers: config.Cluster(local), PlainAndSharded: true}
	require.True(t, complete(t, cfg).PlainAndSharded)
	cfg.ShardedSubscriptionMode = config.ShardedSubscriptionOn
	complete(t, cfg)
	cfg.ShardedSubscriptionMode = config.ShardedSubscriptionOff
	requireFault(t, cfg, "PlainAndSharded is set together with ShardedSubscriptionOff")
}

func TestTrustIsTheLeaseLessTheMargin(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		drift       float64
		lease, want time.Duration
	}{
		{0.01, 30 * time.Second, 29_698 * ms},
		{0, 30 * time.Second, 29_698 * ms},  // not yet defaulted
		{-1, 30 * time.Second, 29_698 * ms}, // would be refused
		{math.NaN(), 30 * time.Second, 29_698 * ms},
		{0.1, 10 * time.Second, 8_998 * ms},
		{1e-9, 10 * time.Second, 9_998*ms - 10*time.Nanosecond},
		{0.01, 10 * ms, 7_900 * time.Microsecond},
		{0.01, 4 * ms, 2 * ms},
		{0.01, 2 * ms, ms},
		{0.01, 1, 0},
		{0.49, 100 * ms, 50 * ms},
		{0.01, 0, 0},
		{0.01, -time.Second, 0},
	} {
		require.Equal(t, c.want, config.Config{DriftMargin: c.drift}.Trust(c.lease), "drift %v lease %v", c.drift, c.lease)
	}
}

func TestTrustStaysBetweenHalfAndTheWholeLease(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := config.Config{DriftMargin: rapid.Float64().Draw(t, "drift")}
		a := rapid.Int64Min(1).Draw(t, "lease")
		b := rapid.Int64Range(a, math.MaxInt64).Draw(t, "longer lease")
		trust := c.Trust(time.Duration(a))
		require.GreaterOrEqual(t, trust, time.Duration(a)/2)
		require.Less(t, trust, time.Duration(a))
		if b <= int64(config.MaxLease) {
			require.LessOrEqual(t, trust, c.Trust(time.Duration(b)), "a longer lease is never trusted for less")
		}
	})
}

func TestRetriesReadsNoRetryAsZero(t *testing.T) {
	require.Zero(t, config.Config{RetryAttempts: config.NoRetry}.Retries())
	require.Equal(t, 7, config.Config{RetryAttempts: 7}.Retries())
}

func TestWithDefaultsIsIdempotent(t *testing.T) {
	for _, servers := range []config.Servers{
		config.Single("rediss://u:p@h/2"), config.Single("redis+uds:///run/s"), config.Cluster("a:1", "rediss://:p@b/0"),
		config.Sentinel("m", "redis://u:p@a", "b:1"), config.MasterSlave("a:1", "redis://b/3"), config.Replicated("a:1"),
	} {
		for _, cfg := range []config.Config{{}, {
			LockWatchdogTimeout: time.Second + 1, RetryAttempts: config.NoRetry, SubscriptionLinger: config.NoLinger,
			HandOffLimit: config.NoHandOff, CheckLockSyncedSlaves: config.SyncedSlavesOff, SkipKindCheck: true,
		}} {
			cfg.Servers = servers
			once := complete(t, cfg)
			twice := complete(t, once)
			require.Equal(t, once.TLS == nil, twice.TLS == nil)
			require.Equal(t, once.SentinelTLS == nil, twice.SentinelTLS == nil)
			once.TLS, twice.TLS, once.SentinelTLS, twice.SentinelTLS = nil, nil, nil, nil
			require.Equal(t, once, twice)
		}
	}
}

func TestThePasswordIsShownNowhere(t *testing.T) {
	const secret = "hunter2hunter2"
	own := config.Config{Servers: config.Single(local), Username: "app", Password: secret, SentinelPassword: secret}
	inURL := config.Config{Servers: config.Single("redis://app:" + secret + "@127.0.0.1:6379")}
	merged := complete(t, inURL)
	require.Equal(t, secret, merged.Password)
	sentinels := config.Config{Servers: config.Sentinel("m", local, "redis://app:"+secret+"@127.0.0.2")}
	guarded := complete(t, sentinels)
	require.Equal(t, secret, guarded.SentinelPassword)
	for _, cfg := range []config.Config{own, inURL, merged, sentinels, guarded} {
		var log strings.Builder
		slog.New(slog.NewJSONHandler(&log, nil)).Info("open", "config", cfg, "servers", cfg.Servers)
		hidden := struct{ s config.Servers }{cfg.Servers}
		for _, text := range []string{
			log.String(), cfg.String(), fmt.Sprintf("%v %+v %#v %s %q", cfg, cfg, cfg, cfg, cfg), fmt.Sprintf("%+v", &cfg),
			fmt.Sprintf("%v %#v", cfg.Servers, cfg.Servers), fmt.Sprintf("%+v %#v", hidden, hidden),
		} {
			require.NotContains(t, text, secret)
		}
		require.Contains(t, cfg.String(), "redis://127.0.0.1:6379")
	}
	for _, shown := range []string{" password=[redacted]", " sentinelPassword=[redacted]", "lockWatchdogTimeout=0s"} {
		require.Contains(t, own.String(), shown)
	}
}
