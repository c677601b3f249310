package interop

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// logIns collects what clients log in with: "user:password", or ":password" for the default user.
type logIns struct {
	mu   sync.Mutex
	seen []string // guarded by mu
}

// relay stands before a server of which it collects the log-ins.
func (l *logIns) relay(t *testing.T, server *redistest.Server) *redistest.Relay {
	t.Helper()
	relay := redistest.NewRelay(t, server)
	relay.OnRequest(func(cmd []string) redistest.Action {
		if strings.EqualFold(cmd[0], "HELLO") && len(cmd) > 4 && cmd[2] == "AUTH" {
			cmd = cmd[2:5]
		}
		if strings.EqualFold(cmd[0], "AUTH") {
			l.mu.Lock()
			defer l.mu.Unlock()
			user := strings.Join(cmd[1:len(cmd)-1], "")
			l.seen = append(l.seen, strings.TrimPrefix(user, "default")+":"+cmd[len(cmd)-1])
		}
		return redistest.Pass()
	})
	return relay
}

// take returns each log-in once, and forgets them.
func (l *logIns) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := slices.Compact(slices.Sorted(slices.Values(l.seen)))
	l.seen = nil
	return strings.Join(seen, " ")
}

// logInJava opens a client in Java with one connection of each sort, and with patient timeouts. By
// default Redisson makes 24 for each server, and fails unless each has its answers within 3 s.
func logInJava(t *testing.T, yaml string) {
	t.Helper()
	pools := "  masterConnectionMinimumIdleSize: 1\n  slaveConnectionMinimumIdleSize: 1\n"
	if strings.Contains(yaml, "singleServerConfig") {
		pools = "  connectionMinimumIdleSize: 1\n"
	}
	const timeouts = "  timeout: 60000\n  connectTimeout: 60000\n"
	openJava(t, agent, strings.Replace(yaml, "Config:\n", "Config:\n"+pools+timeouts, 1)+"nettyThreads: 4\n")
}

// openGo opens a client in Go by the text of a redisson.yaml.
func openGo(t *testing.T, yaml string) []config.Warning {
	t.Helper()
	cfg, warnings, err := config.ReadRedissonYAML(strings.NewReader(yaml))
	require.NoError(t, err)
	client, err := redlatch.Open(t.Context(), redistest.Unhurried(cfg))
	require.NoError(t, err)
	require.NoError(t, client.Close())
	return warnings
}

// logInsOfFiles are files with the log-in that both languages send. ADDR is the address. Where Go
// reads something in another way, or something has no effect, there is a warning.
var logInsOfFiles = []struct{ file, logIn, warning string }{
	{"address: redis://ADDR", "", ""},
	{"address: redis://ADDR\n  username: app\n  password: pw", "app:pw", ""},
	{"address: redis://pw@ADDR", ":pw", ""},
	{"address: redis://:pw@ADDR\n  username: app", "app:pw", ""},
	{"address: redis://app:x@ADDR\n  username: u\n  password: pw", "app:x", "the user in the address overrides"},
	{"address: redis://app:@ADDR", "app:", ""},
	{"address: redis://app:@ADDR\n  password: pw", "app:", "the password in the address overrides"},
	{"address: redis://ADDR\nusername: app\npassword: ''", "app:", ""},
	{"address: redis://ADDR\nusername: app", "", "the user name is ignored, as in Redisson"},
	{"address: redis://:a+b@ADDR", ":a b", ""},
	{"address: redis://:a%2Bb@ADDR", ":a+b", ""},
	{"address: redis://ADDR/3?timeout=3s#x", "", "everything after the port is ignored"},
	{"address: 'redis://ADDR '", "", ""},
	{"address: redis://ADDR\nslavesSyncTimeout: 0", "", "0 is ignored"},
	{"address: redis://ADDR\nfairLockWaitTimeout: 0", "", "0 is too short, so 100 is used"},
	{"address: redis://ADDR\n  retryDelay: !<org.redisson.config.ConstantDelay> {delay: PT0S}", "", ""},
	{"address: redis://ADDR\n  retryDelay: !<org.redisson.config.EqualJitterDelay> {baseDelay: PT2S, maxDelay: PT1S}", "", ""},
	{"address: redis://ADDR\n  retryDelay: !<org.redisson.config.DecorrelatedJitterDelay> {baseDelay: PT1S, maxDelay: PT2S}", "", ""},
}

func TestBothLanguagesLogInByOneFile(t *testing.T) {
	const app = "app on nopass ~* &* +@all"
	open, closed := redistest.Start(t, redistest.WithUser(app)), redistest.Start(t, redistest.WithUser(app), redistest.WithPassword("pw"))
	closed.Do(t, "ACL", "SETUSER", "default", ">a b", ">a+b")
	var seen logIns
	without, with := seen.relay(t, open).Addr(), seen.relay(t, closed).Addr()
	for _, c := range logInsOfFiles {
		t.Run(c.file, func(t *testing.T) {
			addr := with
			if c.logIn == "" {
				addr = without
			}
			yaml := strings.ReplaceAll("%YAML 1.1\n---\nsingleServerConfig:\n  "+c.file+"\n", "ADDR", addr)
			seen.take()
			logInJava(t, yaml)
			require.Equal(t, c.logIn, seen.take(), "Java")
			warnings := openGo(t, yaml)
			require.Equal(t, c.logIn, seen.take(), "Go")
			require.Equal(t, c.warning == "", len(warnings) == 0, "%v", warnings)
			require.Contains(t, fmt.Sprint(warnings), c.warning)
		})
	}
}

