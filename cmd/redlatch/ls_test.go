//go:build unix

package main

import (
	"cmp"
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/fairlock"
	"github.com/redlatch/redlatch/fencedlock"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
)

// shown is a lock as --json shows it.
type shown struct {
	Name, Kind, Server        string
	Owners, Queued, Listening int
	TTLMs, Token              int64
	Holders                   []shownHolder
	Queue                     []struct {
		Owner     string
		LeftMs    int64
		Listening bool
		Client    *locks.Client
	}
	Counter    *locks.Counter
	Hints      []locks.Hint
	NameBase64 []byte
}

type shownHolder struct {
	Owner                string
	Count                int
	Writer               bool
	Ticket, NotConnected bool
	Client               *locks.Client
}

// list runs ls and returns the locks by name.
func list(t *testing.T, flags ...string) map[string]shown {
	t.Helper()
	code, stdout, stderr := here(t, append([]string{"ls", "--json"}, flags...)...)
	require.Equal(t, 0, code, stderr)
	found := make(map[string]shown)
	for line := range strings.Lines(stdout) {
		var l shown
		require.NoError(t, json.Unmarshal([]byte(line), &l), line)
		found[l.Name] = l
	}
	return found
}

// examine runs inspect.
func examine(t *testing.T, want int, args ...string) (l shown) {
	t.Helper()
	code, stdout, stderr := here(t, append([]string{"inspect", "--json"}, args...)...)
	require.Equal(t, want, code, stderr)
	require.NoError(t, json.Unmarshal([]byte(stdout), &l))
	return l
}

func TestLsAndInspectShowEveryKindOfLock(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(t *testing.T) (config.Servers, []string){
		"single": func(t *testing.T) (config.Servers, []string) {
			s := redistest.Start(t)
			return config.Single(s.URL()), []string{"--redis", s.URL()}
		},
		"cluster": func(t *testing.T) (config.Servers, []string) {
			c := redistest.StartCluster(t, redistest.WithReplicas(0))
			return c.Servers(), []string{"--cluster", "--redis", strings.Join(c.Addresses(), ",")}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers, flags := start(t)
			c := fixture.Client(t, config.Config{Servers: servers, OwnerLabel: "orders-3"}, nil)
			rw, fair := rwlock.New(c, "rw"), fairlock.New(c, "fair")
			held := map[string]*redlatch.Hold{
				"plain": fixture.Take(t, rlock.New(c, "plain")), "fair": fixture.Take(t, fair), "rw": fixture.Take(t, rw.Read()),
				"fenced": fixture.Take(t, fencedlock.New(c, "fenced")), "write": fixture.Take(t, rwlock.New(c, "write").Write()),
				"grouped": fixture.Take(t, grouped.New(c, "grouped", "a", "b")),
			}
			fixture.Take(t, rw.Read())
			fixture.Start(t, fair)
			fixture.Until(t, func() bool {
				queue := examine(t, 0, append(flags, "fair")...).Queue
				return len(queue) == 1 && queue[0].Listening
			})

			found := list(t, flags...)
			require.Len(t, found, len(held))
			for name, kind := range map[string]string{
				"plain": "plain", "fair": "fair", "rw": "read", "write": "write", "fenced": "fenced", "grouped": "grouped",
			} {
				l := found[name]
				require.Equal(t, kind, l.Kind)
				require.InDelta(t, 30_000, l.TTLMs, 12_000)
				owners := make(map[string]shownHolder)
				for _, h := range examine(t, 0, append(flags, name)...).Holders {
					owners[h.Owner] = h
				}
				require.Len(t, owners, l.Owners)
				h := owners[held[name].Owner().String()]
				require.Equal(t, "orders-3", h.Client.Label)
				require.Equal(t, name == "write", h.Writer)
			}
			require.Equal(t, 2, found["rw"].Owners)
			require.Equal(t, held["fenced"].Token(), found["fenced"].Token)
			require.Equal(t, 1, found["fair"].Queued)
			require.Len(t, list(t, append(flags, "f*")...), 2)

			queue := examine(t, 0, append(flags, "fair")...).Queue
			require.Equal(t, "orders-3", queue[0].Client.Label)
			require.InDelta(t, 15_000, queue[0].LeftMs, 15_000, "the renewed deadline")
		})
	}
}

