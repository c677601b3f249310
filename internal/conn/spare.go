package conn

import (
	"context"
	"net"
	"time"
)

// spareInterval is how long a dial runs before a spare dial starts in parallel, and how long each
// spare dial lasts.
const spareInterval = time.Second

// netDial opens a network connection, and returns when ctx ends.
type netDial func(ctx context.Context) (net.Conn, error)

// dialWithSpares dials with first, and in parallel with spare after each spareInterval at which
// wanted returns true. It returns the earliest connection, or the error of first.
//
// The kernel repeats an unanswered SYN from the same port, so a load balancer or a router sends
// each copy to the same dead end. A spare dial has another port. The first dial keeps running,
// because the route may only be slow. The errors of spares are dropped, because callers take a
// refused connection as evidence that a server has stopped.
func dialWithSpares(ctx context.Context, first, spare netDial, wanted func() bool) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	spared := make(chan net.Conn, 1)
	timer := time.AfterFunc(spareInterval, func() {
		defer cancel()
		spared <- dialSpares(ctx, spare, wanted)
	})
	conn, err := first(ctx)
	if timer.Stop() {
		return conn, err
	}
	cancel()
	other := <-spared
	if other == nil {
		return conn, err
	}
	if err == nil {
		_ = conn.Close()
	}
	return other, nil
}

// dialSpares dials once in each spareInterval until it has a connection. It returns nil when ctx
// ends first.
func dialSpares(ctx context.Context, spare netDial, wanted func() bool) net.Conn {
	for ctx.Err() == nil {
		interval, cancel := context.WithTimeout(ctx, spareInterval)
		if wanted() {
			if conn, err := spare(interval); err == nil {
				cancel()
				return conn
			}
		}
		<-interval.Done()
		cancel()
	}
	return nil
}
