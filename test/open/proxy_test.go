package open_test

import (
	"bufio"
	"fmt"
	"hash/fnv"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/rlock"
)

func TestServerThatRefusesRESP3GetsRESP2(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, password, refusal string }{
		{"NOPROTO", "", "NOPROTO unsupported protocol version"},
		{"NOPROTO with a password", "s3cret", "NOPROTO unsupported protocol version"},
		{"no log-in by HELLO", "s3cret", "NOAUTH Authentication required."},
		{"no options of HELLO", "s3cret", "ERR HELLO options are not supported"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t, redistest.WithPassword(c.password))
			relay := redistest.NewRelay(t, server)
			relay.OnRequest(func(cmd []string) redistest.Action {
				if cmd[0] == "HELLO" && cmd[1] == "3" {
					return redistest.AnswerError(c.refusal)
				}
				return redistest.Pass()
			})
			cfg := config.Config{Servers: config.Single("redis://" + relay.Addr()), Password: c.password, Database: 3, FallbackPoll: 10 * fixture.Patience}
			hold := fixture.Take(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
			waiter := fixture.Start(t, rlock.New(fixture.Client(t, cfg, nil), fixture.LockName))
			fixture.AwaitWaiter(t, server, fixture.LockName)
			require.Contains(t, server.Do(t, "INFO", "keyspace").Text(), "db3:keys=")
			fixture.Release(t, hold)
			fixture.Release(t, waiter.Succeeds())
		})
	}
}

func TestHoldsSurviveBehindAProxyThatRoutesByTheFirstKey(t *testing.T) {
	t.Parallel()
	for name, kind := range fixture.EveryKind() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := firstKeyProxy{redistest.Start(t), redistest.Start(t)}
			seen := make(fixture.Events, 10_000)
			client := fixture.Observed(t, "redis://"+fixture.ListenWith(t, proxy.serve(t, "")), seen, fixture.Patient, fixture.Watchdog(fixture.PatientWatchdog))
			var holds []*redlatch.Hold
			var names []string
			for i := range 10 {
				names = append(names, "order:"+strconv.Itoa(i))
				holds = append(holds, fixture.Take(t, kind(client, names[i])))
			}
			for _, server := range proxy {
				require.NotEmpty(t, server.Snapshot(t).Keys())
			}
			proxy.of(names[5]).Do(t, "DEL", names[5])
			fixture.RequireLost(t, holds[5], redlatch.ErrLost)
			names, holds = slices.Delete(names, 5, 6), slices.Delete(holds, 5, 6)
			for len(names) > 0 {
				renewed := seen.Await(t, redlatch.EventRenewed, names...)
				names = slices.DeleteFunc(names, func(name string) bool { return name == renewed.Name })
			}
			fixture.Release(t, holds...)
		})
	}
}

func TestMultiLockRespectsAHolderBehindAProxyThatSplitsKeys(t *testing.T) {
	t.Parallel()
	const master = "role:master\r\nconnected_slaves:0\r\n"
	withID := master + "master_replid:" + strings.Repeat("a", 40) + "\r\n"
	replicated := func(address string) config.Servers { return config.Replicated(address) }
	for name, c := range map[string]struct {
		servers func(string) config.Servers
		info    string
		tag     string // with a common hash tag, no probe would show this proxy
	}{
		"Single":              {config.Single, withID, ""},
		"Replicated":          {replicated, withID, ""},
		"ReplicatedWithoutID": {replicated, master, ""},
		"WithoutRESP3":        {func(address string) config.Servers { return config.Single(address).WithRESP2() }, withID, "{bank}"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, logs := &fixture.Fixture{T: t}, &fixture.LogBuffer{}
			proxy := firstKeyProxy{redistest.Start(t), redistest.Start(t)}
			require.NotSame(t, proxy.of(c.tag+"a"), proxy.of(c.tag+"b"))
			cfg := config.Config{Servers: c.servers("redis://" + fixture.ListenWith(t, proxy.serve(t, c.info)))}
			busy := r.Take(rlock.New(fixture.Client(t, cfg, nil), c.tag+"b"))
			verbose := slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
			client := fixture.Client(t, cfg, nil, redlatch.WithLogger(verbose))
			lock := multilock.New(rlock.New(client, c.tag+"a"), rlock.New(client, c.tag+"b"))
			for range 3 {
				_, err := lock.TryLock(t.Context())
				require.ErrorIs(t, err, redlatch.ErrNotAcquired)
				if c.info == withID && c.tag == "" {
					r.Until(func() bool { return logs.Count("seems to split keys") == 1 })
				}
			}
			r.Release(busy)
			r.Release(r.Take(lock))
			fixture.RequireNothingLeft(t, proxy...)
		})
	}
}

// firstKeyProxy shares keys out among servers without regard to hash tags, and sends a script to
// the server of its first key. It knows no other command but PING, PUBLISH and DEL.
type firstKeyProxy []*redistest.Server

func (p firstKeyProxy) of(key string) *redistest.Server {
	hash := fnv.New32a()
	hash.Write([]byte(key))
	return p[int64(hash.Sum32())%int64(len(p))]
}

// serve also answers INFO and HELLO 3, unless info is empty.
func (p firstKeyProxy) serve(t *testing.T, info string) func(net.Conn) {
	t.Helper()
	return func(front net.Conn) {
		go func() {
			defer front.Close()
			in := bufio.NewReader(front)
			for {
				_, cmd, err := readValue(in)
				if err != nil {
					return
				}
				if _, err = io.WriteString(front, p.answer(cmd, info)); err != nil {
					return
				}
			}
		}()
	}
}

func (p firstKeyProxy) answer(cmd []string, info string) string {
	if cmd[0] == "INFO" && info != "" {
		return fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
	}
	if cmd[0] == "HELLO" && cmd[1] == "3" && info != "" {
		return "%2\r\n+proto\r\n:3\r\n+version\r\n+7.0.0\r\n"
	}
	var key string
	switch cmd[0] {
	case "PING":
		return "+PONG\r\n"
	case "PUBLISH", "DEL":
		key = cmd[1]
	case "EVAL", "EVALSHA":
		key = cmd[3]
	default:
		return "-ERR unknown command '" + cmd[0] + "'\r\n"
	}
	const failure = "-upstream failure\r\n"
	back, err := net.Dial("tcp", p.of(key).Addr())
	if err != nil {
		return failure
	}
	defer back.Close()
	request := fmt.Appendf(nil, "*%d\r\n", len(cmd))
	for _, word := range cmd {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
	}
	if _, err = back.Write(request); err != nil {
		return failure
	}
	raw, _, err := readValue(bufio.NewReader(back))
	if err != nil {
		return failure
	}
	return raw
}

// readValue reads one value of RESP2, and returns its bytes and the bulk strings in it.
func readValue(in *bufio.Reader) (raw string, words []string, err error) {
	raw, err = in.ReadString('\n')
	if err != nil {
		return "", nil, err
	}
	size, _ := strconv.Atoi(strings.TrimSpace(raw[1:]))
	if raw[0] == '$' && size >= 0 {
		text := make([]byte, size+len("\r\n"))
		_, err = io.ReadFull(in, text)
		return raw + string(text), []string{string(text[:size])}, err
	}
	for i := 0; raw[0] == '*' && i < size && err == nil; i++ {
		var element string
		var inner []string
		element, inner, err = readValue(in)
		raw, words = raw+element, append(words, inner...)
	}
	return raw, words, err
}
