package redlatchtest

import (
	"bytes"
	"io"
	"net"
	"sync"
	"time"
)

// line is the server's end of a connection. It brings requests when their delay is over.
type line struct {
	net.Conn
	server   *Server
	requests chan request
	closed   chan struct{}
	once     sync.Once
	rest     []byte // of the last request, for Read alone
}

type request struct {
	bytes []byte
	due   time.Time
}

// receive takes in what the client sends, until the connection ends.
func (l *line) receive() {
	defer close(l.requests)
	buffer := make([]byte, 16<<10)
	for {
		n, err := l.Conn.Read(buffer)
		if err != nil {
			return
		}
		l.server.mu.Lock()
		delay := l.server.delay
		l.server.mu.Unlock()
		select {
		case l.requests <- request{bytes.Clone(buffer[:n]), time.Now().Add(delay)}:
		case <-l.closed:
			return
		}
	}
}

// Read is called by the server.
func (l *line) Read(b []byte) (int, error) {
	if len(l.rest) == 0 {
		next, ok := <-l.requests
		if !ok || !l.wait(next.due) {
			return 0, io.EOF
		}
		l.rest = next.bytes
	}
	n := copy(b, l.rest)
	l.rest = l.rest[n:]
	return n, nil
}

// wait waits until a request is due and the server is not frozen. It is false when the connection
// ends before.
func (l *line) wait(due time.Time) bool {
	if pause := time.Until(due); pause > 0 {
		select {
		case <-time.After(pause):
		case <-l.closed:
			return false
		}
	}
	l.server.mu.Lock()
	frozen := l.server.frozen
	l.server.mu.Unlock()
	if frozen != nil {
		select {
		case <-frozen:
		case <-l.closed:
			return false
		}
	}
	return true
}

// Close ends the connection.
func (l *line) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Conn.Close()
}
