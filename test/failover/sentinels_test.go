package failover_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/memredis"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// watched is a master with replicas below three sentinels that say what the test wants. So a test
// on the virtual clock can stop at each step of a failover. Its clients have the default settings.
type watched struct {
	*fixture.Fixture
	servers   *redistest.Replicated
	old, next *redistest.Node // the first master, and its first replica
	urls      []string

	mu        sync.Mutex // guards the rest
	sentinels [3]scriptedSentinel
	down      map[*redistest.Node]bool
	priority  map[*redistest.Node]string // where it is not the default
	delay     time.Duration              // of each request to a sentinel
	refuse    func(cmd []string) string  // returns a command's error, or ""; may be nil
}

type scriptedSentinel struct {
	master      *redistest.Node
	epoch       int
	leads       bool          // it is replacing the first master
	unreachable bool          // for clients and for the other sentinels
	firewalled  bool          // new connections of clients hang
	delay       time.Duration // of each request, on top of that of all sentinels
	lostMaster  time.Time     // when it heard from its master last; zero: it still does

	deleted map[string][]any // further entries of SENTINELS and REPLICAS
}

// silence is how many milliseconds ago the master answered. A sentinel pings it every second.
func (s scriptedSentinel) silence() string {
	heard := cmp.Or(s.lostMaster, time.Now().Truncate(time.Second))
	return strconv.FormatInt(time.Since(heard).Milliseconds(), 10)
}

var sentinelPorts atomic.Int64

func newWatched(t *testing.T, replicas int) *watched {
	t.Helper()
	w := &watched{Fixture: &fixture.Fixture{T: t}, servers: redistest.StartReplicated(t, replicas), down: make(map[*redistest.Node]bool)}
	w.old, w.next = w.servers.Master(), w.servers.Replicas()[0]
	w.Server = w.old.Server
	var addresses [3]string
	for i := range addresses {
		addresses[i] = fmt.Sprintf("127.113.0.1:%d", 1+sentinelPorts.Add(1))
	}
	for i, address := range addresses {
		w.sentinels[i].master, w.urls = w.old, append(w.urls, "redis://"+address)
		server := memredis.New(memredis.System{})
		server.Intercept(func(args []string) (any, bool) {
			var refuse func([]string) string
			w.change(func() { refuse = w.refuse })
			if refuse != nil {
				if words := refuse(args); words != "" {
					return memredis.Error(words), true
				}
			}
			if args[0] != "SENTINEL" {
				return nil, false
			}
			return w.answer(i, addresses, args[1]), true
		})
		conn.ConnectTo(address, func(ctx context.Context) (net.Conn, error) {
			var firewalled bool
			w.change(func() { firewalled = w.sentinels[i].firewalled })
			if firewalled {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			ours, theirs := net.Pipe()
			go server.Serve(delayed{theirs, w, i})
			return ours, nil
		})
	}
	w.Client = w.open()
	return w
}

// delayed is a sentinel's end of a connection.
type delayed struct {
	net.Conn
	w        *watched
	sentinel int
}

func (c delayed) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	var delay time.Duration
	c.w.change(func() { delay = c.w.delay + c.w.sentinels[c.sentinel].delay })
	if err == nil {
		time.Sleep(delay)
	}
	return n, err
}

func (w *watched) open(changes ...func(*config.Config)) *redlatch.Client {
	w.Helper()
	return fixture.Client(w, config.Config{Servers: config.Sentinel("locks", w.urls...)}, changes)
}

func (w *watched) answer(self int, addresses [3]string, subcommand string) any {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.sentinels[self]
	at := func(address string, more ...any) []any {
		host, port, _ := net.SplitHostPort(address)
		return append([]any{"ip", host, "port", port}, more...)
	}
	described, flags, list := s.master, "master", append([]any{}, s.deleted[subcommand]...)
	if s.leads {
		described, flags = w.old, "master,failover_in_progress"
	}
	switch {
	case s.unreachable:
		return memredis.Error("ERR the test keeps this sentinel from answering")
	case subcommand == "MYID":
		return "id-" + addresses[self]
	case subcommand == "MASTER":
		return at(described.Addr(), "flags", flags, "config-epoch", strconv.Itoa(s.epoch),
			"last-ok-ping-reply", s.silence(), "num-other-sentinels", "2", "down-after-milliseconds", "5000")
	case subcommand == "GET-MASTER-ADDR-BY-NAME":
		master := at(s.master.Addr())
		return []any{master[1], master[3]}
	case subcommand == "SENTINELS":
		for i, address := range addresses {
			heard := "900"
			if w.sentinels[i].unreachable {
				heard = "4000"
			}
			list = append(list, at(address, "runid", "id-"+address, "flags", "sentinel",
				"last-ok-ping-reply", heard, "last-hello-message", heard, "down-after-milliseconds", "5000"))
		}
		return list
	}
	for _, n := range w.servers.Nodes() {
		flags, follows, role := "slave", "127.113.0.2", "slave"
		if w.down[n] {
			flags = "s_down,slave"
		}
		if n == w.old { // it has not reported as a replica
			follows, role = "?", "master"
		}
		if n != described {
			list = append(list, at(n.Addr(), "flags", flags, "master-host", follows, "runid", "id-"+n.Addr(),
				"role-reported", role, "slave-priority", cmp.Or(w.priority[n], "100")))
		}
	}
	return list
}

func (w *watched) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// promote is the first step of SENTINEL FAILOVER. Only the last sentinel knows of it.
func (w *watched) promote() {
	w.Helper()
	w.change(func() { w.sentinels[2].leads = true })
	w.next.Do(w, "REPLICAOF", "NO", "ONE")
	w.Server = w.next.Server
}

// nameAfter is the second step. The old master, and its other replicas, go on as before.
func (w *watched) nameAfter(d time.Duration) {
	time.AfterFunc(d, func() {
		w.change(func() {
			for i := range w.sentinels {
				w.sentinels[i].master, w.sentinels[i].epoch = w.next, 1
			}
		})
	})
}

// took is the virtual time that f needs.
func took(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}
