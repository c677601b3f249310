package conn

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// One name leads to a master and a replica, and the master's host also has a sentinel. Each of them
// knows only its own sessions.
func TestSessionsAreKeptForEachHostAndPort(t *testing.T) {
	t.Parallel()
	redistest.NeedsLoopbackRange(t)
	server, certificate := redistest.Start(t), redistest.Issue(t, nil, "localhost", time.Hour)
	serve := func(at string) (port string) {
		relay := redistest.NewRelayAt(t, at, server)
		relay.ServeTLSWith(&tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*certificate}})
		_, port, err := net.SplitHostPort(relay.Addr())
		require.NoError(t, err)
		return port
	}
	port, otherPort := serve(""), serve("")
	serve("127.0.0.2:" + port)
	settings := &tls.Config{
		MinVersion: tls.VersionTLS12, RootCAs: redistest.Roots(certificate), ClientSessionCache: tls.NewLRUClientSessionCache(0),
	}
	resumes := func(host, port string) bool {
		d := dialer{DialTarget: DialTarget{Network: "tcp4"}, lifetimeCtx: t.Context()}
		conn, err := d.dialAndHandshake(t.Context(), "localhost:"+port, host, &net.Dialer{Timeout: time.Minute}, settings)
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte("*1\r\n$4\r\nPING\r\n"))
		require.NoError(t, err)
		_, err = conn.Read(make([]byte, 1)) // the session arrives before the reply
		require.NoError(t, err)
		return conn.(*tls.Conn).ConnectionState().DidResume
	}
	require.False(t, resumes("", port))
	require.False(t, resumes("127.0.0.2", port))
	require.False(t, resumes("", otherPort))
	for range 3 {
		require.True(t, resumes("127.0.0.1", port), "the IP address that the name has led to")
		require.True(t, resumes("127.0.0.2", port), "another host")
		require.True(t, resumes("", otherPort), "another port")
	}
}
