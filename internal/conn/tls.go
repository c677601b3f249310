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
func (d *dialer) runTLSHandshake(ctx context.Context, conn net.Conn, t *tls.Config, address string, dialTime time.Duration) (net.Conn, error) {
	if d.SlowHandshakeLog != nil {
		end := d.SlowHandshakeLog.timeHandshake(address, dialTime)
		defer end()
	}
	began := time.Now()
	encrypted := tls.Client(conn, withPerPeerSessionCache(d.peerAddressOf(conn, address), t))
	if err := encrypted.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", errHandshakeUnanswered, err)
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
func (d *dialer) peerAddressOf(conn net.Conn, dialled string) string {
	if d.remoteIPOf(conn) == "" {
		return dialled
	}
	return conn.RemoteAddr().String()
}

// withPerPeerSessionCache returns a TLS config that keeps the cached sessions of peer apart from
// those of other servers. It leaves t unchanged.
func withPerPeerSessionCache(peer string, t *tls.Config) *tls.Config {
	if t.ClientSessionCache == nil {
		return t
	}
	t = t.Clone()
	t.ClientSessionCache = peerSessionCache{t.ClientSessionCache, peer}
	return t
}

// peerSessionCache adds a server's address to the keys of the program's session cache. crypto/tls
// uses only ServerName as the key, but a session is valid at one server process, and several
// servers can share a name: the nodes of a cluster, sentinels and their servers, or the ports of
// one host. They would overwrite each other's sessions.
type peerSessionCache struct {
	cache       tls.ClientSessionCache
	peerAddress string
}

func (s peerSessionCache) Get(name string) (*tls.ClientSessionState, bool) {
	return s.cache.Get(s.cacheKey(name))
}

func (s peerSessionCache) Put(name string, session *tls.ClientSessionState) {
	s.cache.Put(s.cacheKey(name), session)
}

func (s peerSessionCache) cacheKey(name string) string { return name + "@" + s.peerAddress }
