package conn

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// runTLSHandshake runs the TLS handshake on a new connection to address, and closes conn if that
// fails. dialTime is how long conn took to open.
func (d *dialer) handshake(ctx context.Context, conn net.Conn, t *tls.Config, address string, dialTime time.Duration) (net.Conn, error) {
	if d.HandshakeLog != nil {
		end := d.HandshakeLog.watch(address, dialTime)
		defer end()
	}
	began := time.Now()
	encrypted := tls.Client(conn, withSessionsOf(d.peerOf(conn, address), t))
	if err := encrypted.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", errSilentHandshake, err)
		}
		if encrypted.ConnectionState().Version != 0 { // the server has chosen a version
			err = &handshakeError{err}
		}
		return nil, err
	}
	if d.SlowHandshakes != nil {
		d.SlowHandshakes.noteHandshake(time.Since(began), dialTime)
	}
	return encrypted, nil
}

// peerAddressOf returns the address that conn has reached, with the IP address if known. So a host
// name and its IP address give the same result, and each IP address of one name gives its own.
func (d *dialer) peerOf(conn net.Conn, dialled string) string {
	if d.hostOf(conn) == "" {
		return dialled
	}
	return conn.RemoteAddr().String()
}

// withPerPeerSessionCache returns a TLS config that keeps the cached sessions of peer apart from
// those of other servers. It leaves t unchanged.
func withSessionsOf(peer string, t *tls.Config) *tls.Config {
	if t.ClientSessionCache == nil {
		return t
	}
	t = t.Clone()
	t.ClientSessionCache = peerSessions{t.ClientSessionCache, peer}
	return t
}

// peerSessionCache adds a server's address to the keys of the program's session cache. crypto/tls
// uses only ServerName as the key, but a session is valid at one server process, and several
// servers can share a name: the nodes of a cluster, sentinels and their servers, or the ports of
// one host. They would overwrite each other's sessions.
type peerSessions struct {
	cache tls.ClientSessionCache
	peer  string
}

func (s peerSessions) Get(name string) (*tls.ClientSessionState, bool) {
	return s.cache.Get(s.key(name))
}

func (s peerSessions) Put(name string, session *tls.ClientSessionState) {
	s.cache.Put(s.key(name), session)
}

func (s peerSessions) key(name string) string { return name + "@" + s.peer }
