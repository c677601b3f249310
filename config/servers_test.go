package config_test

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

var tls13 = &tls.Config{MinVersion: tls.VersionTLS13}

func TestSingleReadsEveryFormOfAddress(t *testing.T) {
	for address, want := range map[string]struct{ text, dialled, logIn string }{
		"redis://127.0.0.1:6379":      {"redis://127.0.0.1:6379", "tcp 127.0.0.1:6379", ":@0"},
		"redis://redis.example":       {"redis://redis.example:6379", "tcp redis.example:6379", ":@0"},
		"redis://h:1/":                {"redis://h:1", "tcp h:1", ":@0"},
		"REDIS://h:65535/0":           {"redis://h:65535", "tcp h:65535", ":@0"},
		"redis://h:1/15":              {"redis://h:1", "tcp h:1", ":@15"},
		"valkey://h:1":                {"valkey://h:1", "tcp h:1", ":@0"},
		"rediss://h:1":                {"rediss://h:1", "tcp h:1 TLS", ":@0"},
		"valkeys://h:1/2":             {"valkeys://h:1", "tcp h:1 TLS", ":@2"},
		"redis://[::1]:7000":          {"redis://[::1]:7000", "tcp [::1]:7000", ":@0"},
		"redis://[::1]":               {"redis://[::1]:6379", "tcp [::1]:6379", ":@0"},
		"redis://user:word@h:1":       {"redis://h:1", "tcp h:1", "user:word@0"},
		"redis://:word@h:1/3":         {"redis://h:1", "tcp h:1", ":word@3"},
		"redis://u:p%40%2F%23%3A@h:1": {"redis://h:1", "tcp h:1", "u:p@/#:@0"},
		"redis://:@h:1":               {"redis://h:1", "tcp h:1", ":@0"},
		"redis+uds:///run/redis.sock": {"redis+uds:///run/redis.sock", "unix /run/redis.sock", ":@0"},
		"valkey+uds:///a%20b":         {"valkey+uds:///a%20b", "unix /a b", ":@0"},
		"redis+uds:///a%40b":          {"redis+uds:///a%40b", "unix /a@b", ":@0"},
		"redis+uds://:word@/s":        {"redis+uds:///s", "unix /s", ":word@0"},
		"localhost:6379":              {"localhost:6379", "tcp localhost:6379", ":@0"},
		"[::1]:6379":                  {"[::1]:6379", "tcp [::1]:6379", ":@0"},
		"redis:6379":                  {"redis:6379", "tcp redis:6379", ":@0"},
	} {
		servers := config.Single(address)
		got := complete(t, config.Config{Servers: servers})
		require.Equal(t, "single "+want.text, servers.String())
		require.Len(t, servers.Addresses(), 1)
		dialled := servers.Addresses()[0].Network + " " + servers.Addresses()[0].Addr
		if got.TLS != nil {
			dialled += " TLS"
			require.Equal(t, uint16(tls.VersionTLS12), got.TLS.MinVersion)
			require.False(t, got.TLS.InsecureSkipVerify)
			require.Nil(t, got.TLS.RootCAs, "the system's roots count")
		}
		require.Equal(t, want.dialled, dialled)
		require.Equal(t, want.logIn, fmt.Sprintf("%s:%s@%d", got.Username, got.Password, got.Database))
	}
}

func TestAFaultyAddressIsReportedByValidation(t *testing.T) {
	for address, want := range map[string]string{
		"":                          "an empty address; must be redis://host:port/db",
		"127.0.0.1":                 `"127.0.0.1", which is neither a URL nor host:port`,
		":6379":                     "an address without a host",
		"h:0":                       `an address with the port "0"; the port must be between 1 and 65535`,
		"h:65536":                   `an address with the port "65536"`,
		"redis://h:1/2147483648":    `an address with the database "2147483648"`,
		"redis+uds:///":             "a Unix socket without an absolute path",
		"h:1/2":                     `"h:1/2", which is neither a URL nor host:port`,
		"redis:/h:1":                `"redis:/h:1", which is neither`,
		"u:p@h:1":                   "(not shown because it may contain a password), which is neither",
		"http://h:1":                `an address with the scheme "http"; must be redis://`,
		"://h:1":                    "not a valid URL",
		"redis://":                  "an address without a host",
		"redis://h:":                `an address with the port ""`,
		"redis://h:port":            "not a valid URL",
		"redis://::1:6379":          "an address with more than one host, or an IPv6 address",
		"redis://a b:1":             "not a valid URL",
		"redis://h:1/x":             `an address with the database "x"; put a number between 0 and 2147483647`,
		"redis://h:1/+1":            `an address with the database "+1"`,
		"redis://h:1#":              `an address with "#"`,
		"redis+uds://run/s":         "a Unix socket without an absolute path; use three slashes",
		"redis+uds://:@/word@/s":    `a Unix socket with an "@" in its path; write "%40"`,
		"redis+uds:/run://":         "not a valid URL",
		"redis://u:p/hunter@h:1":    "not a valid URL",
		"redis://u:1/hunter@h:1":    "an address with the database (not shown because it may contain a password)",
		"redis://u:p#hunter@h:1":    "not a valid URL; must be redis://host:port/db",
		"redis://127.0.0.1:6379\n":  "not a valid URL",
		"redis://h:1,redis://h2:12": "several addresses in one string",
	} {
		servers := config.Single(address)
		requireFault(t, config.Config{Servers: servers}, "config: Servers is "+want)
		require.Equal(t, "single (invalid address)", servers.String())
		require.Empty(t, servers.Addresses())
	}
}

