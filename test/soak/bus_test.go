//go:build unix

package soak

import (
	"io"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// bus has the connections of a cluster's nodes to each other. Each node announces a port of the bus
// in place of its own, so that the cluster can be divided. Clients still reach all nodes.
type bus struct {
	mu    sync.Mutex      // guards the rest
	apart map[string]bool // the ids of the nodes on one side; empty when all are connected
	links map[*busLink]bool
	ids   map[string]string // of the nodes, by their addresses
}

// busLink is a connection from the node with an id to the node at an address.
type busLink struct {
	from, to       string
	client, server net.Conn
}

// connectBus puts a bus between the nodes, and ends it with the test.
func connectBus(t testing.TB, nodes []*redistest.Node) *bus {
	t.Helper()
	b := &bus{links: make(map[*busLink]bool), ids: make(map[string]string)}
	for _, n := range nodes {
		_, text, err := net.SplitHostPort(n.Addr())
		require.NoError(t, err)
		port, err := strconv.Atoi(text)
		require.NoError(t, err)
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		b.identify(t, n)
		go b.accept(listener, n.Addr(), "127.0.0.1:"+strconv.Itoa(port+10_000))
		t.Cleanup(func() { assert.NoError(t, listener.Close()) })
		_, announced, err := net.SplitHostPort(listener.Addr().String())
		require.NoError(t, err)
		n.Do(t, "CONFIG", "SET", "cluster-announce-bus-port", announced)
		n.Do(t, "CONFIG", "REWRITE") // for its next start
	}
	return b
}

// identify notes the id that the node has now.
func (b *bus) identify(t testing.TB, n *redistest.Node) {
	t.Helper()
	id := n.Do(t, "CLUSTER", "MYID").Text()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ids[n.Addr()] = id
}

// accept ends when the listener is closed, and the connections end with the nodes.
func (b *bus) accept(listener net.Listener, to, target string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go b.serve(client, to, target)
	}
}

// serve passes on what two nodes say to each other, until they are separated.
func (b *bus) serve(client net.Conn, to, target string) {
	defer client.Close()
	// Each packet begins with a header, which has the id of its sender behind 40 bytes.
	header := make([]byte, 80)
	if _, err := io.ReadFull(client, header); err != nil {
		return
	}
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	l := &busLink{string(header[40:]), to, client, server}
	if !b.add(l) {
		return
	}
	defer b.remove(l)
	if _, err := server.Write(header); err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(client, server)
		_ = client.Close()
	}()
	_, _ = io.Copy(server, client)
}

// add is false if the two nodes are separated.
func (b *bus) add(l *busLink) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.apart[l.from] != b.apart[b.ids[l.to]] {
		return false
	}
	b.links[l] = true
	return true
}

func (b *bus) remove(l *busLink) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.links, l)
}

// divide separates some nodes from all others. Without any, all are connected again.
func (b *bus) divide(ids ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.apart = make(map[string]bool)
	for _, id := range ids {
		b.apart[id] = true
	}
	for l := range b.links {
		if b.apart[l.from] != b.apart[b.ids[l.to]] {
			_ = l.client.Close()
			_ = l.server.Close()
		}
	}
}
