package conn

import (
	"context"
	"net"
	"time"
)

// spareDialInterval is how long a dial runs before an extra dial starts in parallel. It is also the
// timeout of each extra dial.
const spareDialInterval = time.Second

// netDialFunc opens a network connection, and returns when ctx ends.
type netDialFunc func(ctx context.Context) (net.Conn, error)

// dialWithSpareDials calls firstDial. While that dial is unanswered, it also calls spareDial once
// per spareDialInterval, if wantsSpare returns true. It returns the earliest connection, or the
// error of firstDial.
//
// The kernel repeats an unanswered SYN from the same port, so a load balancer or a router sends
// each copy to the same dead end. A spare dial has another port. The first dial keeps running,
// because the route may only be slow. The errors of spares are dropped, because callers take a
// refused connection as evidence that a server has stopped.
func dialWithSpareDials(ctx context.Context, firstDial, spareDial netDialFunc, wantsSpare func() bool) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	spared := make(chan net.Conn, 1)
	timer := time.AfterFunc(spareDialInterval, func() {
		defer cancel()
		spared <- repeatSpareDials(ctx, spareDial, wantsSpare)
	})
	conn, err := firstDial(ctx)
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

// repeatSpareDials dials once in each spareDialInterval until it has a connection. It returns nil
// if ctx ends first.
func repeatSpareDials(ctx context.Context, spareDial netDialFunc, wantsSpare func() bool) net.Conn {
	for ctx.Err() == nil {
		interval, cancel := context.WithTimeout(ctx, spareDialInterval)
		if wantsSpare() {
			if conn, err := spareDial(interval); err == nil {
				cancel()
				return conn
			}
		}
		<-interval.Done()
		cancel()
	}
	return nil
}
