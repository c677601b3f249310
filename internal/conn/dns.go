package conn

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
)

// dnsLookupOverride resolves host names in tests; see ReplaceDNS. If it is nil, the real DNS is
// used.
var dnsLookupOverride func(host string) []netip.Addr

// ReplaceDNS makes all clients in this process resolve host names with lookUp. Tests call it before
// they open a client. They can't use Config.Dialer for this, because a client with a Dialer does
// not track the IP addresses of a host name.
func ReplaceDNS(lookUp func(host string) []netip.Addr) { dnsLookupOverride = lookUp }

// inMemoryServers maps the address of each redlatchtest server to its dial function.
var inMemoryServers sync.Map // the values are func(context.Context) (net.Conn, error)

// ConnectTo makes all clients in this process call connect instead of dialling
// address, until forget is called. Config.Dialer is not enough for this, because the URL of a
// redlatchtest.Server must work with any configuration.
func ConnectTo(address string, connect func(context.Context) (net.Conn, error)) (forget func()) {
	inMemoryServers.Store(address, connect)
	return func() { inMemoryServers.Delete(address) }
}

// LookUpHost returns the IP addresses of a host name.
func LookUpHost(ctx context.Context, host string) ([]netip.Addr, error) {
	if dnsLookupOverride != nil {
		return dnsLookupOverride(host), nil
	}
	return net.DefaultResolver.LookupNetIP(traceDNSLookups(ctx, ctx), "ip", host)
}

// IsIP reports whether host is an IP address rather than a name.
func IsIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// DialNet dials with d, unless a test has called ConnectTo or
// ReplaceDNS.
func DialNet(ctx context.Context, d *net.Dialer, family, address string) (net.Conn, error) {
	if connect, ok := inMemoryServers.Load(address); ok {
		return connect.(func(context.Context) (net.Conn, error))(ctx)
	}
	host, port, err := net.SplitHostPort(address)
	if dnsLookupOverride != nil && err == nil && !IsIP(host) {
		found := dnsLookupOverride(host)
		if len(found) == 0 {
			return nil, fmt.Errorf("no such host: %s", host)
		}
		address = net.JoinHostPort(found[0].String(), port)
	}
	return d.DialContext(ctx, family, address)
}
