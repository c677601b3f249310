package conn

import (
	"io"
	"net"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Each reply would end the process if rueidis got it.
func TestServerThatBreaksTheProtocolIsAnErrorOfItsConnection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		reply string
		want  error
	}{
		"negative size":      {"$-5\r\n", errInvalidRESP},
		"negative count":     {"%-1\r\n", errInvalidRESP},
		"size beyond memory": {"$99999999999999\r\n", errHugeReply},
		"endless chunks":     {"$?\r\n;-1\r\n", errInvalidRESP},
		"deep nesting":       {strings.Repeat("*1\r\n", 1_000_000), errHugeReply},
		"count beyond use":   {"*1\r\n*600000\r\n", errHugeReply},
		"one reply too many": {"+PONG\r\n+PONG\r\n", nil},
		"null with a tail":   {"_1\r\n", errInvalidRESP},
		"no Redis":           {"HTTP/1.1 400 Bad Request\r\n\r\n", errInvalidRESP},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn := talk(t, c.reply)
			var err error
			require.Eventually(t, func() bool { // the one reply too many comes after a good one
				err = conn.Client.Do(t.Context(), conn.Client.B().Ping().Build()).Error()
				return err != nil
			}, 10*time.Second, time.Millisecond)
			if c.want != nil { // else it depends on who notices it first
				require.ErrorIs(t, err, c.want)
			}
		})
	}
}

// Bytes that the kernel still sends after a connection was closed could bring a request that nobody
// expects any more. A connection without such requests ends as usual.
func TestClosedConnectionSendsNoMoreOfItsRequests(t *testing.T) {
	t.Parallel()
	reset := syscall.ECONNRESET
	if runtime.GOOS == "windows" {
		reset = resetOnWindows
	}
	for command, end := range map[string]error{"*1\r\n$4\r\nPING\r\n": reset, "": io.EOF} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		client, err := net.Dial("tcp", listener.Addr().String())
		require.NoError(t, err)
		server, err := listener.Accept()
		require.NoError(t, err)
		w := &monitoredSocket{Conn: client, createdAt: time.Now(), cancelAutoClose: func() bool { return true }}
		_, err = w.Write([]byte(command))
		require.NoError(t, err)
		require.NoError(t, w.Close())
		for err = nil; err == nil; {
			_, err = server.Read(make([]byte, 100))
		}
		require.ErrorIs(t, err, end, command)
		require.NoError(t, server.Close())
		require.NoError(t, listener.Close())
	}
}

func TestBusyReplyToUnsubscribeReachesNoOtherRequest(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]error{"-BUSY a script runs\r\n": errUnexpectedReply, "-NOPERM no right\r\n": nil, "+PONG\r\n": nil} {
		var p replyValidator
		p.noteSentCommands([]byte("*1\r\n$11\r\nUNSUBSCRIBE\r\n*1\r\n$4\r\nPING\r\n*1\r\n$7\r\nEVALSHA\r\n"))
		_, err := p.validateReceived([]byte(reply))
		require.ErrorIs(t, err, want, reply)
	}
}