// The sentinels get a log-in only if they demand one: that of their own, and without a password for
// them, that of the servers. The servers always get theirs.
func TestBothLanguagesLogInToSentinelsAndTheirServers(t *testing.T) {
	s := redistest.StartSentinel(t, redistest.WithReplicas(1), redistest.WithDownAfter(time.Hour),
		redistest.WithPassword("pw"), redistest.WithUser("app on >pw ~* &* +@all"), redistest.WithSentinelPassword("watch"))
	var atSentinels, atMaster, atReplica logIns
	yaml := "sentinelServersConfig:\n  masterName: " + s.MasterName() + "\n  checkSentinelsList: false\n  password: pw\n" +
		"  natMapper: !<org.redisson.config.HostPortNatMapper>\n    hostsPortMap:\n"
	mapped := func(n *redistest.Node, seen *logIns) string {
		relay := seen.relay(t, n.Server)
		yaml += fmt.Sprintf("      '%s': '%s'\n", n.Addr(), relay.Addr())
		return relay.URL()
	}
	mapped(s.Nodes()[0], &atMaster)
	mapped(s.Nodes()[1], &atReplica)
	var address string
	for _, n := range s.Sentinels() {
		address = mapped(n, &atSentinels)
		n.Do(t, "ACL", "SETUSER", "default", ">pw")
		n.Do(t, "ACL", "SETUSER", "watcher", "on", ">pw", ">watch", "&*", "+@all")
	}
	yaml += "  sentinelAddresses: ['" + address + "']\n"

	both := func(keys, sentinels, servers string) {
		t.Run(keys+sentinels, func(t *testing.T) {
			atSentinels.take()
			atMaster.take()
			atReplica.take()
			logInJava(t, yaml+keys)
			require.Equal(t, []string{sentinels, servers, servers}, []string{atSentinels.take(), atMaster.take(), atReplica.take()}, "Java")
			require.Empty(t, openGo(t, yaml+keys))
			if sentinels != "" { // Go may try the log-in before it goes without
				require.Equal(t, sentinels, atSentinels.take(), "Go")
			}
			require.Equal(t, servers, atMaster.take(), "Go")
		})
	}
	for _, c := range []struct{ keys, sentinels string }{
		{"", ":pw"},
		{"  sentinelUsername: watcher\n", "watcher:pw"},
		{"  sentinelPassword: watch\n", ":watch"},
		{"  sentinelUsername: watcher\n  sentinelPassword: watch\n", "watcher:watch"},
	} {
		both(c.keys, c.sentinels, ":pw")
		both(c.keys+"  username: app\n", c.sentinels, "app:pw")
	}
	for _, n := range s.Sentinels() {
		n.Do(t, "ACL", "SETUSER", "default", "nopass")
	}
	both("  username: app\n  sentinelUsername: unknown\n  sentinelPassword: wrong\n", "", "app:pw")
}

func TestEachReplicatedServerHasItsOwnLogIn(t *testing.T) {
	servers := redistest.StartReplicated(t, 1, redistest.WithPassword("pw"), redistest.WithUser("app on >x ~* &* +@all")).Nodes()
	var atMaster, atReplica logIns
	master, replica := atMaster.relay(t, servers[0].Server).Addr(), atReplica.relay(t, servers[1].Server).Addr()
	for _, yaml := range []string{
		"replicatedServersConfig:\n  nodeAddresses: ['redis://app:x@" + master + "', 'redis://:pw@" + replica + "']\n",
		"masterSlaveServersConfig:\n  masterAddress: 'redis://app:x@" + master + "'\n  slaveAddresses: ['redis://:pw@" + replica + "']\n",
	} {
		logInJava(t, yaml)
		require.Equal(t, []string{"app:x", ":pw"}, []string{atMaster.take(), atReplica.take()}, "Java")
		require.Empty(t, openGo(t, yaml))
		require.Equal(t, "app:x", atMaster.take(), "Go")
		require.Contains(t, []string{":pw", ""}, atReplica.take(), "Go, which connects to replicas only where they may become masters")
	}
}

// The default at the top level does not change what the section says.
func TestBothLanguagesTrustTheSameCertificates(t *testing.T) {
	server := redistest.Start(t, redistest.WithTLS())
	yaml := "singleServerConfig:\n  address: rediss://" + server.Addr() + "\n  sslVerificationMode: NONE\nsslVerificationMode: STRICT\n"
	logInJava(t, yaml)
	require.Empty(t, openGo(t, yaml))
}