func TestNamesCanNotBreakTheOutput(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	names := []string{"\x1b]0;title\x07\x1b[2J", "a\nb\tc", "\xff\xfe", "c1 \u009b2J", "\u202eback", "order:1001"}
	for _, name := range names {
		fixture.Take(t, rlock.New(c, name))
	}
	server.Do(t, "SET", "\x1b[2Jtext", "x")
	server.Do(t, "RPUSH", "redisson_lock_queue:{\x1b[2Jstuck}", "\x1b[2J")
	lines := [][]string{{"ls"}, {"ls", "--json"}, {"top", "--for", "1ms"}, {"doctor", "--no-trial"}, {"doctor", "--name", names[0]}}
	for _, name := range []string{names[0], names[2], "\x1b[2Jstuck", "\x1b[2Jtext", strings.Repeat("\x1b[2J", 500)} {
		lines = append(lines, []string{"inspect", name}, []string{"inspect", "--json", name}, []string{"watch", "--for", "1ms", name},
			[]string{"run", "-n", "-v", name, "--", "/none"}, []string{"run", "-n", "-v", name, "--", "true"}, []string{"run", "-n", "a", "--", name},
			[]string{"fair", "drop", name, name}, []string{"unlock", name}, []string{"unlock", "--force", name}, []string{"unlock", "--force", "--json", name},
			[]string{name}, []string{"ls", name, name}, []string{"ls", "--" + name}, []string{"ls", "--redis", name}, []string{"ls", "--config", name},
			[]string{"__complete", "inspect", name[:1]}, []string{"scripts", name}, []string{"scripts", "--source", name})
	}
	for _, args := range lines {
		if !slices.Contains(args, "--redis") && !slices.Contains(args, "--config") && args[0] != "scripts" && len(args[0]) < 11 {
			args = slices.Insert(slices.Clone(args), 1, "--redis", server.URL())
		}
		_, stdout, stderr := here(t, args...)
		require.NotRegexp(t, `[^\n\PC]|\x{FFFD}`, stdout+stderr, "%q", args)
		if args[0] == "ls" && args[len(args)-1] == server.URL() {
			require.Equal(t, len(names)+2, strings.Count(stdout, "\n"), "one line for each lock, and the head")
		}
	}
}

func TestNamesStayAsTheyAreInJSON(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	names := []string{"\x1b[2J", "a\nb\tc", "\u202eback"}
	for _, name := range append(names, "\xff\xfe") {
		fixture.Take(t, rlock.New(c, name))
	}
	found := list(t, "--redis", server.URL())
	for _, name := range names {
		require.Contains(t, found, name)
	}
	require.Equal(t, []byte("\xff\xfe"), found["\ufffd\ufffd"].NameBase64)
}

func TestProposedCommandsFindTheSameServersAndShowNoPassword(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithPassword("secret"))
	for typed, proposed := range map[string]string{
		"--redis redis://:secret@" + server.Addr():                        "--redis redis://:xxxxx@" + server.Addr() + " --askpass",
		"--database 2 --redis " + server.Addr() + " --password-file FILE": "--redis " + server.Addr() + " --database 2 --password-file FILE",
	} {
		file := write(t, "password", "secret")
		code, stdout, stderr := here(t, append([]string{"inspect", "order"}, strings.Fields(strings.ReplaceAll(typed, "FILE", file))...)...)
		require.Equal(t, cli.ExitFailed, code, stderr)
		require.Contains(t, stdout, "\n    redlatch ls '*order*' "+strings.ReplaceAll(proposed, "FILE", file)+"\n")
	}
}

func TestInspectSaysWhatTheStateMeans(t *testing.T) {
	t.Parallel()
	const java = "8743c9c0-0795-4907-87fd-6c719a6b4586:47"
	server := redistest.Start(t)
	server.Do(t, "HSET", "forever", java, "1")
	server.Do(t, "HSET", "quiet", java, "1")
	server.Do(t, "PEXPIRE", "quiet", "18000")
	server.Do(t, "HSET", "long", "8743c9c0-0795-4907-87fd-6c719a6b4586:4611686018427387905", "1")
	server.Do(t, "PEXPIRE", "long", "3600000")
	server.Do(t, "SET", "text", "x")
	server.Do(t, "HSET", "user", "name", "x")
	server.Do(t, "RPUSH", "redisson_lock_queue:{stuck}", java)
	server.Do(t, "ZADD", "redisson_lock_timeout:{stuck}", "99999999999999", java)
	next := java + "7" // of the same client
	server.Do(t, "HSET", "busy", java, "1")
	server.Do(t, "PEXPIRE", "busy", "30000")
	server.Do(t, "RPUSH", "redisson_lock_queue:{busy}", next)
	server.Do(t, "ZADD", "redisson_lock_timeout:{busy}", "99999999999999", next)
	for name, want := range map[string]struct {
		code  int
		words []string
	}{
		"busy":    {0, []string{"waiting for a hand-off"}},
		"forever": {0, []string{"never expires", "redlatch unlock forever", "probably a thread of a Java service"}},
		"quiet":   {0, []string{"expires in ", "unless it is renewed"}},
		"long":    {0, []string{"expires in ", "or a long lease"}},
		"text":    {1, []string{"not a lock: it is a string"}},
		"user":    {1, []string{"not a lock: it is a hash with other fields"}},
		"stuck":   {0, []string{"is no longer listening", "redlatch fair drop stuck " + java}},
		"nothing": {1, []string{"Nobody holds the lock, and nobody waits"}},
	} {
		code, stdout, stderr := here(t, "inspect", "--redis", server.URL(), name)
		require.Equal(t, want.code, code, "%s: %s", name, stderr)
		for _, words := range want.words {
			require.Contains(t, stdout, words)
		}
	}
	_, stdout, _ := here(t, "inspect", "--redis", server.URL(), "busy")
	require.NotContains(t, stdout, "fair drop", "the holder hands the lock to a waiter that does not listen")
	fixture.Until(t, func() bool { // a completion gives up after two seconds
		code, names, _ := here(t, "__complete", "inspect", "--redis", server.URL(), "lo")
		return code == 0 && names == "long\n:4\n"
	}, "the shell completes the names of locks")
	_, stdout, _ = here(t, "__complete", "run", "--kind", "fe")
	require.Contains(t, stdout, "\nfenced\n:4\n")
	found := list(t, "--redis", server.URL())
	require.Len(t, found, 5, "also a lock that has only a queue")
	require.Equal(t, 1, found["stuck"].Queued)
}

