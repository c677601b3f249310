package config_test

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

func TestAQueryHasTheNamesOfGoRedisAndRedisPy(t *testing.T) {
	for address, want := range map[string]string{
		"redis://h:1?":                                   "redis://h:1 :@0",
		"redis://h:1?db=3&protocol=3":                    "redis://h:1 :@3",
		"redis://h:1/3?db=3&protocol=2&":                 "redis://h:1 :@3 RESP2",
		"redis://h:1/?username=u&password=a%26b":         "redis://h:1 u:a&b@0",
		"unix:///run/redis.sock":                         "unix:///run/redis.sock :@0",
		"unix://u@/s?db=2&password=p":                    "unix:///s u:p@2",
		"rediss://:p@h:1?skip_verify=true":               "rediss://h:1 :p@0 unchecked",
		"rediss://h:1?skip_verify=0":                     "rediss://h:1 :@0",
		"rediss://h:1?ssl_cert_reqs=CERT_NONE":           "rediss://h:1 :@0 unchecked",
		"rediss://h:1?ssl_cert_reqs=optional":            "rediss://h:1 :@0",
		"rediss://h:1?ssl_check_hostname=True&db=1&db=1": "rediss://h:1 :@1",
	} {
		cfg := complete(t, config.Config{Servers: config.Single(address)})
		got := fmt.Sprintf("%s %s:%s@%d", cfg.Servers.Addresses()[0], cfg.Username, cfg.Password, cfg.Database)
		if cfg.Servers.RESP2() {
			got += " RESP2"
		}
		if cfg.TLS != nil && cfg.TLS.InsecureSkipVerify {
			got += " unchecked"
		}
		require.Equal(t, want, got)
	}
}

func TestAFaultyQueryIsRefusedWithoutItsPassword(t *testing.T) {
	for address, want := range map[string]string{
		"redis://:hunter2@h:1?pool_size=3":              `the unknown parameter "pool_size"; the supported parameters are db, protocol`,
		"redis://h:1?pwd=hunter2":                       `the unknown parameter "pwd"`,
		"redis://h:1?password=a&hunter2=b":              "an unknown parameter after password",
		"redis://h:1?hunter2":                           "a malformed query",
		"redis://h:1?password=hunter2%":                 "a malformed query",
		"redis://h:1?password=a@hunter2":                `an "@" after a "?"`,
		"redis://u:1?hunter2=@h:1":                      `an "@" after a "?"`,
		"redis://:a@h:1?password=hunter2":               "an invalid value for password",
		"redis://h:1?db=1;password=hunter2":             "an invalid value for db",
		"redis://h:1/0&password=hunter2":                "the database (not shown",
		"unix:///s&password=hunter2":                    `a "?" before`,
		"redis://h&password=hunter2":                    `a "?" before`,
		"h:1?password=hunter2":                          "neither a URL nor host:port",
		"redis://h:1/1?db=2":                            "an invalid value for db",
		"redis://h:1?protocol=4":                        "an invalid value for protocol; must be 2 or 3",
		"rediss://h:1?skip_verify=maybe":                "an invalid value for skip_verify",
		"rediss://h?skip_verify=0&ssl_cert_reqs=none":   "an invalid value for ssl_cert_reqs",
		"redis://h:1?password=hunter2&skip_verify=true": "but no TLS",
	} {
		cfg := config.Config{Servers: config.Single(address)}
		_, err := cfg.WithDefaults()
		require.ErrorContains(t, err, want, address)
		require.NotContains(t, err.Error()+cfg.String(), "hunter2")
	}
	requireFault(t, config.Config{Servers: config.Cluster("redis://a?protocol=2", "redis://b?protocol=3")},
		"config: Servers is an address whose parameters differ")
	requireFault(t, config.Config{Servers: config.Sentinel("m", "redis://a?password=p")},
		"config: Servers is a sentinel address with credentials in its query")
}

func TestAQueryLoosensOnlyTheTLSOfItsAddress(t *testing.T) {
	own, sentinels := &tls.Config{MinVersion: tls.VersionTLS13}, config.Sentinel("m", "rediss://a?skip_verify=true")
	got := complete(t, config.Config{Servers: sentinels, TLS: own})
	require.True(t, got.TLS.InsecureSkipVerify && got.SentinelTLS.InsecureSkipVerify)
	got = complete(t, config.Config{Servers: sentinels, TLS: own, SentinelTLS: own})
	require.True(t, got.SentinelTLS.InsecureSkipVerify)
	require.False(t, got.TLS.InsecureSkipVerify)
	require.False(t, own.InsecureSkipVerify)
}

// Go would take a database that Java does not take.
func TestAFileOfJavaGetsNoFormsOfOtherLibraries(t *testing.T) {
	for _, address := range []string{"redis+uds:///s?db=1", "unix:///s"} {
		_, _, err := config.ReadRedissonYAML(strings.NewReader("singleServerConfig: {address: '" + address + "'}"))
		require.ErrorContains(t, err, "that Redisson does not support")
	}
}