func TestEachTopologyKeepsItsAddressesInOrder(t *testing.T) {
	for text, c := range map[string]struct {
		servers config.Servers
		addrs   string
	}{
		"cluster redis://a:7000 redis://b:6379":               {config.Cluster("redis://a:7000", "redis://b"), "a:7000 b:6379"},
		`sentinel "orders" redis://a:26379 b:1`:               {config.Sentinel("orders", "redis://a", "b:1"), "a:26379 b:1"},
		"master-slave redis://z:1 redis://a:1 redis+uds:///s": {config.MasterSlave("redis://z:1", "redis://a:1", "redis+uds:///s"), "z:1 a:1 /s"},
		"master-slave redis://z:1":                            {config.MasterSlave("redis://z:1"), "z:1"},
		"replicated b:1 a:1":                                  {config.Replicated("b:1", "a:1"), "b:1 a:1"},
		"cluster redis://a:6379":                              {config.Cluster("redis://a", "A:6379", "redis://a"), "a:6379"},
		"master-slave a:1 b:1":                                {config.MasterSlave("a:1", "b:1", "a:1"), "a:1 b:1"},
	} {
		complete(t, config.Config{Servers: c.servers})
		require.Equal(t, text, c.servers.String())
		mode, _, _ := strings.Cut(text, " ")
		require.Equal(t, mode, c.servers.Mode().String())
		require.Equal(t, mode == "sentinel", c.servers.MasterName() == "orders")
		var addrs []string
		for i, a := range c.servers.Addresses() {
			addrs = append(addrs, a.Addr)
			c.servers.Addresses()[i].Addr = "a caller's change" // Addresses returns a copy
		}
		require.Equal(t, c.addrs, strings.Join(addrs, " "))
		require.Equal(t, text, c.servers.String())
	}
	require.Equal(t, "Mode(7) Mode(-1)", fmt.Sprint(config.Mode(7), config.Mode(-1)))
}

func TestZeroServersIsRefused(t *testing.T) {
	var zero config.Servers
	require.Equal(t, "none", zero.String())
	require.Equal(t, config.ModeNone, zero.Mode())
	require.Empty(t, zero.Addresses())
	require.Empty(t, zero.MasterName())
	requireFault(t, config.Config{}, `Servers is empty; describe the servers`)
}

func TestAFaultyTopologyIsReportedByValidation(t *testing.T) {
	for _, c := range []struct {
		servers config.Servers
		want    string
	}{
		{config.Cluster(), "missing an address; pass at least one address: redis://host:port/db"},
		{config.Sentinel("orders"), "missing an address"},
		{config.Sentinel("", "a:1"), "missing the master name; pass the master name that the sentinels use"},
		{config.MasterSlave(""), "an empty address"},
		{config.Replicated(), "missing an address"},
		{config.Cluster("a:1", "b:1", ""), "an empty address (address 3 of 3)"},
		{config.Cluster("a:1", "redis://b:99999"), `an address with the port "99999" (address 2 of 2); the port must be`},
		{config.Cluster("redis://:hunter2@a", "redis://:hunter3@b"), "an address with a different password from"},
		{config.Replicated("redis://u:hunter2@a", "b:1", "redis://v:hunter2@c"), "an address with a different user from"},
		{config.MasterSlave("redis://a/1", "redis://b/2"), "an address with a different database from an earlier address"},
		{config.Cluster("redis://a", "rediss://b"), "a mix of TLS and non-TLS addresses (address 2 of 2); use TLS for all"},
		{config.Cluster("b:1", "valkeys://a", "valkey://c"), "a mix of TLS and non-TLS addresses (address 3 of 3)"},
		{config.Cluster("redis+uds:///s"), "a Unix socket; must be host:port in a cluster topology"},
		{config.Sentinel("m", "a:1", "redis+uds:///s"), "a Unix socket (address 2 of 2); must be host:port"},
		{config.Replicated("redis+uds:///s"), "a Unix socket; must be host:port in a replicated topology"},
		{config.Sentinel("m", "redis://a/3"), "a sentinel address with a database; sentinels have no databases"},
	} {
		requireFault(t, config.Config{Servers: c.servers}, "config: Servers is "+c.want)
		require.Contains(t, c.servers.String(), "(invalid address)")
	}
	_, err := config.Config{Servers: config.Sentinel("", "", "redis+uds:///s"), ScanInterval: 1}.WithDefaults()
	require.Len(t, faults(t, err), 4, "all faults are reported at once")
}

