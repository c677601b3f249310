package session

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

const (
	// summaryEvery is how often an outage that goes on is logged.
	summaryEvery = 30 * time.Second
	// overAfter is how long a server must work before its outage is logged as over. So one that fails
	// every other request has one outage, and the check of the holds has found what they cost.
	overAfter = 2 * time.Second

	outageGoesOn = "an outage goes on"
	// noMaster stands for the address of keys that no server has.
	noMaster = "(no master)"
)

// Outages keeps one account of each master's trouble, however many requests meet it: a line when it
// begins, a summary now and then, and a line when it is over. Its methods never block, and may be
// called with the session's mutex.
type Outages struct {
	session *Session
	begun   chan struct{} // capacity one: there is something to review
	some    atomic.Bool   // open is not empty; a client that is well takes no mutex here

	mu   sync.Mutex
	open map[string]*outage // by address; guarded by mu
}

type outageState uint8

const (
	failing     outageState = iota // requests fail, but the server may answer
	unreachable                    // it does not answer
	recovering                     // it has worked or was replaced, and nothing has failed since
)

// outage is that of one server. Times are those of the session.
type outage struct {
	state        outageState
	since        clock.Instant // in that state
	began        clock.Instant
	logged       clock.Instant
	err          error    // the last one since the last line; nil: there is nothing new to say
	key          string   // of the last request that failed
	unrenewed    []string // "locks" and "permits", once that was logged
	failed, lost int      // requests for locks, and holds
}

func (o *outage) enter(state outageState, now clock.Instant) {
	if o.state != state {
		o.state, o.since = state, now
	}
}

func addressOf(n *topology.Node) string {
	if n == nil {
		return noMaster
	}
	return n.Address()
}

// Renewed notes the outcome of the renewals of some "locks" or "permits" at the master of a key.
// failed is how many were not renewed, because of err.
func (a *Outages) Renewed(key, what string, failed int, err error) {
	if err == nil || a.session.Life.Err() != nil {
		a.worked(key)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if o := a.requestFailedLocked(key, err); !slices.Contains(o.unrenewed, what) {
		o.unrenewed = append(o.unrenewed, what)
		a.session.Log.Warn(what+" could not be renewed; tried again while they can be trusted", what, failed, "error", o.err)
	}
}

// asked notes the outcome of a request for a lock. What no waiting can mend is no outage: each
// caller gets that error.
func (a *Outages) asked(key string, err error) {
	switch {
	case err == nil, conn.Young(err) != nil: // the delay has a log line of its own
		a.worked(key)
	case errors.Is(err, context.Canceled), !fault.WaitingHelps(fault.Describe(err)):
	case fault.ConnectionBroke(err): // the next connection shows whether it is an outage
		if n := a.session.Servers.Master(key); n != nil {
			n.Doubt()
		}
	default:
		a.mu.Lock()
		defer a.mu.Unlock()
		a.requestFailedLocked(key, err).failed++
	}
}

func (a *Outages) requestFailedLocked(key string, err error) *outage {
	n := a.session.Servers.Master(key)
	o := a.failedLocked(addressOf(n), err)
	o.key = key
	answered := reply.Of(err).Is() || errors.Is(err, fault.ErrNotReplicated)
	if n != nil && !answered && o.state != unreachable {
		n.Doubt()
	}
	return o
}

// failedLocked begins an outage, unless there is one.
func (a *Outages) failedLocked(address string, err error) *outage {
	o, now := a.open[address], a.session.Now()
	if err = fault.Describe(err); o == nil {
		o = &outage{began: now, since: now, logged: now}
		a.open[address] = o
		a.some.Store(true)
		a.session.Log.Warn("an outage has begun", "server", address, "error", err)
		Notify(a.begun)
	}
	if o.err = err; o.state == recovering {
		o.enter(failing, now)
	}
	return o
}

func (a *Outages) worked(key string) {
	a.ifOpen(key, func(n *topology.Node, o *outage) {
		if o.state == unreachable { // its watcher ends that, and has the holds checked
			n.Doubt()
		} else {
			o.enter(recovering, a.session.Now())
		}
	})
}

// Ended counts a hold that has ended for a reason, if that is a loss during an outage.
func (a *Outages) Ended(key string, why error) {
	if errors.Is(why, fault.ErrLost) {
		a.ifOpen(key, func(_ *topology.Node, o *outage) { o.lost++ })
	}
}

// ifOpen calls noteLocked if the master of a key has an outage.
func (a *Outages) ifOpen(key string, noteLocked func(*topology.Node, *outage)) {
	if !a.some.Load() {
		return
	}
	n := a.session.Servers.Master(key)
	a.mu.Lock()
	defer a.mu.Unlock()
	if o := a.open[addressOf(n)]; o != nil {
		noteLocked(n, o)
	}
}

// reached notes whether a master answers. back says that it did not before.
func (a *Outages) reached(n *topology.Node, err error) (back bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch o := a.open[n.Address()]; {
	case err != nil:
		a.failedLocked(n.Address(), err).enter(unreachable, a.session.Now())
	case o != nil && o.state == unreachable:
		o.enter(recovering, a.session.Now())
		return true
	}
	return false
}

// unreachable are the masters that have not answered for some time, in order.
func (a *Outages) unreachable(atLeast time.Duration) (addresses []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for address, o := range a.open {
		if o.state == unreachable && a.session.Now().Sub(o.since) >= atLeast {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// review logs the summaries and the ends that are due, and says whether outages are left.
func (a *Outages) review() (left bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s, now := a.session, a.session.Now()
	for address, o := range a.open {
		replaced := a.replaced(address, o)
		if replaced {
			o.enter(recovering, now)
		}
		switch {
		case o.state == recovering && now.Sub(o.since) >= overAfter:
			s.Log.Info("an outage is over", append(o.account(address, o.since), "replaced", replaced)...)
			delete(a.open, address)
		case o.err != nil && now.Sub(o.logged) >= summaryEvery:
			s.Log.Warn(outageGoesOn, append(o.account(address, now), "error", o.err)...)
			o.logged, o.err = now, nil
		}
	}
	a.some.Store(len(a.open) > 0)
	return len(a.open) > 0
}

// replaced says whether another server has the keys now.
func (a *Outages) replaced(address string, o *outage) bool {
	servers := a.session.Servers
	if address == noMaster {
		return servers.Master(o.key) != nil
	}
	return !slices.ContainsFunc(servers.Masters(), func(n *topology.Node) bool { return n.Address() == address })
}

func (o *outage) account(address string, until clock.Instant) []any {
	return []any{"server", address, "lasted", (until.Sub(o.began)).Round(time.Millisecond), "lost_holds", o.lost, "failed_attempts", o.failed}
}
