package redistest

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Relay stands between clients and a server and understands what passes: every command on every
// connection is shown to the test before it goes on, and the test says what happens to it and to
// its reply. Line makes all connections slow or silent; Trap.Connection is a single one. It is safe
// for concurrent use.
//
// It speaks RESP2 and RESP3, pipelined or not, pairs each reply with its command, and passes on
// replication. It does not understand MONITOR, CLIENT REPLY and a server's TLS. A connection that
// it accepts while the server is unreachable is closed at once.
type Relay struct {
	Line
	addr     string
	capacity capacity
	tls      atomic.Pointer[tls.Config] // see ServeTLS
	accepted atomic.Int64

	hookMu    sync.Mutex                // held during hooks, so that they need no lock of their own
	onRequest func(cmd []string) Action // guarded by hookMu
	traps     []*Trap                   // guarded by hookMu: not yet sprung
	onMessage atomic.Pointer[func(Message) bool]

	mu       sync.Mutex   // guards the rest
	targets  []string     // of new connections, in turn
	listener net.Listener // nil while down
	conns    map[*Connection]struct{}
	serving  sync.WaitGroup // the accept loop and one count for each connection
}

// NewRelay starts a relay to a server for the length of the test. Without hooks it passes
// everything on unchanged.
func NewRelay(t testing.TB, server interface{ Addr() string }) *Relay {
	t.Helper()
	return NewRelayAt(t, "", server)
}

// NewRelayAt is NewRelay at an address of the test's choice. That of the server itself on 127.0.0.2
// and 127.0.0.3 makes two between which a name can move.
func NewRelayAt(t testing.TB, addr string, server interface{ Addr() string }) *Relay {
	t.Helper()
	if s, isServer := server.(*Server); isServer && s.tls != nil {
		t.Fatal("redistest: a relay cannot read TLS; start the server without WithTLS")
	}
	r, err := launchRelay(addr, server.Addr())
	if err != nil {
		t.Fatalf("redistest: start a relay: %v", err)
	}
	t.Cleanup(r.Down)
	return r
}

// launchRelay is NewRelayAt without a test. An empty address means a port that stays the relay's
// own over Down and Up.
func launchRelay(addr, target string) (*Relay, error) {
	r := &Relay{targets: []string{target}, addr: addr, conns: make(map[*Connection]struct{})}
	if addr != "" {
		return r, r.listen()
	}
	var err error
	for range 20 {
		r.addr, err = freeAddress()
		if err != nil {
			return nil, err
		}
		if err = r.listen(); err == nil {
			return r, nil
		}
	}
	return nil, err
}

func (r *Relay) listen() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.listener != nil {
		return nil
	}
	l, err := listen(r.addr)
	if err != nil {
		return err
	}
	r.listener = l
	r.serving.Go(func() { r.accept(l) })
	return nil
}

// Addr is the relay's own address, host:port, to be given to clients in place of the server's.
func (r *Relay) Addr() string { return r.addr }

// URL is redis:// and Addr.
func (r *Relay) URL() string { return "redis://" + r.addr }

// LeadTo sends new connections to other servers, in turn if there are several. Open connections
// stay where they are, as with a Kubernetes Service.
func (r *Relay) LeadTo(addresses ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.targets = slices.Clone(addresses)
}

func (r *Relay) nextTarget() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.targets[0]
	r.targets = append(r.targets[1:], next)
	return next
}

// OnRequest sets what is asked about each command that no Trap takes; nil passes everything. Calls
// of the hook are one at a time, over all connections, in the order of arrival on each. It must not
// block and must not call the relay: to wait, it returns HoldRequest or HoldReply. A command that
// the relay has read before is not asked about again.
func (r *Relay) OnRequest(hook func(cmd []string) Action) {
	r.hookMu.Lock()
	defer r.hookMu.Unlock()
	r.onRequest = hook
}

