package conn

import (
	"context"
	"errors"
	"net/http/httptrace"
	"sync/atomic"
)

// A request gives up long before a resolver does, so it seldom gets the resolver's error. This file
// records that connecting waits for a name server, so that the request does not blame Redis.

// lookupError says that time ran out while a host name was being looked up.
type lookupError struct {
	host string
	err  error // how the wait ended; may be nil
}

func (e *lookupError) Error() string { return "no answer to the DNS lookup of " + e.host }
func (e *lookupError) Unwrap() error { return e.err }

// SilentLookup returns an error that names the unanswered lookup behind err, or nil if there is
// none. The result never matches the end of a context.
func SilentLookup(err error) error {
	if lookup, ok := errors.AsType[*lookupError](err); ok {
		return &lookupError{host: lookup.host}
	}
	return nil
}

// lookupWatch follows the lookups for a server's connection for requests. The other connections
// wait for that connection, and then use its IP address.
type lookupWatch struct {
	unanswered atomic.Pointer[string] // the host name; nil: no request waits for a name server
}

type lookupWatchKey struct{}

// attach returns a context in which traceLookups finds the watch.
func (w *lookupWatch) attach(life context.Context) context.Context {
	return context.WithValue(life, lookupWatchKey{}, w)
}

func (w *lookupWatch) reset() {
	if w.unanswered.Load() != nil { // each request comes here, and a load is cheaper than a store
		w.unanswered.Store(nil)
	}
}

// traceLookups returns ctx, whose lookups are reported to the watch in life, if there is a watch.
// Despite its name, httptrace is the way to the hooks of package net. They also see the lookups of
// a Config.Dialer.
func traceLookups(ctx, life context.Context) context.Context {
	w, ok := life.Value(lookupWatchKey{}).(*lookupWatch)
	if !ok {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		DNSStart: func(lookup httptrace.DNSStartInfo) { w.unanswered.Store(&lookup.Host) },
		DNSDone: func(lookup httptrace.DNSDoneInfo) {
			if !IsTimeout(lookup.Err) {
				w.reset()
			}
		},
	})
}

// blame names the unanswered lookup, if there is one, in an error that only says that time ran out.
func (w *lookupWatch) blame(err error) error {
	host := w.unanswered.Load()
	if host == nil {
		return err
	}
	if IsTimeout(err) || errors.Is(err, context.Canceled) || errors.Is(err, ErrSilent) || errors.Is(err, ErrNoAnswer) {
		return &lookupError{host: *host, err: err}
	}
	return err
}
