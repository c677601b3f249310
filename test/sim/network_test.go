package sim_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/memredis"
)

// host is a server in the network.
type host struct {
	name      string
	ip        string
	group     *group  // nil: a sentinel
	knows     *layout // of the cluster, if it is a node of one
	clock     clock
	server    *memredis.Server
	down      bool      // connections are refused
	frozen    time.Time // until when the server does nothing
	load      load
	conns     []*conn
	source    *replication // nil: it is a master, or a sentinel
	replaced  bool         // another server is the master, and this one does not know yet
	exchanged int          // how often it was replaced by a server with another id
	forgotten bool         // the cluster does not list it
	absent    time.Time    // since when an operator has had it stopped or hanging; zero: it runs
	alone     [1]*host     // itself, for homes
}

// machine is a client's end of the network.
type machine struct {
	name     string
	frozen   time.Time     // until when nothing arrives here, and nothing leaves
	distance time.Duration // added to the time of all that it sends and gets
	killed   bool          // it sends nothing more
	hosts    map[string]*host
}

// attempt is a client that waits for a connection.
type attempt struct {
	from *machine
	to   string
	done chan struct{}
	conn *conn
	err  error
}

// dial connects a machine. The driver decides what becomes of it.
func (w *world) dial(ctx context.Context, from *machine, address string) (net.Conn, error) {
	d := &attempt{from: from, to: address, done: make(chan struct{})}
	w.mu.Lock()
	w.dialled = append(w.dialled, d)
	w.mu.Unlock()
	w.notify()
	select {
	case <-d.done:
		if d.err != nil {
			return nil, d.err
		}
		return d.conn, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// conn is a connection from a client to a server. The client has it as a [net.Conn].
type conn struct {
	w       *world
	id      int
	from    *machine
	to      *host
	session *memredis.Session
	latency time.Duration
	request string // what the trace has before one
	reply   string

	// What the driver knows.

	silent       bool // nothing arrives any more, and nobody is told
	cut          bool
	toServer     way
	toClient     way
	clientClosed bool

	scripts, subscriptions bool // the server has got such commands

	mu       sync.Mutex // guards the rest
	changed  *sync.Cond
	in       []byte
	out      []byte
	end      error // what a read returns behind in
	closed   bool
	deadline time.Time
}

// way is one direction of a connection.
type way struct {
	sent []func()  // what has not arrived yet, in order
	last time.Time // when the last of it arrives
	held time.Time // until when nothing arrives, though it was sent
}

var (
	errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	errReset   = &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", syscall.ECONNRESET)}
)

func (c *conn) Read(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var timer *time.Timer
	stop := func() {
		if timer != nil {
			timer.Stop()
		}
	}
	defer stop()
	for {
		switch {
		case c.closed:
			return 0, net.ErrClosed
		case len(c.in) > 0:
			n := copy(b, c.in)
			c.in = c.in[n:]
			return n, nil
		case c.end != nil:
			return 0, c.end
		case !c.deadline.IsZero() && !time.Now().Before(c.deadline):
			return 0, os.ErrDeadlineExceeded
		}
		if !c.deadline.IsZero() {
			stop()
			timer = time.AfterFunc(time.Until(c.deadline), func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.changed.Broadcast()
			})
		}
		c.changed.Wait()
	}
}

func (c *conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return 0, net.ErrClosed
	case c.end != nil && !errors.Is(c.end, io.EOF):
		return 0, c.end
	}
	c.out = append(c.out, b...)
	c.tell()
	return len(b), nil
}

// tell lets the driver look at the connection.
func (c *conn) tell() {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	if !slices.Contains(c.w.written, c) {
		c.w.written = append(c.w.written, c)
	}
	c.w.notify()
}

