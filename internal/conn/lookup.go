package conn

import (
	"context"
	"errors"
	"net/http/httptrace"
	"sync/atomic"
)

// A request times out long before a DNS lookup does, so the request seldom gets the DNS error. This
// file records which lookup is pending, so that the request's error names the DNS and not Redis.

// lookupError says that time ran out while a host name was being looked up.
type lookupError struct {
	host string
	err  error // the timeout or cancellation that ended the wait; may be nil
}

func (e *lookupError) Error() string { return "no answer to the DNS lookup of " + e.host }
func (e *lookupError) Unwrap() error { return e.err }

// UnansweredDialStep returns an error that names the step of a dial that got no reply and so caused
// err: a DNS lookup, or a TLS handshake. For any other cause it returns nil. The result does not
// wrap a context's error.
func UnansweredDialStep(err error) error {
	if lookup, ok := errors.AsType[*lookupError](err); ok {
		return &lookupError{host: lookup.host}
	}
	if errors.Is(err, errSilentHandshake) {
		return errSilentHandshake
	}
	return nil
}

// lookupWatch tracks the DNS lookups for a server's shared connection. The other connections need
// no tracking, because they wait for the shared connection, and then use its IP address.
type lookupWatch struct {
	pendingHost atomic.Pointer[string] // the host name that awaits a DNS reply, or nil
}

type lookupWatchKey struct{}

// attach returns a context that carries w, for use by traceLookups.
func (w *lookupWatch) attach(life context.Context) context.Context {
	return context.WithValue(life, lookupWatchKey{}, w)
}

func (w *lookupWatch) reset() {
	if w.pendingHost.Load() != nil { // runs for each request, and a load is cheaper than a store
		w.pendingHost.Store(nil)
	}
}

// traceLookups returns a copy of ctx that reports its DNS lookups to the lookupWatch attached to
// life. If life has no lookupWatch, it returns ctx. Despite its name, httptrace gives access to the
// DNS hooks of package net. These hooks also see the lookups of a Config.Dialer.
func traceLookups(ctx, life context.Context) context.Context {
	w, ok := life.Value(lookupWatchKey{}).(*lookupWatch)
	if !ok {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		DNSStart: func(lookup httptrace.DNSStartInfo) { w.pendingHost.Store(&lookup.Host) },
		DNSDone: func(lookup httptrace.DNSDoneInfo) {
			if !IsTimeout(lookup.Err) {
				w.reset()
			}
		},
	})
}

// annotate wraps a timeout or a cancellation in a lookupError while a DNS lookup is pending. In all
// other cases it returns err unchanged.
func (w *lookupWatch) annotate(err error) error {
	host := w.pendingHost.Load()
	if host == nil {
		return err
	}
	if IsTimeout(err) || errors.Is(err, context.Canceled) || errors.Is(err, ErrSilent) || errors.Is(err, ErrNoAnswer) {
		return &lookupError{host: *host, err: err}
	}
	return err
}
