package delay

import (
	"context"
	"fmt"
	"net"
	"time"
)

// Network puts several servers at the same distance from a client. The client keeps the servers'
// real addresses and connects with Dial, so it can follow sentinels and cluster nodes.
type Network struct {
	roundTrip time.Duration
	proxies   map[string]*Process // by the server's address
}

// NewNetwork spawns a proxy for each server.
func NewNetwork(ctx context.Context, servers []string, roundTrip time.Duration) (*Network, error) {
	n := &Network{roundTrip: roundTrip, proxies: map[string]*Process{}}
	for _, server := range servers {
		proxy, err := Spawn(ctx, server, roundTrip, 0)
		if err != nil {
			n.Close()
			return nil, err
		}
		n.proxies[server] = proxy
	}
	return n, nil
}

// Dial connects to a server through its proxy. It first waits for one round trip, because a proxy
// cannot delay TCP's handshake.
func (n *Network) Dial(ctx context.Context, network, server string) (net.Conn, error) {
	proxy := n.proxies[server]
	if proxy == nil {
		return nil, fmt.Errorf("the network has no server at %s", server)
	}
	time.Sleep(n.roundTrip)
	return new(net.Dialer).DialContext(ctx, network, proxy.Address)
}

// Close ends the proxies.
func (n *Network) Close() {
	for _, proxy := range n.proxies {
		proxy.Close()
	}
}
