package topology

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/lua"
)

const (
	// colocationKeys is how many keys a probe writes. A proxy with two equal servers passes one probe
	// in eight million.
	colocationKeys = 24
	// colocationInterval is the time between two probes. A proxy can get more servers, and an ACL can
	// change.
	colocationInterval = 5 * time.Minute
	// colocationRetry is the delay after a probe that has had no result.
	colocationRetry = 10 * time.Second
)

var errSplitKeys = errors.New("a key that a script has written was not found, so the address seems to split keys among servers")

// colocation is the evidence that all keys of a node are on one server.
type colocation struct {
	probing sync.Once // starts watchColocation
	proven  atomic.Bool

	mu   sync.Mutex       // guards the rest
	last *colocationProbe // the latest probe that has ended; nil: none
	next *colocationProbe // the probe that is running or planned; nil before the first call
}

// colocationProbe is one run of probeColocation.
type colocationProbe struct {
	wanted chan struct{} // capacity one: a call waits, so the probe begins without its delay
	done   chan struct{} // closed when err is set
	err    error
}

// advance plans another probe, and makes the planned probe the last.
func (c *colocation) advance() *colocationProbe {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = c.next
	c.next = &colocationProbe{wanted: make(chan struct{}, 1), done: make(chan struct{})}
	return c.next
}

// request returns the probe for which a call should wait, or nil. Calls repeat only a probe that
// has found no working master, as during a failover. A probe that has hung or broken the connection
// might do so for each call.
func (c *colocation) request() *colocationProbe {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil && !foundNoMaster(c.last.err) {
		return nil
	}
	select {
	case c.next.wanted <- struct{}{}:
	default:
	}
	return c.next
}

func foundNoMaster(err error) bool { return conn.NotSent(err) || reply.Of(err).LayoutChanged() }

// keysAreColocated reports whether the last probe with a result has passed. The first call starts
// the probes, so a client without multi-locks sends none.
func (n *Node) keysAreColocated() bool {
	proven := n.colocation.proven.Load()
	n.colocation.probing.Do(func() {
		first := n.colocation.advance()
		n.spawn(func() { n.watchColocation(first) })
	})
	return proven
}

// watchColocation probes until the node is closed. An outage leaves the last result in force:
// otherwise an overloaded server would get a script for each member of each multi-lock.
func (n *Node) watchColocation(probe *colocationProbe) {
	for {
		delay := colocationInterval
		err := n.probeColocation()
		r := reply.Of(err)
		switch {
		case err == nil:
			n.colocation.proven.Store(true)
		case errors.Is(err, errSplitKeys), r.Is() && !r.Passing():
			n.colocation.proven.Store(false)
			n.topology.log.Info("multi-locks send a script for each member, unless their names have a common hash tag",
				"server", n.address, "reason", err)
		default:
			delay = colocationRetry
		}
		probe.err = err
		next := n.colocation.advance()
		close(probe.done)
		probe = next
		select {
		case <-time.After(delay):
		case <-probe.wanted:
		case <-n.Server.Life().Done():
			return
		}
	}
}

// probeColocation writes keys with different hash tags by one script, and deletes each by a command
// of its own. A proxy routes each DEL by its key, and misses the keys that the script has written
// to another server.
func (n *Node) probeColocation() error {
	if !n.isMaster() {
		return conn.ErrNoMaster
	}
	timeout := n.topology.cfg.Timeout
	ctx, cancel := context.WithTimeout(n.Server.Life(), timeout)
	defer cancel()
	link, err := n.Server.Conn(ctx)
	if err != nil {
		return err
	}
	names := n.topology.probeNames() // the documented ACL rules allow these
	keys := make([]string, colocationKeys)
	deletes := make([]rueidis.Completed, len(keys))
	for i := range keys {
		// The random part keeps clients apart, and spreads the keys even under a weak hash function.
		keys[i] = probeKey(names(i) + "-" + strconv.FormatUint(rand.Uint64(), 36))
		deletes[i] = link.B().Del().Key(keys[i]).Build()
	}
	// The keys outlive the probe, so that a slow server does not look like a proxy.
	if _, err := lua.Run(ctx, link, lua.MarkKeys(keys, 2*timeout)); err != nil {
		return err
	}
	for _, result := range link.DoMulti(ctx, deletes...) {
		found, err := result.AsBool()
		if err != nil {
			return err
		}
		if !found {
			return errSplitKeys
		}
	}
	return nil
}
