package conn

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
)

// addressesOf is what ReplaceDNS has set; nil for the DNS.
var addressesOf func(host string) []netip.Addr

// ReplaceDNS has every topology look up names with a function. It is for tests, which call it
// before they open a client. A Config.Dialer would not do: with one, the client does not follow the
// hosts of a name.
func ReplaceDNS(lookUp func(host string) []netip.Addr) { addressesOf = lookUp }

// inMemory has the servers of package redlatchtest, by address.
var inMemory sync.Map // of func(context.Context) (net.Conn, error)

// ConnectTo has every topology connect to an address with a function, until forget is called. A
// Config.Dialer would not do: the URL of a redlatchtest.Server must work in any configuration.
func ConnectTo(address string, connect func(context.Context) (net.Conn, error)) (forget func()) {
	inMemory.Store(address, connect)
	return func() { inMemory.Delete(address) }
}

// LookUp finds the addresses of a host.
func LookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	if addressesOf != nil {
		return addressesOf(host), nil
	}
	return net.DefaultResolver.LookupNetIP(traceLookups(ctx, ctx), "ip", host)
}

// IsIP says whether a host is a number and no name.
func IsIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// dialNet connects by the dialer, which knows only the DNS.
func dialNet(ctx context.Context, d *net.Dialer, family, address string) (net.Conn, error) {
	if connect, ok := inMemory.Load(address); ok {
		return connect.(func(context.Context) (net.Conn, error))(ctx)
	}
	host, port, err := net.SplitHostPort(address)
	if addressesOf != nil && err == nil && !IsIP(host) {
		found := addressesOf(host)
		if len(found) == 0 {
			return nil, fmt.Errorf("no such host: %s", host)
		}
		address = net.JoinHostPort(found[0].String(), port)
	}
	return d.DialContext(ctx, family, address)
}
