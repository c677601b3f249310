package conn

import (
	"context"
	"errors"
	"io"
	"net"
	"time"
)

// customDialer is the function that the user has set in Config.Dialer.
type customDialer func(ctx context.Context, network, address string) (net.Conn, error)

var errNoConnection = errors.New("Config.Dialer returned neither a connection nor an error")

// dial calls f, and makes the result look like that of a net.Dialer: the connection supports
// deadlines, and every error is or wraps a *net.OpError.
func (f customDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := f(ctx, network, address)
	if err == nil && conn == nil {
		err = errNoConnection
	}
	switch {
	case errors.As(err, new(*net.OpError)):
		return nil, err
	case err != nil:
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	case conn.SetDeadline(time.Time{}) != nil:
		return withDeadlines(conn), nil //nolint:nilerr // the connection only lacks deadlines
	}
	return conn, nil
}

// withDeadlines adds deadlines to a connection that lacks them, such as an SSH channel, by copying
// its data through a net.Pipe. Without deadlines, a request to a silent server would never end.
//
// The copying goroutines end with the connection. Close does not wait for them, because Read on an
// SSH channel returns only when the other side responds.
func withDeadlines(conn net.Conn) net.Conn {
	near, far := net.Pipe()
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = far.Close()
	}
	go pass(far, conn)
	go pass(conn, far)
	return pipedConn{near, conn}
}

type pipedConn struct {
	net.Conn
	underlying net.Conn
}

func (p pipedConn) Close() error { return errors.Join(p.Conn.Close(), p.underlying.Close()) }