func (c *conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	c.closed = true
	c.changed.Broadcast()
	c.tell()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	c.changed.Broadcast()
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error { return c.SetDeadline(t) }
func (*conn) SetWriteDeadline(time.Time) error    { return nil }
func (*conn) LocalAddr() net.Addr                 { return &net.TCPAddr{} }
func (*conn) RemoteAddr() net.Addr                { return &net.TCPAddr{} }

// give lets the client read bytes, or an error behind all bytes.
func (c *conn) give(b []byte, end error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.end != nil {
		return
	}
	c.in, c.end = append(c.in, b...), end
	c.changed.Broadcast()
}

// carry takes what clients have sent since the last event, and plans when it arrives.
func (w *world) carry() {
	w.mu.Lock()
	written, dialled := w.written, w.dialled
	w.written, w.dialled = nil, nil
	w.mu.Unlock()
	for _, d := range dialled {
		w.connect(d)
	}
	slices.SortFunc(written, func(a, b *conn) int { return a.id - b.id })
	for _, c := range written {
		c.mu.Lock()
		b, closed := c.out, c.closed
		c.out = nil
		c.mu.Unlock()
		if len(b) > 0 && !c.from.killed {
			w.send(c, b)
		}
		if closed && !c.clientClosed {
			w.hangUp(c)
		}
	}
}

// hangUp lets the server notice, behind all that was sent, that the client has closed a connection.
func (w *world) hangUp(c *conn) {
	c.clientClosed = true
	w.arrive(c, &c.toServer, func() { c.close(); w.log("%d closed", c.id) })
}

func (w *world) connect(d *attempt) {
	to := d.from.hosts[d.to]
	w.conns++
	c := &conn{w: w, id: w.conns, from: d.from, to: to, latency: 50*time.Microsecond + time.Duration(w.rnd.Int64N(int64(time.Millisecond)))}
	c.changed = sync.NewCond(&c.mu)
	c.request, c.reply = fmt.Sprintf("%d > ", c.id), fmt.Sprintf("%d < ", c.id)
	refused := w.refuses != nil && w.refuses(c)
	w.arrive(c, &c.toClient, func() {
		w.log("%d: %s connects to %s", c.id, d.from.name, to.name)
		if refused || w.refuses != nil && w.refuses(c) || to.down || d.from.killed {
			d.err = errRefused
		} else {
			c.session = to.server.Accept(func(b []byte) { w.reply(c, b) })
			c.session.Screen(c.screen)
			to.conns = append(to.conns, c)
			d.conn = c
		}
		close(d.done)
	})
}

// arrive plans what one end notices of the other, in the order of the connection.
func (w *world) arrive(c *conn, to *way, do func()) {
	at := time.Now().Add(c.from.distance + c.latency + time.Duration(w.rnd.Int64N(int64(c.latency))))
	if w.rnd.IntN(200) == 0 && w.mayBeLate() {
		at = at.Add(time.Duration(w.rnd.Int64N(int64(lateBy))))
	}
	if !at.After(to.last) {
		at = to.last.Add(1)
	}
	to.last, to.sent = at, append(to.sent, do)
	w.at(at, func() { w.deliver(c, to) })
}

// mayBeLate says whether the network can lose a message once.
func (w *world) mayBeLate() bool {
	return !w.peaceful && !w.planned && (w.onTime == nil || !w.onTime())
}

// lateBy is how late bytes can be that the network has lost once.
const lateBy = 400 * time.Millisecond

// deliver does what arrives next, or waits until a frozen end or the network goes on.
func (w *world) deliver(c *conn, to *way) {
	until := latest(to.held, latest(c.from.frozen, c.to.frozen))
	switch {
	case c.cut || c.silent:
	case until.After(time.Now()):
		w.at(until, func() { w.deliver(c, to) })
	default:
		next := to.sent[0]
		to.sent = to.sent[1:]
		next()
	}
}

func (w *world) send(c *conn, b []byte) {
	sent := time.Now()
	c.toServer.last = latest(c.toServer.last, c.to.load.schedule(b))
	w.arrive(c, &c.toServer, func() {
		w.requestSent = sent
		w.trace(c.request, b)
		w.noteUnblocked(sent, b)
		if err := c.session.Feed(b); err != nil {
			w.fail("%v: %q", err, b)
		}
	})
	if w.meddle != nil {
		w.meddle(c, b)
	}
}

func (w *world) reply(c *conn, b []byte) {
	w.arrive(c, &c.toClient, func() {
		w.trace(c.reply, b)
		c.give(b, nil)
	})
}

// close ends the server's side.
func (c *conn) close() {
	c.cut = true
	c.session.Close()
	c.to.conns = slices.DeleteFunc(c.to.conns, func(other *conn) bool { return other == c })
}

// breakOff ends a connection for the client at once. The server still gets what is on its way.
func (w *world) breakOff(c *conn) {
	if !c.clientClosed {
		w.hangUp(c)
	}
	c.give(nil, errReset)
}

// reset ends a connection for both sides at once. What is on its way is lost.
func (w *world) reset(c *conn) {
	w.log("%d is reset", c.id)
	c.close()
	c.give(nil, errReset)
}

// Otherwise the replies to two requests could be exchanged, which looks like two holders.
func TestBytesArriveInOrderAlsoIfFaultsOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &simulation{world: newWorld(1)}
		s.addGroup("redis", 1, s.newClock())
		c := &conn{w: s.world, from: &machine{}, to: s.hosts[0], latency: time.Millisecond}
		var arrived []string
		send := func(what string) {
			s.arrive(c, &c.toServer, func() { arrived = append(arrived, what) })
			s.idle(100 * time.Millisecond)
		}
		s.freezeServer(time.Second)
		send("first")
		s.freezeServer(time.Millisecond)
		send("second")
		s.freezeServer(2 * time.Second)
		send("third")
		s.idle(3 * time.Second)
		require.Equal(t, []string{"first", "second", "third"}, arrived)
	})
}
