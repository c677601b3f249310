package conn

import (
	"bytes"
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type sink struct{ net.Conn }

func (sink) Write(b []byte) (int, error) { return len(b), nil }

// Otherwise a process that computes would send only one buffer for each turn of its scheduler.
func TestWriterYieldsOnlyAfterAPartlyFilledBuffer(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const command, writes = "*1\r\n$6\r\nASKING\r\n", 200
	yields := func(size int) (n int) {
		packet := bytes.Repeat([]byte(command), size/len(command))
		for range writes {
			w := &monitoredSocket{Conn: sink{}, createdAt: time.Now()} // new, since slow yields begin a pause
			var ran atomic.Bool
			go ran.Store(true)
			_, err := w.Write(packet)
			require.NoError(t, err)
			if ran.Load() {
				n++
			}
		}
		return n
	}
	require.Greater(t, yields(connBufferSize/2), writes/2)
	require.Less(t, yields(connBufferSize), writes/2)
}

func TestWriterHardlyYieldsWhileTheProcessIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w monitoredSocket
		// yields writes 1000 times, 10 ms apart, while a trip through the run queue has this length.
		yields := func(runQueue time.Duration) (n int) {
			for range 1000 {
				w.yieldProcessor(func() {
					n++
					time.Sleep(runQueue)
				})
				time.Sleep(10 * time.Millisecond)
			}
			return n
		}
		for range 3 {
			require.Equal(t, 1000, yields(4*time.Millisecond))
			w.yieldProcessor(func() { time.Sleep(time.Minute) })
			require.Equal(t, 1000, yields(time.Millisecond), "after the process was suspended once")
			require.Equal(t, 4, yields(100*time.Millisecond))
			time.Sleep(5 * time.Second)
		}
	})
}

// lingering reports at Close whether the kernel would discard its data.
type lingering struct {
	sink
	discards bool
	closed   chan bool
}

func (l *lingering) SetDeadline(time.Time) error { return nil }

func (l *lingering) SetLinger(seconds int) error {
	l.discards = seconds == 0
	return nil
}

func (l *lingering) Close() error {
	l.closed <- l.discards
	return nil
}

func TestEndOfTheClientDiscardsUnansweredRequests(t *testing.T) {
	t.Parallel()
	for request, discards := range map[string]bool{"": false, "*1\r\n$4\r\nPING\r\n": true} {
		life, end := context.WithCancel(t.Context())
		socket := &lingering{closed: make(chan bool)}
		d := dialer{lifetimeCtx: life, userDialer: func(context.Context, string, string) (net.Conn, error) { return socket, nil }}
		w, err := d.dialForRueidis(t.Context(), "a:1", &net.Dialer{Timeout: time.Minute}, nil)
		require.NoError(t, err)
		_, err = w.Write([]byte(request))
		require.NoError(t, err)
		end()
		require.Equal(t, discards, <-socket.closed)
	}
}
