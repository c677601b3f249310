//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// deployment is a set of servers, with the flags for it.
type deployment struct {
	flags   []string
	masters []*redistest.Node
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// yaml writes a redisson.yaml with one section.
func yaml(t *testing.T, section string, lines ...string) string {
	t.Helper()
	return write(t, "redisson.yaml", section+":\n  "+strings.Join(lines, "\n  ")+"\nlockWatchdogTimeout: 16000\nthreads: 4\nloockWatchdogTimeout: 1\n")
}

func cluster(t *testing.T) deployment {
	t.Helper()
	servers := redistest.StartCluster(t, redistest.WithReplicas(0), redistest.Steady())
	addresses := servers.Addresses()
	return deployment{[]string{"--cluster", "--redis", addresses[0] + "," + addresses[1], "--redis", addresses[2]}, servers.Nodes()}
}

// sentinel has two passwords. The addresses contain that of the sentinels.
func sentinel(t *testing.T) deployment {
	t.Helper()
	servers := redistest.StartSentinel(t, redistest.WithReplicas(1), redistest.Steady(), redistest.WithPassword("data"), redistest.WithSentinelPassword("watch"))
	var addresses []string
	for _, address := range servers.Addresses() {
		u, err := url.Parse(address)
		require.NoError(t, err)
		u.User = url.UserPassword("", "watch")
		addresses = append(addresses, u.String())
	}
	return deployment{[]string{
		"--sentinel", servers.MasterName(), "--redis", strings.Join(addresses, ","), "--password-file", write(t, "password", "data\n"),
		"--database", "3",
	}, []*redistest.Node{servers.Master(t)}}
}

// replicated starts a master and a replica, which a section of a redisson.yaml describes.
func replicated(section, master, slaves string) func(t *testing.T) deployment {
	return func(t *testing.T) deployment {
		t.Helper()
		servers := redistest.StartReplicated(t, 1, redistest.Steady())
		file := yaml(t, section, fmt.Sprintf(master, servers.Master().URL()), fmt.Sprintf(slaves, servers.Replicas()[0].URL()))
		return deployment{[]string{"--config", file}, []*redistest.Node{servers.Master()}}
	}
}

// watchedOutput ends a command when it has written enough.
type watchedOutput struct {
	strings.Builder
	enough func(text string) bool
	end    func()
}

func (o *watchedOutput) Write(b []byte) (int, error) {
	n, err := o.Builder.Write(b)
	if o.enough(o.String()) {
		o.end()
	}
	return n, err
}

// shortDemo runs the demo for some sections, however long they take, and returns its output.
func shortDemo(t *testing.T, flags ...string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &watchedOutput{enough: func(text string) bool { return strings.Count(text, "release") >= 20 }, end: cancel}
	var stderr strings.Builder
	line := append([]string{"demo", "--for", "2m", "--hold", "5ms", "--lease", "1m", "--crash=false"}, flags...)
	code := execute(ctx, line, cli.Stdio{In: strings.NewReader(""), Out: struct{ io.Writer }{out}, Err: &stderr})
	require.Zero(t, code, "%s%s", &stderr, out)
	return out.String()
}

func TestToolReachesEveryTopology(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) deployment{
		"cluster": cluster, "sentinel": sentinel, "replicated": replicated("replicatedServersConfig", "nodeAddresses: [%q,", "  %q]"),
		"master and slave": replicated("masterSlaveServersConfig", "masterAddress: %q", "slaveAddresses: [%q]"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			c := launch(t, append(append([]string{"run"}, s.flags...), append([]string{"job"}, child("print")...)...)...)
			c.says("job")
			require.Contains(t, keys(t, s.masters), "job", "the lock is there while the command runs")
			require.NoError(t, c.in.Close())
			require.Equal(t, 0, c.ends(), "%s", c.errors)
			require.NotContains(t, keys(t, s.masters), "job")

			for _, kind := range []string{"read-write", "multi"} {
				require.Contains(t, shortDemo(t, append([]string{"--kind", kind}, s.flags...)...), "overlaps 0")
			}
			require.NotContains(t, strings.Join(keys(t, s.masters), " "), "redlatch-demo:{", "the demo has not cleaned up")
		})
	}
}

// keys returns the keys of databases 0 and 3. A cluster has only 0.
func keys(t *testing.T, masters []*redistest.Node) (all []string) {
	t.Helper()
	for _, master := range masters {
		c := master.Dial(t)
		for _, database := range []string{"0", "3"} {
			if _, err := c.Do("SELECT", database); err == nil {
				reply, err := c.Do("KEYS", "*")
				require.NoError(t, err)
				all = append(all, reply.Texts()...)
			}
		}
	}
	return all
}

