package memredis

import (
	"context"
	"fmt"
	"net"
	"sync"

	"github.com/redlatch/redlatch/internal/chans"
)

// Serve serves a connection until it ends, and closes it.
func (s *Server) Serve(conn net.Conn) {
	defer conn.Close()
	var (
		mu   sync.Mutex
		out  []byte
		more = make(chan struct{}, 1)
		done = make(chan struct{})
	)
	session := s.Accept(func(b []byte) {
		mu.Lock()
		defer mu.Unlock()
		out = append(out, b...)
		chans.Notify(more)
	})
	go func() {
		defer close(done)
		for range more {
			mu.Lock()
			b := out
			out = nil
			mu.Unlock()
			if _, err := conn.Write(b); err != nil {
				_ = conn.Close()
			}
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := conn.Read(buffer)
		if err == nil {
			err = session.Feed(buffer[:n])
		}
		if err != nil {
			break
		}
	}
	session.Close()
	close(more)
	<-done
}

// Dial is a config.Config.Dialer that leads to this server, whatever the address is.
func (s *Server) Dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	c := &dialled{Conn: client, served: make(chan struct{})}
	go func() {
		defer close(c.served)
		s.Serve(server)
	}()
	return c, nil
}

// dialled is the client's end of a connection. It owns the goroutines of the other end.
type dialled struct {
	net.Conn
	served chan struct{}
}

func (c *dialled) Close() error {
	err := c.Conn.Close()
	<-c.served
	return err
}

// Listener is a server on a port of this machine.
type Listener struct {
	*Server
	listener net.Listener
	cut      context.CancelFunc // closes the connections
	serving  sync.WaitGroup
}

// Listen starts an empty server on a free port of 127.0.0.1. It must be closed.
func Listen(clock Clock) (*Listener, error) {
	listener, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("memredis: open a port: %w", err)
	}
	open, cut := context.WithCancel(context.Background())
	l := &Listener{Server: New(clock), listener: listener, cut: cut}
	l.serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			l.serving.Go(func() {
				defer context.AfterFunc(open, func() { _ = conn.Close() })()
				l.Serve(conn)
			})
		}
	})
	return l, nil
}

// Addr is 127.0.0.1:port.
func (l *Listener) Addr() string { return l.listener.Addr().String() }

// Close closes the port and all connections, and waits until their goroutines have ended. It can be
// called again.
func (l *Listener) Close() {
	_ = l.listener.Close()
	l.cut()
	l.serving.Wait()
}
