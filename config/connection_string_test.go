package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

// The keys of Azure are in Base64, so they can have "/", "+" and "=". Each part of these made-up
// keys has the word "hunter".
var connectionStrings = []string{
	"shop.test:6380,password=hunter2=,ssl=True,abortConnect=False",
	"shop.test:6380,password=hunter/hunter+hunter=,ssl=True,abortConnect=False",
	"shop.test:6380,password=/hunter2=",
	"shop.test, ssl=True, Password=hunter2=",
	"password=hunter2=,shop.test:6380",
	"a.test:6380,b.test:6380,password=hunter2=",
	"rediss://shop.test:6380,password=hunter2=,ssl=True,abortConnect=False",
	"redis://shop.test,password=hunter/hunter=,ssl=True",
	"redis://shop.test,password=hunter2=,ssl=True",
}

const urlAdvice = "a URL such as rediss://:password@host:port"

func TestConnectionStringIsRefusedByEachConstructorAndNotShown(t *testing.T) {
	for _, text := range connectionStrings {
		for _, servers := range []config.Servers{
			config.Single(text), config.Single(text).AsPrimary(), config.Primary(text), config.Cluster("a:1", text), config.Replicated(text),
			config.MasterSlave("a:1", text), config.Sentinel("m", text), config.Sentinel(text), config.Cluster(strings.Split(text, ",")...),
		} {
			cfg := config.Config{Servers: servers}
			_, err := cfg.WithDefaults()
			require.ErrorContains(t, err, "Servers is an Azure connection string", text)
			require.ErrorContains(t, err, urlAdvice, text)
			require.NotContains(t, fmt.Sprintf("%v %#v %v %v %s", err, cfg, servers.LogValue(), servers.Addresses(), servers.MasterName()), "hunter")
		}
	}
}

func TestConnectionStringIsRefusedInEachFileAndNotShown(t *testing.T) {
	for _, c := range []struct{ name, text, prefix string }{
		{name: "redisson.yaml", text: "singleServerConfig: {address: '%s'}"},
		{name: "redisson.yaml", text: "singleServerConfig: {address: '${AZURE}'} # %s"},
		{name: "redisson.yaml", text: "clusterServersConfig: {nodeAddresses: ['%s']}"},
		{name: "redisson.yaml", text: "clusterServersConfig: {nodeAddresses: [%s]}"},
		{name: "redisson.yaml", text: "sentinelServersConfig: {masterName: m, sentinelAddresses: ['%s']}"},
		{name: "application.properties", text: "spring.data.redis.url=%s"},
		{name: "application.properties", text: "spring.data.redis.host=%s"},
		{name: "application.properties", text: "spring.redis.host=${AZURE}\nspring.redis.port=6380\n# %s"},
		{name: "application.properties", text: "spring.data.redis.host=h\nspring.data.redis.port=%s"},
		{name: "application.properties", text: "spring.data.redis.cluster.nodes=%s"},
		{name: "application.properties", text: "app.redis.address=%s", prefix: "app.redis"},
		{name: "application.properties", text: "quarkus.redisson.single-server-config.address=%s"},
		{name: "application.properties", text: "micronaut.application.name=a\nredisson.cluster-servers-config.node-addresses=%s"},
	} {
		path := filepath.Join(t.TempDir(), c.name)
		for _, text := range connectionStrings {
			file := fmt.Sprintf(c.text, text)
			require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
			cfg, warnings, err := config.LoadFile(path, config.FileOptions{PropertyPrefix: c.prefix, Env: []string{"AZURE=" + text}})
			require.ErrorContains(t, err, "is an Azure connection string", file)
			require.Equal(t, 1, strings.Count(err.Error(), urlAdvice), "%s: %v", file, err)
			require.NotContains(t, fmt.Sprint(cfg, warnings, err), "hunter", file)
		}
	}
}

func TestURLOfTheAdviceHasTheKeyOfTheConnectionString(t *testing.T) {
	const address = "rediss://:Made%2FUp%2BKey=@shop.test:6380"
	ofFile, _, err := config.ReadRedissonYAML(strings.NewReader("singleServerConfig: {address: '" + address + "'}"))
	require.NoError(t, err)
	for _, cfg := range []config.Config{{Servers: config.Single(address)}, ofFile} {
		got := complete(t, cfg)
		require.Equal(t, "Made/Up+Key=", got.Password)
		require.NotNil(t, got.TLS)
	}
}

func TestAddressThatOnlyResemblesAConnectionStringIsAccepted(t *testing.T) {
	const password = "a,password=b,ssl=True"
	for _, address := range []string{
		"redis://:" + password + "@h:1", "rediss://u=1:" + password + "@h", "redis://h:1?password=" + password, "redis://h/2?db=2&password=" + password,
		"unix://:" + password + "@/run/a,b=c",
	} {
		require.Equal(t, password, complete(t, config.Config{Servers: config.Single(address)}).Password, address)
	}
	for _, file := range []string{
		"singleServerConfig: {address: 'redis://:%s@h:1/,ssl=True'}", "spring.data.redis.url: 'redis://:%s@h:1'", "spring.data.redis: {host: h, password: '%s'}",
	} {
		cfg, _, err := config.ReadRedissonYAML(strings.NewReader(fmt.Sprintf(file, password)))
		require.NoError(t, err, file)
		require.Equal(t, password, cfg.Password, file)
	}
	require.Equal(t, "zone=a", complete(t, config.Config{Servers: config.Sentinel("zone=a", "h:1")}).Servers.MasterName())
}

func TestPasswordInTheHostOfABareAddressIsNotShown(t *testing.T) {
	servers := config.Single("h&password=hunter2:1")
	requireFault(t, config.Config{Servers: servers}, "not shown")
	require.NotContains(t, servers.String(), "hunter2")
}