func TestErrorForAListOfAddressesSaysToSplitIt(t *testing.T) {
	const split = "split it at the commas and "
	for _, list := range []string{
		"redis://a:1,redis://b:2", "a:1,b:2", "redis://a:1, b:2,", "rediss://a,rediss://b", "[::1]:1,[::1]:2",
		"redis://u:hunter2@a:1/0,redis://u:hunter2@b:2/0",
	} {
		for servers, function := range map[config.Servers]string{
			config.Cluster(list): "Cluster", config.Sentinel("m", list): "Sentinel", config.Replicated("c:3", list): "Replicated",
			config.Single(list): "Cluster, Sentinel", config.Primary(list): "Cluster, Sentinel",
			config.MasterSlave("c:3", list): "Cluster, Sentinel, Replicated or MasterSlave",
		} {
			requireFault(t, config.Config{Servers: servers}, split+"pass the parts to "+function)
		}
		for _, file := range []string{"clusterServersConfig: {nodeAddresses: ['%s']}", "singleServerConfig: {address: '%s'}"} {
			_, _, err := config.ReadRedissonYAML(strings.NewReader(fmt.Sprintf(file, list)))
			require.ErrorContains(t, err, split+"list the parts", list)
			require.NotContains(t, err.Error(), "hunter")
		}
	}
}

func TestCommaInAPasswordOrPathMakesNoList(t *testing.T) {
	require.Equal(t, "1,b:2", complete(t, config.Config{Servers: config.Cluster("redis://a:1,b:2@c:3")}).Password)
	require.Equal(t, "/a,b:2", config.Single("unix:///a,b:2").Addresses()[0].Addr)
	requireFault(t, config.Config{Servers: config.Cluster("redis://u:hunter,2@c:0")}, "an address with the port")
}

func TestAddressAndFieldsMustNotContradict(t *testing.T) {
	base := config.Single("redis://u:hunter2@h:1/3")
	for _, c := range []struct {
		cfg  config.Config
		want string
	}{
		{config.Config{Servers: base, Username: "other"}, "Username is different from the one in the address"},
		{config.Config{Servers: base, Password: "hunter3"}, "Password is different from the one in the address"},
		{config.Config{Servers: base, Database: 4}, "Database is 4, but the address specifies 3"},
		{config.Config{Servers: config.Single("redis://h:1/0"), Database: 4}, "Database is 4, but the address specifies 0"},
		{config.Config{Servers: base, TLS: tls13}, "TLS is set, but the address is redis://h:1"},
		{config.Config{Servers: config.Single("redis+uds:///s"), TLS: tls13}, "TLS is set"},
		{config.Config{Servers: config.Cluster("a:1", "redis://b"), TLS: tls13}, "TLS is set"},
		{config.Config{Servers: config.Cluster("a:1", "redis://:hunter2@b"), Password: "hunter3"}, "Password is different"},
		{config.Config{Servers: config.Sentinel("m", "redis://u:w@a"), SentinelUsername: "v"}, "SentinelUsername is different"},
		{config.Config{Servers: config.Sentinel("m", "redis://:w@a"), SentinelPassword: "hunter3"}, "SentinelPassword is different"},
		// redis-cli reads redis://word@host as a password. Here and in most clients it is a user.
		{config.Config{Servers: config.Single("redis://hunter2@h:1")}, "Username is set without a password"},
		{config.Config{Servers: config.Single("redis://hunter2:@h:1")}, "Username is set without a password"},
		{config.Config{Servers: config.Single(local), Username: "hunter2"}, "Username is set without a password"},
		{config.Config{Servers: config.Sentinel("m", "a:1"), SentinelUsername: "hunter2"}, "SentinelUsername is set without a password"},
	} {
		requireFault(t, c.cfg, "config: "+c.want)
	}
	for _, cfg := range []config.Config{
		{Servers: base, Username: "u", Password: "hunter2", Database: 3},
		{Servers: config.Single("redis://h:1"), Username: "u", Password: "hunter2", Database: 3},
		{Servers: config.Single("redis://u@h:1/3"), Password: "hunter2"},
		{Servers: config.Single("redis://:hunter2@h:1/3"), Username: "u"},
		{Servers: config.MasterSlave("a:1", "redis://u:hunter2@b", "redis://u:hunter2@c/3", "redis://d")},
	} {
		got := complete(t, cfg)
		require.Equal(t, "u hunter2 3", fmt.Sprint(got.Username, " ", got.Password, " ", got.Database))
	}
	for _, servers := range []config.Servers{
		config.Single("rediss://h"), config.Single("h:1"), config.Cluster("a:1", "rediss://b", "c:1"),
	} {
		require.Equal(t, tls13.MinVersion, complete(t, config.Config{Servers: servers, TLS: tls13}).TLS.MinVersion)
	}
	require.NotNil(t, complete(t, config.Config{Servers: config.Cluster("a:1", "rediss://b")}).TLS)
	require.Nil(t, complete(t, config.Config{Servers: config.Single(local), Password: "a password alone"}).TLS)
}