func TestRedissonYAMLSaysTheLeaseAndWhatIsNotFollowed(t *testing.T) {
	server := redistest.Start(t)
	file := yaml(t, "singleServerConfig", fmt.Sprintf("address: %q", server.URL()))
	for _, want := range []struct {
		flags       []string
		above, most int64
	}{
		{nil, 0, 16000},
		{[]string{"--watchdog-timeout", "40s"}, 16000, 40000},
	} {
		c := launch(t, append(append([]string{"run", "--config", file}, want.flags...), append([]string{"job"}, child("print")...)...)...)
		c.says("job")
		ttl := server.Do(t, "PTTL", "job").Int()
		require.Greater(t, ttl, want.above)
		require.LessOrEqual(t, ttl, want.most)
		require.NoError(t, c.in.Close())
		require.Equal(t, 0, c.ends())
		require.Equal(t, "redlatch: "+file+": line 5: loockWatchdogTimeout: is unknown and is ignored; did you mean lockWatchdogTimeout?\n", c.errors.String())
	}
}

func TestMistakesAreExplainedWithFlags(t *testing.T) {
	server, guarded := redistest.Start(t), redistest.Start(t, redistest.WithPassword("secret"))
	node := redistest.StartCluster(t, redistest.WithReplicas(0)).Addresses()[0]
	sentinels := redistest.StartSentinel(t, redistest.WithReplicas(0), redistest.WithSentinelPassword("watch"))
	sentinel := strings.TrimPrefix(sentinels.Addresses()[0], "redis://")
	for line, words := range map[string]string{
		"ls --cluster --redis " + server.Addr():              "omit --cluster, or specify its sentinels with --sentinel",
		"ls --redis " + node:                                 "add --cluster",
		"ls --database 99 --redis " + server.Addr():          "check --database",
		"ls --redis " + guarded.Addr():                       "use --password-file",
		"ls --redis redis://:wrong@" + guarded.Addr():        "check --username and --password-file",
		"ls --redis redis://:watch@" + sentinel:              "is a sentinel; add --sentinel NAME. It reports these masters: " + sentinels.MasterName(),
		"ls --sentinel x --redis redis://:watch@" + sentinel: "does not know a master named",
		"ls --sentinel x --redis redis://:wrong@" + sentinel: "check the user and the password in --redis or --config",
	} {
		code, _, stderr := here(t, strings.Fields(line)...)
		require.Equal(t, cli.ExitUnavailable, code, line)
		require.Contains(t, stderr, words, line)
	}
}

func TestPasswordCompletesARedissonYAML(t *testing.T) {
	server := redistest.Start(t, redistest.WithPassword("secret"))
	address := "address: redis://" + server.Addr()
	password := write(t, "password", "secret")
	for line, flags := range map[string][]string{
		"password: secret":                      nil,
		"password: ENC(bm90aGluZw==)":           {"--password-file", password},
		"credentialsResolver: !<com.X> {}":      {"--password-file", password},
		"username: default":                     {"--password-file", password},
		"password: wrong":                       {"--username", "default", "--password-file", password},
		"password: ENC(x)\n  username: default": {"--password-file", password},
	} {
		code, _, stderr := here(t, append([]string{"ls", "--config", yaml(t, "singleServerConfig", address, line)}, flags...)...)
		require.Equal(t, 0, code, "%s: %s", line, stderr)
	}
	code, _, stderr := here(t, "ls", "--config", yaml(t, "singleServerConfig", address, "password: ENC(x)"))
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "has no usable password; supply one with --password-file or $"+cli.EnvPassword)
	t.Setenv(cli.EnvPassword, "secret")
	code, _, stderr = here(t, "ls", "--config", yaml(t, "singleServerConfig", address, "username: default"))
	require.Equal(t, 0, code, stderr)
	code, _, _ = here(t, "ls", "--config", yaml(t, "singleServerConfig", address, "password: wrong"))
	require.Equal(t, cli.ExitUnavailable, code, "the file has a password")
}

// As in Redisson, the server sees the default user.
func TestUserWithoutAPasswordLogsInNobody(t *testing.T) {
	address := "address: redis://" + redistest.Start(t).Addr()
	code, _, stderr := here(t, "ls", "--config", yaml(t, "singleServerConfig", address, "username: app"))
	require.Equal(t, 0, code, stderr)
	require.Contains(t, stderr, "the user name is ignored")
}
