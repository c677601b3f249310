package topology

import (
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// rawSocket reads and writes by raw system calls, of which the Go scheduler is not told. That is
// allowed, because calls on a socket of package net never block. The waiting, the deadlines and the
// closing are still those of package net.
//
// While all goroutines wait for a reply, the runtime's monitor thread sleeps. The next ordinary
// system call wakes it. To do that for each request takes a fifth of the client's processor time.
//
// One goroutine may read, and one may write, at a time.
type rawSocket struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
	born    time.Time
	wrote   atomic.Int64 // after born: when the last Write began
}

// transfer has the arguments and results of a read or a write. A closure would cost allocations.
type transfer struct {
	try    func(fd uintptr) (done bool)
	buffer []byte
	n      uintptr
	errno  syscall.Errno
}

// raceSync tells the race detector that a read follows the writes before it, as package syscall
// does. Otherwise it would report the variables that two clients guard by one lock.
var raceSync atomic.Uint32

// quickReply is short enough that the [watcher] still has a timer for the request.
const quickReply = soon / 2

// withRawCalls returns a rawSocket for a TCP connection, and any other one as it is.
func withRawCalls(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	s := &rawSocket{TCPConn: tcp, raw: raw, born: time.Now()}
	s.in.try, s.out.try = s.tryRead, s.tryWrite
	return s
}

func (s *rawSocket) Read(b []byte) (int, error) {
	defer raceSync.Load()
	s.in.buffer, s.in.errno = b, syscall.EAGAIN
	if len(b) == 0 || s.raw.Read(s.in.try) != nil || s.in.errno == syscall.EAGAIN {
		return s.TCPConn.Read(b) // it also has the usual errors for a deadline and a closed socket
	}
	switch {
	case s.in.errno != 0:
		return 0, s.failure("read", s.in.errno)
	case s.in.n == 0:
		return 0, io.EOF
	default:
		return int(s.in.n), nil
	}
}

// tryRead does not read long after a request. The error is still EAGAIN then, so Read makes an
// ordinary call, which wakes the monitor thread. That thread preempts goroutines, so it must not
// sleep for long while the caller works. After a quick reply, the watcher's timer wakes it.
func (s *rawSocket) tryRead(fd uintptr) (done bool) {
	if time.Since(s.born)-time.Duration(s.wrote.Load()) > quickReply {
		return true
	}
	s.in.call(syscall.SYS_READ, fd)
	return s.in.errno != syscall.EAGAIN
}

func (s *rawSocket) Write(b []byte) (int, error) {
	raceSync.Add(1)
	s.wrote.Store(int64(time.Since(s.born)))
	s.out.buffer = b
	if len(b) == 0 || s.raw.Write(s.out.try) != nil || s.out.errno == syscall.EAGAIN {
		return s.TCPConn.Write(b)
	}
	if s.out.errno != 0 {
		return 0, s.failure("write", s.out.errno)
	}
	n := int(s.out.n)
	if n == len(b) {
		return n, nil
	}
	rest, err := s.TCPConn.Write(b[n:])
	return n + rest, err
}

// tryWrite never waits: an ordinary write sends what the kernel has no room for.
func (s *rawSocket) tryWrite(fd uintptr) (done bool) {
	s.out.call(syscall.SYS_WRITE, fd)
	return true
}

func (t *transfer) call(number, fd uintptr) {
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		//nolint:gosec // the kernel gets the address and the length of one slice
		t.n, _, t.errno = syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&t.buffer[0])), uintptr(len(t.buffer)))
	}
}

// failure is the error that package net would return.
func (s *rawSocket) failure(op string, errno syscall.Errno) error {
	return &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(op, errno)}
}