// OnMessage sets what is asked about each published message on its way to a subscriber: false loses
// it. nil passes everything. It may block, which delays whatever else this connection has to bring,
// and may be called for several connections at once.
func (r *Relay) OnMessage(pass func(Message) bool) {
	if pass == nil {
		r.onMessage.Store(nil)
		return
	}
	r.onMessage.Store(&pass)
}

// Next lays a trap for the next command that fits, on whatever connection: it gets the action,
// once. Traps come before OnRequest and are tried in the order in which they were laid.
func (r *Relay) Next(fits func(cmd []string) bool, action Action) *Trap {
	trap := &Trap{fits: fits, action: action, requested: make(chan struct{}), answered: make(chan struct{})}
	r.hookMu.Lock()
	defer r.hookMu.Unlock()
	r.traps = append(r.traps, trap)
	return trap
}

// decide asks the traps and the hook what happens to a command.
func (r *Relay) decide(c *Connection, cmd []string) (Action, *Trap) {
	r.hookMu.Lock()
	defer r.hookMu.Unlock()
	if action := c.forgotten.Load(); action != nil {
		return *action, nil
	}
	for i, trap := range r.traps {
		if trap.fits(cmd) {
			r.traps = slices.Delete(r.traps, i, i+1)
			trap.cmd, trap.conn = cmd, c
			close(trap.requested)
			return trap.action, trap
		}
	}
	if r.onRequest != nil {
		return r.onRequest(cmd), nil
	}
	return Pass(), nil
}

// Conns is how many connections are open.
func (r *Relay) Conns() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.conns)
}

// Cut closes all open connections, on both sides, and returns how many there were. When it returns
// nothing of what was held or in flight in the relay can reach server or client any more. New
// connections are accepted, and are not silent.
func (r *Relay) Cut() int {
	r.mu.Lock()
	var cut []*Connection
	for c := range r.conns {
		cut = append(cut, c)
		c.tearDown()
	}
	r.silent.Store(false)
	r.mu.Unlock()
	for _, c := range cut {
		<-c.finished
	}
	return len(cut)
}

// Forget forgets the open connections, as a NAT does. Nobody notices that before the client sends
// a command, which then meets the action. New connections work.
func (r *Relay) Forget(action Action) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.conns {
		c.forgotten.Store(&action)
	}
}

// Drain refuses new connections until Up, and goes on with the open ones.
func (r *Relay) Drain() {
	r.mu.Lock()
	l := r.listener
	r.listener = nil
	r.mu.Unlock()
	if l != nil {
		_ = l.Close() // fails only when it is closed already
	}
}

// Down is Drain and Cut. It is idempotent.
func (r *Relay) Down() {
	r.Drain()
	r.Cut()
	r.serving.Wait()
}

// Up accepts connections again, at the same address.
func (r *Relay) Up(t testing.TB) {
	t.Helper()
	if err := r.listen(); err != nil {
		t.Fatalf("redistest: bring the relay up: %v", err)
	}
}

// accept serves one listener until it is closed.
func (r *Relay) accept(l net.Listener) {
	for {
		client, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(time.Millisecond) // no descriptors are left until others close theirs
			continue
		}
		r.accepted.Add(1)
		if secure := r.tls.Load(); secure != nil {
			client = tls.Server(client, secure)
		}
		server, err := dialTCPOrMemory(context.Background(), r.nextTarget())
		if err != nil {
			_ = client.Close()
			continue
		}
		r.adopt(l, client, server)
	}
}

// adopt starts a connection, unless the relay went down while it was being made.
func (r *Relay) adopt(l net.Listener, client, server net.Conn) {
	c := newConnection(r, client, server)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.listener != l {
		c.tearDown()
		return
	}
	r.conns[c] = struct{}{}
	r.serving.Go(func() {
		c.run()
		r.mu.Lock()
		delete(r.conns, c)
		r.mu.Unlock()
		close(c.finished)
	})
}
