package topology

import (
	"crypto/rand"
	"io"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func dialRaw(t *testing.T, address string) *rawSocket {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return withRawCalls(conn).(*rawSocket)
}

func rawSocketPair(t *testing.T) (near, far *rawSocket) {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	near = dialRaw(t, listener.Addr().String())
	conn, err := listener.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return near, withRawCalls(conn).(*rawSocket)
}

func TestRawSocketSendsMoreThanTheKernelHasRoomFor(t *testing.T) {
	near, far := rawSocketPair(t)
	require.NoError(t, near.SetWriteBuffer(64<<10))
	sent := make([]byte, 4<<20)
	_, _ = rand.Read(sent)
	received := make(chan []byte, 1)
	go func() {
		all, _ := io.ReadAll(far)
		received <- all
	}()
	n, err := near.Write(sent)
	require.NoError(t, err)
	require.Len(t, sent, n)
	require.NoError(t, near.Close())
	require.Equal(t, sent, <-received)
}

func TestRawSocketHasTheErrorsOfPackageNet(t *testing.T) {
	for name, c := range map[string]struct {
		cause       func(near, far *rawSocket) error
		read, write error
	}{
		"closed here":  {func(near, _ *rawSocket) error { return near.Close() }, net.ErrClosed, net.ErrClosed},
		"closed there": {func(_, far *rawSocket) error { return far.CloseWrite() }, io.EOF, nil},
		"reset": {
			func(_, far *rawSocket) error { _ = far.SetLinger(0); return far.Close() },
			syscall.ECONNRESET, syscall.EPIPE,
		},
		"deadline": {
			func(near, _ *rawSocket) error { return near.SetDeadline(time.Now().Add(time.Millisecond)) },
			os.ErrDeadlineExceeded, os.ErrDeadlineExceeded,
		},
	} {
		t.Run(name, func(t *testing.T) {
			near, far := rawSocketPair(t)
			near.wrote.Store(int64(time.Hour)) // all reads are raw
			require.NoError(t, c.cause(near, far))
			n, err := near.Read(make([]byte, 1))
			require.ErrorIs(t, err, c.read)
			require.Zero(t, n)
			_, err = near.Write([]byte("x"))
			require.ErrorIs(t, err, c.write)
		})
	}
}

func TestRaceDetectorKnowsThatAReadFollowsItsWrite(t *testing.T) {
	near, far := rawSocketPair(t)
	guarded := 0
	for i := range 20 {
		far.wrote.Store(int64(time.Hour) * int64(i%2*2-1)) // ordinary and raw reads in turn
		go func() {
			guarded++
			_, _ = near.Write([]byte("x"))
		}()
		_, err := far.Read(make([]byte, 1))
		require.NoError(t, err)
		require.Equal(t, i+1, guarded)
		near, far = rawSocketPair(t)
	}
}

// The server is another process, since its system calls would wake the monitor thread.
func TestGoroutinesArePreemptedAfterASlowReply(t *testing.T) {
	conn := dialRaw(t, redistest.Start(t, redistest.WithConfig("hz", "500")).Addr())
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	// The second reply follows the first within a millisecond or so, as that of WAIT does.
	_, err := conn.Write([]byte("BLPOP nothing 0.2\r\nBLPOP nothing 0.001\r\n"))
	require.NoError(t, err)
	_, err = io.ReadFull(conn, make([]byte, 2*len("*-1\r\n")))
	require.NoError(t, err)
	var ran atomic.Bool
	go ran.Store(true)
	for began := time.Now(); !ran.Load(); {
		if time.Since(began) > 3*time.Second {
			require.FailNow(t, "the other goroutine has not run")
		}
	}
}
