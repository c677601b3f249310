package topology

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/replication"
)

const (
	// doubtLasts is for how long an address is checked after the last doubt, less and less often,
	// unless a check settles the doubt. An address can move long after the promotion.
	doubtLasts = 5 * time.Minute
	// checkPatience is for how long a check that gets no answer delays the next check.
	checkPatience = time.Second
	// checkEvery is how often an address is checked without a doubt.
	checkEvery = time.Minute
	// lastReplies is for how long a replaced node keeps its connections, so that requests in flight
	// get their replies.
	lastReplies = time.Second
)

// followsAddress reports whether the node's address is the client's only way to find a master.
func (n *Node) followsAddress() bool {
	switch servers := n.topology.cfg.Servers; servers.Mode() {
	case config.ModeSingle, config.ModeMasterSlave:
		return n.address == servers.Addresses()[0].Addr
	default:
		return servers.Mode() == config.ModeReplicated
	}
}

// recheckMaster says that the node may not be the master any more. It never blocks.
func (n *Node) recheckMaster() {
	n.topology.RequestRefresh()
	if n.followsAddress() {
		n.monitor.requestCheck()
	}
}

// addressMonitor checks where a node's address leads, by opening new connections to it. Behind one
// address, that is the only way to notice a failover. Each node has its own monitor.
type addressMonitor struct {
	node      *Node
	requested chan struct{} // capacity one: the address may lead to another server
	started   sync.Once     // starts run at the first request

	mu        sync.Mutex    // guards nextCheck
	nextCheck chan struct{} // closed when the next check to begin has ended; nil if nobody waits for it
}

// requestCheck has the node's address checked soon. It never blocks.
func (m *addressMonitor) requestCheck() {
	m.started.Do(func() { m.node.spawn(m.run) })
	select {
	case m.requested <- struct{}{}:
	default:
	}
}

// run is the goroutine that checks the node's address. The pauses grow to maxGap while
// doubts keep coming, and beyond that after the last doubt.
func (m *addressMonitor) run() {
	n := m.node
	var first, last time.Time // of the doubts
	var again <-chan time.Time
	for {
		select {
		case <-m.requested:
			if time.Since(last) > troubleLasts {
				first = time.Now()
			}
			last = time.Now()
		case <-again:
		case <-n.Server.Life().Done():
			return
		}
		if !conn.Sleep(n.Server.Life(), min(max(time.Since(first)/4, minGap), maxGap)) || n.isReplaced() {
			return
		}
		met, err := m.check(checkPatience, forCheck)
		settled := !n.isMaster() || err == nil && !met.Replica && !n.Writes.ReplicaList().Incomplete
		if again = nil; !settled && time.Since(last) < doubtLasts {
			again = time.After(time.Since(last)/8 - maxGap)
		}
	}
}

// checkRegularly is the goroutine that checks a configured address without a doubt. An address can
// move while the old master stays well, and new clients would then lock elsewhere for good.
func (m *addressMonitor) checkRegularly() {
	t, address := m.node.topology, m.node.address
	for conn.Sleep(t.life, checkEvery) {
		_, _ = t.node(address, asDataServer).monitor.check(checkPatience, forCheck) // the check acts on what it finds
	}
}

// check makes a new connection to each host of the node's address, and lets admit judge the
// server there. It succeeds if a host leads to the node's own process, or to a successor.
// Connections that take longer than patience are still judged afterwards.
func (m *addressMonitor) check(patience time.Duration, why purpose) (layout.Identity, error) {
	n := m.node
	m.mu.Lock()
	if m.nextCheck != nil {
		defer close(m.nextCheck)
		m.nextCheck = nil
	}
	m.mu.Unlock()
	ctx, cancel := context.WithTimeout(n.Server.Life(), patience)
	defer cancel()
	hosts := n.hosts(ctx)
	results := make(chan dialled, len(hosts))
	for _, host := range hosts {
		n.spawn(func() { results <- m.checkHost(host, why) })
	}
	best := dialled{err: conn.ErrSilent}
	for range hosts {
		select {
		case d := <-results:
			if errors.Is(d.err, replication.ErrRerouted) {
				return d.identity, nil
			}
			if best.err != nil && (d.err == nil || !errors.Is(best.err, errRival)) {
				best = d
			}
		case <-ctx.Done():
		}
	}
	if errors.Is(best.err, errRival) {
		n.noteRival()
	}
	return best.identity, best.err
}

// checkHost is check for one host. The connection in its result is closed. After a rival it
// connects once more at once: clients that check in step could each get the same server of a round
// robin every time.
func (m *addressMonitor) checkHost(host string, why purpose) dialled {
	n := m.node
	for try := 1; ; try++ {
		d := n.dialHost(n.Server.Life(), host, true)
		if d.err != nil {
			return d
		}
		d.err = n.admit(d.link.Client, d.identity, why)
		d.link.Close()
		if !errors.Is(d.err, errRival) || try == 2 {
			return d
		}
	}
}

// awaitCheck has the node's address checked, and waits for that until ctx ends.
func (m *addressMonitor) awaitCheck(ctx context.Context) {
	m.mu.Lock()
	if m.nextCheck == nil {
		m.nextCheck = make(chan struct{})
	}
	done := m.nextCheck
	m.mu.Unlock()
	m.requestCheck()
	select {
	case <-done:
	case <-m.node.replaced:
	case <-m.node.Server.Life().Done():
	case <-ctx.Done():
	}
}
