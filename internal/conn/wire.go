package conn

import (
	"crypto/tls"
	"errors"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/reply"
)

// wire is the network connection below. It knows how long the server has been silent, and ends when
// the server breaks the protocol.
type wire struct {
	net.Conn
	// alone: it has one request at a time, which reads its reply by itself. That saves two switches
	// between goroutines, a third of the time on a fast network. Otherwise many requests share it.
	alone    bool
	host     string // see [Conn.Host]
	protocol protocol
	unwatch  func() bool // ends the watch that closes it with the node
	born     time.Time
	health   health
	ended    atomic.Bool
	first    atomic.Pointer[string] // the first line that the server sent
	greeting greeting
	sharedOf atomic.Pointer[Server] // whose requests share it; nil: it has another purpose

	lastRequest  atomic.Int64  // when the last request began, in Unix nanoseconds
	suspectAfter time.Duration // 0: never
}

// enoughWork is how many open commands keep a server busy while the next ones are collected.
const enoughWork = 8

// Write lets other goroutines run after it, if the server has enough work. They add their requests
// to the next packet: otherwise most of the time would go into the sending of small ones. With less
// work, the server would wait for the client, and then the client for the server. After a full
// buffer the next packet is ready, and in a busy process each yield can take a tenth of a second.
func (w *wire) Write(b []byte) (int, error) {
	w.health.noteSent()
	open := w.protocol.sent(b)
	n, err := w.Conn.Write(b)
	if !w.alone && open >= enoughWork && len(b) < bufferSize {
		runtime.Gosched()
	}
	return n, err
}

func (w *wire) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if n > 0 {
		w.health.noteReply()
		w.greeting.add(b[:n])
		if w.first.Load() == nil {
			line, _, _ := strings.Cut(string(b[:n]), "\r\n")
			w.first.Store(&line)
		}
		good, broken := w.protocol.received(b[:n])
		if broken != nil {
			return good, broken
		}
	}
	return n, err
}

// turnedAway finds the words of a server that has closed the connection, such as for too many
// clients. rueidis has sent several commands by then, and reports the end alone. Without
// credentials it sends a PING before it closes the connection, and the refusal of that is not the
// reason.
func (w *wire) turnedAway(err error) error {
	var ours *noCredentials
	if w == nil || w.first.Load() == nil || reply.Of(err).Is() || errors.As(err, &ours) {
		return err
	}
	words, refused := strings.CutPrefix(*w.first.Load(), "-")
	if !refused || reply.Said(words).CommandRefused() { // a server may not know HELLO
		return err
	}
	return &TurnedAwayError{strings.TrimPrefix(words, "ERR ")}
}

// Close closes the connection. The kernel drops what the server has not got of requests without an
// answer. Otherwise it would go on sending that for minutes, and the request could run when the
// request key that blocks it has ended.
func (w *wire) Close() error {
	w.ended.Store(true)
	w.unwatch()
	if s := w.sharedOf.Swap(nil); s != nil {
		s.RequestProbe()
	}
	if w.protocol.awaitsReply() {
		inner := w.Conn
		if encrypted, ok := inner.(*tls.Conn); ok {
			inner = encrypted.NetConn()
		}
		if tcp, ok := inner.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0)
		}
	}
	return w.Conn.Close()
}
