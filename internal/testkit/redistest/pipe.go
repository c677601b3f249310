package redistest

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// hop is how long bytes take through a pipe. Without it the virtual clock would stand still for as
// long as somebody sends requests in a loop.
const hop = 100 * time.Microsecond

// pipeEnd is one end of a connection in memory. As with TCP, and in contrast to net.Pipe, a write
// does not wait for the reader, and what was written before a Close still arrives.
type pipeEnd struct {
	in, out *stream
	addr    memoryAddr
}

func newPipe(addr memoryAddr) (client, server *pipeEnd) {
	up, down := newStream(), newStream()
	return &pipeEnd{in: down, out: up, addr: addr}, &pipeEnd{in: up, out: down, addr: addr}
}

// stream is one direction of a pipe, for one reader at a time.
type stream struct {
	changed chan struct{} // capacity 1: the reader must look again
	alarm   *time.Timer   // the same, for the next packet or the deadline; set with mu held

	mu       sync.Mutex // guards the rest
	packets  []packet
	deadline time.Time // of the reader
	ended    bool      // the writer has closed
	unread   bool      // the reader has closed
}

type packet struct {
	bytes []byte
	due   time.Time
}

func newStream() *stream {
	s := &stream{changed: make(chan struct{}, 1), alarm: time.NewTimer(time.Hour)}
	s.alarm.Stop()
	return s
}

func (s *stream) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// take reads what has arrived. If there is nothing, it sets the alarm for the next look.
func (s *stream) take(b []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	switch {
	case s.unread:
		return 0, net.ErrClosed
	case !s.deadline.IsZero() && !now.Before(s.deadline):
		return 0, os.ErrDeadlineExceeded
	case len(s.packets) == 0 && s.ended:
		return 0, io.EOF
	case len(s.packets) == 0:
		if !s.deadline.IsZero() {
			s.alarm.Reset(s.deadline.Sub(now))
		}
		return 0, nil
	}
	next := &s.packets[0]
	if next.due.After(now) {
		s.alarm.Reset(next.due.Sub(now))
		return 0, nil
	}
	n = copy(b, next.bytes)
	if next.bytes = next.bytes[n:]; len(next.bytes) == 0 {
		s.packets = s.packets[1:]
	}
	return n, nil
}

func (p *pipeEnd) Read(b []byte) (int, error) {
	for {
		n, err := p.in.take(b)
		switch {
		case err == io.EOF: //nolint:errorlint // take does not wrap
			return 0, err
		case err != nil:
			return 0, &net.OpError{Op: "read", Net: "tcp", Addr: p.addr, Err: err}
		case n > 0 || len(b) == 0:
			return n, nil
		}
		select {
		case <-p.in.changed:
		case <-p.in.alarm.C:
		}
	}
}

// Write lets the reader sleep until the bytes are due.
func (p *pipeEnd) Write(b []byte) (int, error) {
	s := p.out
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ended:
		return 0, &net.OpError{Op: "write", Net: "tcp", Addr: p.addr, Err: net.ErrClosed}
	case s.unread:
		return 0, &net.OpError{Op: "write", Net: "tcp", Addr: p.addr, Err: os.NewSyscallError("write", syscall.EPIPE)}
	}
	s.packets = append(s.packets, packet{bytes.Clone(b), time.Now().Add(hop)})
	if len(s.packets) == 1 {
		s.alarm.Reset(hop)
	}
	return len(b), nil
}

// CloseWrite ends one direction.
func (p *pipeEnd) CloseWrite() error {
	p.out.change(func() { p.out.ended = true })
	return nil
}

func (p *pipeEnd) Close() error {
	p.in.change(func() { p.in.unread = true })
	return p.CloseWrite()
}

func (p *pipeEnd) SetReadDeadline(t time.Time) error {
	p.in.change(func() { p.in.deadline = t })
	return nil
}

func (p *pipeEnd) SetDeadline(t time.Time) error    { return p.SetReadDeadline(t) }
func (p *pipeEnd) SetWriteDeadline(time.Time) error { return nil }
func (p *pipeEnd) LocalAddr() net.Addr              { return p.addr }
func (p *pipeEnd) RemoteAddr() net.Addr             { return p.addr }
