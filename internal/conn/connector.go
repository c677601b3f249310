package conn

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// maxPause is the longest pause after an attempt to connect that failed. A pause is as long as
	// the attempt took, so a server that refuses is asked again soon, and a frozen one seldom.
	maxPause = time.Second
	// leastPause is the shortest pause. A random time of up to the same length is added. So a fleet
	// of clients does not keep a server busy that refuses all. Renewals and releases do not wait for
	// it: they have a pace of their own, and need the server as soon as it is back.
	leastPause = 25 * time.Millisecond
	// answerSoon is how long a request waits for a new connection when the last attempt got no
	// answer.
	answerSoon = 250 * time.Millisecond
)

// connector keeps one connection to a server. When that one falls silent, a second one is made
// beside it, and takes its place as soon as the server answers there.
type connector struct {
	server     *Server
	dial       DialFunc
	leader     *connector     // connects first, and so chooses the server; nil for the leader itself
	alone      bool           // as in wire
	maxSilence time.Duration  // for how long a server that was asked may be silent
	work       sync.WaitGroup // its goroutines, which end with the node's life

	mu      sync.Mutex    // guards the rest; it is never held while connecting
	current *Conn         // nil: none yet
	retired []*Conn       // those before it that may still be open
	attempt *attempt      // to connect, on its way
	failed  error         // how the last attempt ended; nil: with a connection, which ends the pauses
	took    time.Duration // how long that was
	again   time.Time     // when the next one may begin for a renewal or a release
	later   time.Time     // when it may begin for any other request
	closed  bool
}

// attempt is one attempt to connect, which many requests may wait for.
type attempt struct {
	began    time.Time
	failFast bool          // nobody waits for long, since the one before got no answer
	wanted   bool          // a request has waited for it, and not only Reach; guarded by connector.mu
	done     chan struct{} // closed when conn or err is there
	conn     *Conn
	err      error
}

// DialFunc makes a connection, which ends with life. alone is as in [wire], and is false only for
// the connection that requests share. The function must see to it that all connections reach the
// same server.
type DialFunc func(life context.Context, alone bool) (*Conn, error)

func (c *connector) init(s *Server, dial DialFunc, alone bool, maxSilence time.Duration) {
	c.server, c.dial, c.alone, c.maxSilence = s, dial, alone, maxSilence
}

// isOpen reports whether there is a connection that has not ended.
func (c *connector) isOpen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current != nil && !c.current.Ended()
}

// dialAfterLeader lets the leader connect first, so that a new connection can be compared with the
// leader's.
func (c *connector) dialAfterLeader() (*Conn, error) {
	if c.leader == nil {
		return c.dial(c.server.lookups.attach(c.server.life), c.alone)
	}
	if !c.leader.isOpen() {
		if _, err := c.leader.conn(AsUrgent(c.server.life)); err != nil {
			return nil, errors.Unwrap(err) // the caller makes it a NotSentError again
		}
	}
	return c.dial(c.server.life, c.alone)
}

// conn gives the connection, and makes one where there is none that answers. ctx bounds the wait
// and not the connecting, which others may wait for too. Its errors are [NotSentError].
func (c *connector) conn(ctx context.Context) (*Conn, error) {
	dismissal := c.server.dismissal.Load()
	a, conn, err := c.begin(ctx)
	if a == nil {
		return conn, err
	}
	wait := ctx
	if a.failFast {
		var cancel context.CancelFunc
		wait, cancel = context.WithDeadline(ctx, a.began.Add(answerSoon))
		defer cancel()
	}
	select {
	case <-a.done:
		if a.err != nil {
			return c.currentOr(a.err)
		}
		return a.conn, nil
	case <-dismissal.done:
		return nil, c.server.NotSent(dismissal.why)
	case <-wait.Done():
		if ctx.Err() != nil {
			return nil, c.server.NotSent(EndOf(ctx))
		}
		return c.currentOr(c.server.NotSent(ErrSilent))
	}
}

// currentOr is for a request that got no new connection, because of err. One that is only suspect
// is better than none: the server may take no further ones.
func (c *connector) currentOr(err error) (*Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.usableLocked() {
		return c.current, nil
	}
	return nil, err
}

func (c *connector) usableLocked() bool {
	return !c.closed && c.current != nil && c.current.usable(c.maxSilence)
}

// begin returns the connection, if it answers, or why there is none now, or an attempt to wait for.
func (c *connector) begin(ctx context.Context) (*attempt, *Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return nil, nil, c.server.NotSent(ErrRetired)
	case c.usableLocked() && (!c.current.suspect() || c.failed != nil && time.Now().Before(c.later)):
		if c.leader == nil {
			c.server.lookups.reset()
		}
		return nil, c.current, nil
	case ctx.Err() != nil:
		return nil, nil, c.server.NotSent(EndOf(ctx))
	case c.attempt != nil:
	case c.failed != nil && (time.Now().Before(c.again) || PriorityOf(ctx) == Normal && time.Now().Before(c.later)):
		return nil, nil, c.failed
	default:
		c.startLocked()
	}
	if ctx.Value(probeKey{}) == nil {
		c.attempt.wanted = true
	}
	return c.attempt, nil, nil
}

func (c *connector) startLocked() {
	a := &attempt{began: time.Now(), failFast: c.took >= answerSoon, done: make(chan struct{})}
	c.attempt = a
	lost := c.leader == nil && c.current != nil && c.failed == nil
	c.work.Go(func() {
		if lost && c.server.vanished != nil {
			defer time.AfterFunc(answerSoon, c.server.vanished).Stop()
		}
		c.connect(a)
	})
}

func (c *connector) connect(a *attempt) {
	defer close(a.done)
	conn, err := c.dialAfterLeader()
	c.mu.Lock()
	c.attempt = nil
	unused := conn // what is not needed: the new connection, or the one before it
	if c.closed || c.server.life.Err() != nil {
		err = ErrRetired
	}
	if err == nil {
		conn.connector = c
		a.conn, unused, c.current = conn, c.current, conn
		c.retired = slices.DeleteFunc(c.retired, (*Conn).Ended)
		if unused != nil {
			c.retired = append(c.retired, unused)
		}
		c.failed, c.took = nil, 0
		c.announce(conn)
	} else if a.err = c.server.NotSent(err); a.wanted { // otherwise it must not delay a needed attempt
		c.failed, c.took = a.err, time.Since(a.began)
		c.again = time.Now().Add(min(c.took, maxPause))
		c.later = time.Now().Add(min(max(c.took, leastPause+rand.N(leastPause)), maxPause))
	}
	c.mu.Unlock()
	if unused != nil {
		unused.retire()
	}
}

// close ends all connections. An attempt to connect ends with life, which must be over.
func (c *connector) close() {
	c.mu.Lock()
	c.closed = true
	all := c.retired
	if c.current != nil {
		all = append(all, c.current)
	}
	c.mu.Unlock()
	for _, conn := range all {
		conn.Close()
	}
	c.work.Wait()
}