// keysToScan is how many keys there are beside the locks. "make tool-scan" has a million.
func keysToScan(t *testing.T) int {
	t.Helper()
	text := cmp.Or(os.Getenv("REDLATCH_KEYS"), "100000")
	keys, err := strconv.Atoi(text)
	require.NoError(t, err, "REDLATCH_KEYS")
	return keys
}

// Redis blocks during each command, so every command of a scan must be short. The test judges how
// much work a command asks for, and only logs the times, which depend on the machine.
func TestLsOfManyKeysSendsNoSlowCommand(t *testing.T) {
	t.Parallel()
	const part = 10_000 // a script that runs for long would be an error for the tool
	keys, server := keysToScan(t), redistest.Start(t, redistest.WithConfig("slowlog-log-slower-than", "1000"))
	for from := 0; from < keys; from += part {
		server.Do(t, "EVAL", `for i = ARGV[1], ARGV[2] do
			if i % 10 > 0 then redis.call('set', 'session:' .. i, i) else redis.call('hset', 'user:' .. i, 'name', i, 'mode', 'dark') end
			if i % 100 == 0 then
				redis.call('hset', 'order:' .. i, '8743c9c0-0795-4907-87fd-6c719a6b4586:' .. i, 1)
				redis.call('pexpire', 'order:' .. i, 3600000)
			end
		end`, "0", strconv.Itoa(from), strconv.Itoa(min(from+part, keys)-1))
	}
	server.Do(t, "CONFIG", "RESETSTAT")
	server.Do(t, "SLOWLOG", "RESET")
	monitor := server.Monitor(t)
	began := time.Now()
	require.Len(t, list(t, "--limit", "0", "--timeout", "10m", "--redis", server.URL()), keys/100)
	t.Logf("%d locks among %d keys took %v", keys/100, keys, time.Since(began).Round(time.Millisecond))
	t.Logf("the slow log has %d commands above 1 ms", server.Do(t, "SLOWLOG", "LEN").Int())
	times := regexp.MustCompile(`usec_(scan|hscan|hrandfield):p50=([\d.]+),p99=([\d.]+),p99.9=([\d.]+)`).FindAllStringSubmatch(server.Do(t, "INFO", "latencystats").Text(), -1)
	require.NotEmpty(t, times)
	for _, command := range times { // the slowest ones say more about a busy machine
		t.Logf("%-12s p50 %s µs, p99 %s µs, p99.9 %s µs", command[1], command[2], command[3], command[4])
	}
	steps := 0
	for _, command := range monitor.Commands(t) {
		require.LessOrEqual(t, elementsVisited(t, command), 1000, command)
		if command.Name() == "SCAN" {
			steps++
		}
	}
	require.Greater(t, steps, keys/1000)
}

// elementsVisited is about how many keys or fields Redis looks at for a command. It fails the test
// for a command whose work is not known to have a bound.
func elementsVisited(t *testing.T, command redistest.Command) int {
	t.Helper()
	if strings.Contains(command.String(), "redlatch-probe-") { // each client's probe has a few fixed keys
		return len(command.Args)
	}
	count := "1"
	switch command.Name() {
	case "SCAN", "HSCAN":
		count = command.Args[slices.Index(command.Args, "COUNT")+1]
	case "HRANDFIELD":
		count = command.Args[2]
	case "PUBSUB": // no channel has a subscriber here
	case "HELLO", "PING", "INFO", "SLOWLOG", "DBSIZE", "TIME", "EXISTS", "PTTL", "GET", "HGET", "HLEN", "LLEN":
	case "CLIENT":
		require.NotEqual(t, "LIST", strings.ToUpper(command.Args[1]))
	default:
		t.Errorf("the work of this command can grow with the data: %v", command)
	}
	n, err := strconv.Atoi(count)
	require.NoError(t, err, command)
	return n
}

func TestLsStopsAtItsLimits(t *testing.T) {
	t.Parallel()
	server, c := fixture.StartServer(t)
	for _, name := range []string{"a", "b", "c"} {
		fixture.Take(t, rlock.New(c, name))
	}
	code, stdout, stderr := here(t, "ls", "--limit", "2", "--redis", server.URL())
	require.Equal(t, 0, code)
	require.Equal(t, 3, strings.Count(stdout, "\n"), "the head and two locks")
	require.Contains(t, stderr, "more than 2 locks; see --limit")
	server.Stop(t)
	code, _, stderr = here(t, "ls", "--timeout", "1ms", "--redis", server.URL())
	server.Cont(t)
	require.Equal(t, cli.ExitUnavailable, code, stderr)
}
