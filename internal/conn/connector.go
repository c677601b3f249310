package conn

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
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

// ErrSilent is what requests fail with at once while a server is silent.
var ErrSilent = errors.New("the server does not answer")

// errNoOtherHost ends an attempt of [connector.tryAnotherHost] that found nothing better.
var errNoOtherHost = errors.New("the server has refused a connection, and no other host of its name leads to it")

// connector keeps one connection to a server. When that one falls silent, a second one is made
// beside it, and takes its place as soon as the server answers there.
type connector struct {
	server     *Server
	dial       DialFunc
	leader     *connector     // this one connects to the same host as that; nil: to where the name leads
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
	leaving  *Conn         // the current one, if only another host of the same master is wanted
	done     chan struct{} // closed when conn or err is there
	conn     *Conn
	err      error
}

// DialFunc makes a connection, which ends with life. host is the one to connect to when the node's
// name may lead elsewhere; empty: any. alone is as in [wire].
type DialFunc func(life context.Context, host string, alone bool) (*Conn, error)

func (c *connector) init(s *Server, dial DialFunc, alone bool, maxSilence time.Duration) {
	c.server, c.dial, c.alone, c.maxSilence = s, dial, alone, maxSilence
}

// host is where the open connection leads to; empty: there is none, or it has no address.
func (c *connector) host() string {
	if c == nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil || c.current.Ended() {
		return ""
	}
	return c.current.host()
}

// onTheRightHost is false when the leader has gone to another host since.
func (c *connector) onTheRightHost(conn *Conn) bool {
	host := c.leader.host()
	return host == "" || host == conn.host()
}

// dialTheRightHost lets the leader connect first, so that only one of them asks for the
// name. Two answers could differ.
func (c *connector) dialTheRightHost() (*Conn, error) {
	host := c.leader.host()
	if c.leader != nil && host == "" {
		first, err := c.leader.conn(urgent{c.server.life})
		if err != nil {
			return nil, errors.Unwrap(err) // the caller makes it a NotSentError again
		}
		host = first.host()
	}
	conn, err := c.dial(c.server.life, host, c.alone)
	if err != nil && c.leader != nil && c != &c.server.lone { // a lone request can use the shared connection
		c.leader.tryAnotherHost(host)
	}
	return conn, err
}

// tryAnotherHost is called when a further connection to a host has failed: a proxy refuses them
// while it is being stopped. If the name has another host that leads to the same master, the
// connector moves there. Until then, the current connection is used. It needs no pauses, because
// its callers make them between their own attempts.
func (c *connector) tryAnotherHost(host string) {
	if name, _, _ := net.SplitHostPort(c.server.address); host == "" || IsIP(name) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed && c.attempt == nil && c.current.host() == host {
		c.startLocked(&attempt{leaving: c.current})
	}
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
	return !c.closed && c.current != nil && c.current.answers(c.maxSilence) && c.onTheRightHost(c.current)
}

// begin returns the connection, if it answers, or why there is none now, or an attempt to wait for.
func (c *connector) begin(ctx context.Context) (*attempt, *Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return nil, nil, c.server.NotSent(ErrRetired)
	case c.usableLocked() && (!c.current.suspect() || c.failed != nil && time.Now().Before(c.later)):
		return nil, c.current, nil
	case ctx.Err() != nil:
		return nil, nil, c.server.NotSent(EndOf(ctx))
	case c.attempt != nil && c.attempt.leaving == nil: // a look for another host can hang
	case c.failed != nil && (time.Now().Before(c.again) || RankOf(ctx) != Urgent && time.Now().Before(c.later)):
		return nil, nil, c.failed
	default:
		c.startLocked(new(attempt))
	}
	if _, probe := ctx.(probing); !probe {
		c.attempt.wanted = true
	}
	return c.attempt, nil, nil
}

func (c *connector) startLocked(a *attempt) {
	a.began, a.failFast, a.done = time.Now(), c.took >= answerSoon, make(chan struct{})
	c.attempt = a
	lost := c.leader == nil && c.current != nil && c.failed == nil
	c.work.Go(func() {
		if lost && c.server.vanished != nil {
			defer time.AfterFunc(answerSoon, c.server.vanished).Stop()
		}
		c.connect(a)
	})
}

// dialFor can return a connection together with an error. The caller must close that one.
func (c *connector) dialFor(a *attempt) (*Conn, error) {
	conn, err := c.dialTheRightHost()
	if err == nil && a.leaving != nil && (conn.host() == a.leaving.host() || !c.server.sameMaster(a.leaving, conn)) {
		err = errNoOtherHost
	}
	return conn, err
}

func (c *connector) connect(a *attempt) {
	defer close(a.done)
	conn, err := c.dialFor(a)
	c.mu.Lock()
	if c.attempt == a {
		c.attempt = nil
	} else if err == nil { // a look for another host, which a needed attempt has replaced
		err = errNoOtherHost
	}
	unused := conn // what is not needed: the new connection, or the one before it
	if c.closed || c.server.life.Err() != nil {
		err = ErrRetired
	}
	if err == nil {
		conn.connector = c
		// After a look for another host, the master is known to be the same. A new node would ask for
		// the name again, and could get any server.
		if c.leader == nil && a.leaving == nil && c.current != nil && c.current.host() != conn.host() {
			c.work.Go(c.server.moved)
		}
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
