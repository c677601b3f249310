package conn

import (
	"context"
	"errors"
	"net/http/httptrace"
	"sync/atomic"
)

// A request times out long before a DNS lookup does, so the request seldom gets the DNS error. This
// file records which lookup is pending, so that the request's error names the DNS and not Redis.

// dnsTimeoutError says that time ran out while a host name was being looked up.
type dnsTimeoutError struct {
	host string
	err  error // the timeout or cancellation that ended the wait; may be nil
}

func (e *dnsTimeoutError) Error() string { return "no answer to the DNS lookup of " + e.host }
func (e *dnsTimeoutError) Unwrap() error { return e.err }

// DNSOrTLSTimeoutOf returns an error that names the DNS lookup or the TLS handshake, if err is a
// timeout of that step. Otherwise it returns nil. The result wraps no context's error.
func DNSOrTLSTimeoutOf(err error) error {
	if lookup, ok := errors.AsType[*dnsTimeoutError](err); ok {
		return &dnsTimeoutError{host: lookup.host}
	}
	if errors.Is(err, errHandshakeUnanswered) {
		return errHandshakeUnanswered
	}
	return nil
}

// dnsLookupTracker tracks the DNS lookups for a server's shared connection. The other connections
// need no tracking, because they wait for the shared connection, and then use its IP address.
type dnsLookupTracker struct {
	pendingHost atomic.Pointer[string] // the host name that awaits a DNS reply, or nil
}

type dnsLookupTrackerKey struct{}

// attachToContext returns a context that carries w, for use by traceDNSLookups.
func (w *dnsLookupTracker) attachToContext(parent context.Context) context.Context {
	return context.WithValue(parent, dnsLookupTrackerKey{}, w)
}

func (w *dnsLookupTracker) clearPendingHost() {
	if w.pendingHost.Load() != nil { // runs for each request, and a load is cheaper than a store
		w.pendingHost.Store(nil)
	}
}

// traceDNSLookups returns a copy of ctx that reports its DNS lookups to the tracker in trackerCtx.
// Without a tracker it returns ctx. Despite its name, httptrace gives access to the DNS hooks of
// package net. These hooks also see the lookups of a Config.Dialer.
func traceDNSLookups(ctx, trackerCtx context.Context) context.Context {
	w, ok := trackerCtx.Value(dnsLookupTrackerKey{}).(*dnsLookupTracker)
	if !ok {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		DNSStart: func(lookup httptrace.DNSStartInfo) { w.pendingHost.Store(&lookup.Host) },
		DNSDone: func(lookup httptrace.DNSDoneInfo) {
			if !IsTimeout(lookup.Err) {
				w.clearPendingHost()
			}
		},
	})
}

// wrapIfLookupPending wraps a timeout or a cancellation in a dnsTimeoutError while a DNS lookup is
// pending. Otherwise it returns err unchanged.
func (w *dnsLookupTracker) wrapIfLookupPending(err error) error {
	host := w.pendingHost.Load()
	if host == nil {
		return err
	}
	if IsTimeout(err) || errors.Is(err, context.Canceled) || errors.Is(err, ErrServerSilent) || errors.Is(err, ErrNoAnswer) {
		return &dnsTimeoutError{host: *host, err: err}
	}
	return err
}
