package conn

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// handshake runs the TLS handshake on a new connection to address, and closes conn if that fails.
// connect is how long conn took to open.
func (d *dialer) handshake(ctx context.Context, conn net.Conn, t *tls.Config, address string, connect time.Duration) (net.Conn, error) {
	if d.handshakeLog != nil {
		end := d.handshakeLog.watch(address, connect)
		defer end()
	}
	began := time.Now()
	encrypted := tls.Client(conn, t)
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
	if d.slowHandshakes != nil {
		d.slowHandshakes.noteHandshake(time.Since(began), connect)
	}
	return encrypted, nil
}