func TestASentinelsLogInIsSeparate(t *testing.T) {
	got := complete(t, config.Config{Servers: config.Sentinel("m", "redis://watch:word@a"), Password: "other", Database: 3})
	require.Equal(t, "watch word", got.SentinelUsername+" "+got.SentinelPassword)
	require.Equal(t, " other", got.Username+" "+got.Password)
	for _, servers := range []config.Servers{
		config.Single(local), config.Cluster(local), config.MasterSlave(local), config.Replicated(local),
	} {
		cfg := config.Config{Servers: servers, SentinelUsername: "u", SentinelPassword: "hunter2"}
		requireFault(t, cfg, "SentinelUsername is set; must be empty unless the topology is Sentinel")
		requireFault(t, cfg, "SentinelPassword is set; must be empty unless the topology is Sentinel")
	}
}

// Nothing panics, whatever the address is. What is understood can be written and read again. A
// password in an address is in no text, however it breaks the address.
func FuzzSingle(f *testing.F) {
	for _, raw := range []string{
		local, "redis://u:p@h:1/3", "rediss://[::1]", "redis+uds:///run/a b", "h:1", "redis://h:1?x", "", "://", "[fe80::1%25lo]:1",
	} {
		f.Add(raw, "", "")
	}
	for _, around := range [][2]string{
		{"@", ""}, {"/", ""}, {"1/", ""}, {"x@y:1/", ""}, {"#", "?"}, {"%", "zz"}, {"]", "["}, {"1/0?", "@"}, {":", ":"},
	} {
		f.Add("h:1", around[0], around[1])
	}
	f.Fuzz(func(t *testing.T, raw, before, after string) {
		servers := config.Single(raw)
		_, _ = config.Config{Servers: servers}.WithDefaults()
		for _, a := range servers.Addresses() {
			again := config.Single(a.String())
			require.Equal(t, []config.Address{a}, again.Addresses(), "%q gave %q", raw, a.String())
		}

		const secret = "hunter2hunter2"
		logIn := before + secret + after + "@"
		for _, address := range []string{
			"redis://user:" + logIn + "h:1/0", "redis://" + logIn + "h:1", logIn + "h:1", "redis+uds://:" + logIn + "/s",
			"redis://h:1?password=" + before + secret + after,
		} {
			servers := config.Single(address)
			_, err := config.Config{Servers: servers, Timeout: -1}.WithDefaults()
			require.Error(t, err)
			require.NotContains(t, err.Error(), secret)
			require.NotContains(t, servers.String(), secret)
		}
	})
}

// Redisson accepts these in a password, and needs no log-in for the user "default".
func TestLogInsThatWorkInJavaWorkHere(t *testing.T) {
	got := complete(t, config.Config{Servers: config.Single(`redis://:a^b<c>{d}|[e]\"ü @h:1`)})
	require.Equal(t, `a^b<c>{d}|[e]\"ü `, got.Password)
	got = complete(t, config.Config{Servers: config.Sentinel("m", "a:1"), Username: "default", SentinelUsername: "default"})
	require.Empty(t, got.Username+got.SentinelUsername)
}

func TestPasswordWithoutItsColonIsExplained(t *testing.T) {
	for _, servers := range []config.Servers{
		config.Single("redis://hunter2@h:1"), config.Single("rediss://hunter2:@h:1"),
		config.Cluster("a:1", "redis://hunter2@b"), config.Sentinel("m", "redis://hunter2@a"),
	} {
		_, err := config.Config{Servers: servers}.WithDefaults()
		require.ErrorAs(t, err, new(*config.FieldError))
		require.ErrorContains(t, err, "put a colon before a password, as in redis://:password@host")
		require.NotContains(t, err.Error(), "hunter2")
	}
	_, err := config.Config{Servers: config.Single(local), Username: "u"}.WithDefaults()
	require.NotContains(t, err.Error(), "colon", "the user is not from the address")
}
