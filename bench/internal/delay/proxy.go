// Package delay has the network of the benchmarks: a proxy that makes round trips longer, and can
// make a server slower.
package delay

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Proxy is the network between one process and one server. It delays both directions alike.
type Proxy struct {
	listener net.Listener
	server   string
	delay    atomic.Int64             // of each direction, in nanoseconds
	capacity atomic.Pointer[capacity] // nil is no limit
	stop     context.CancelFunc
	work     sync.WaitGroup
}

// Start listens on a free port of the loopback. A proxy sleeps in the kernel, and keeps one of Go's
// processors meanwhile, so its process needs a high GOMAXPROCS.
func Start(ctx context.Context, server string) (*Proxy, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: listener, server: server}
	ctx, p.stop = context.WithCancel(ctx)
	p.work.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.work.Go(func() { p.serve(ctx, client) })
		}
	})
	return p, nil
}

// Address is where the proxy listens, as host:port.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Add sets what the proxy adds to a round trip.
func (p *Proxy) Add(d time.Duration) { p.delay.Store(int64(max(d, 0) / 2)) }

// Limit lets the server run only so many scripts a second, for the connections that come later.
func (p *Proxy) Limit(scripts int) {
	p.capacity.Store(&capacity{perScript: time.Second / time.Duration(scripts)})
}

// Close cuts all connections, and waits until they have ended.
func (p *Proxy) Close() {
	_ = p.listener.Close()
	p.stop()
	p.work.Wait()
}

func (p *Proxy) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", p.server)
	if err != nil {
		return // the client sees a closed connection, and reports that
	}
	cut := func() {
		_ = client.Close()
		_ = server.Close()
	}
	keepOpen := context.AfterFunc(ctx, cut)
	defer keepOpen()
	var both sync.WaitGroup
	both.Go(func() { p.forward(server, p.capacity.Load().limit(client), cut) })
	p.forward(client, server, cut)
	both.Wait()
}

// forward goes on reading while earlier bytes wait, so that the delays of a pipeline do not add up.
func (p *Proxy) forward(to io.Writer, from io.Reader, cut func()) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 256)
	go func() {
		defer close(packets)
		for buffer := make([]byte, 16<<10); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(time.Duration(p.delay.Load()))}
		}
	}()
	for next := range packets {
		sleepUntil(next.due)
		if _, err := to.Write(next.data); err != nil {
			cut() // which ends the reading
		}
	}
	cut()
}

// sleepUntil sleeps in the kernel. Go's timers make about a millisecond of any shorter time.
func sleepUntil(due time.Time) {
	for left := time.Until(due); left > 0; left = time.Until(due) {
		timeout := unix.NsecToTimeval(left.Nanoseconds())
		_, _ = unix.Select(0, nil, nil, nil, &timeout) // a signal ends it early
	}
}

// RoundTrips sends a PING through the proxy after each pause, until ctx ends, and at least once.
func (p *Proxy) RoundTrips(ctx context.Context, pause time.Duration) (times []time.Duration, err error) {
	conn, err := new(net.Dialer).DialContext(context.WithoutCancel(ctx), "tcp", p.Address())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for first := true; len(times) == 0 || ctx.Err() == nil; first = false {
		sent := time.Now()
		if reply, err := Command(conn, replies, "PING"); err != nil || reply != "+PONG\r\n" {
			return nil, fmt.Errorf("PING through the proxy: reply %q, error %v", reply, err) //nolint:errorlint // it can be nil
		}
		if !first { // that one has waited for the proxy's own connection
			times = append(times, time.Since(sent))
		}
		time.Sleep(pause)
	}
	return times, nil
}

// Overhead measures what the loopback, the server and late wake-ups add to a round trip.
func Overhead(ctx context.Context, server string) (time.Duration, error) {
	const added = 500 * time.Microsecond
	p, err := Start(ctx, server)
	if err != nil {
		return 0, err
	}
	defer p.Close()
	p.Add(added)
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	times, err := p.RoundTrips(ctx, time.Millisecond)
	if err != nil {
		return 0, err
	}
	return min(slices.Min(times)-added, added), nil // more is other work on the machine, and passes
}

// Command sends an inline command, and returns the first line of its reply.
func Command(conn net.Conn, replies *bufio.Reader, line string) (string, error) {
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, line+"\r\n"); err != nil {
		return "", err
	}
	return replies.ReadString('\n')
}
