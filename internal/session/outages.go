package session

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redlatch/redlatch/internal/chans"
	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/topology"
)

const (
	// outageSummaryInterval is the interval between the log lines about a continuing outage.
	summaryEvery = 30 * time.Second
	// recoveryPeriod is how long a server must work without a failure before its outage is logged as
	// over. The delay merges intermittent failures into one outage. It also gives the client time to
	// find out which holds were lost, because the log line states their number.
	recoveryPeriod = 2 * time.Second

	outageGoesOn = "an outage goes on"
	// noMasterAddress stands in for a server's address in the log if a key has no known master.
	noMaster = "(no master)"
)

// OutageLog merges all failures at one master into one outage, to keep the log short. It logs each
// outage's beginning, a summary at intervals, and the outage's end. Its methods never block, and
// may be called with the client's mutex held.
type Outages struct {
	session   *Session
	reviewNow chan struct{} // wakes watchMasters when an outage or an overload begins; capacity one
	anyOutage atomic.Bool   // true if outageByAddress is not empty; lets successful requests skip mu

	mu        sync.Mutex
	byAddress map[string]*outage // the current outages by server address; guarded by mu
}

type outageState uint8

const (
	outageFailing     outageState = iota // requests fail, but the server may still be reachable
	outageUnreachable                    // the latest probe of the server got no reply
	outageRecovering                     // the server works again or was replaced; no failure since
)

// outage records the current outage of one server. Its instants come from Session.Now.
type outage struct {
	state          outageState
	since          clock.Instant // when the outage entered its current state
	began          clock.Instant // when the first failure was recorded
	logged         clock.Instant // when the outage was last logged
	err            error         // the latest failure; nil if nothing has failed since the last summary
	key            string        // the Redis key of the latest failed request
	warnedKinds    []string      // the kinds ("locks", "permits") whose failed renewal was already logged
	failedAttempts int           // number of failed attempts to acquire
	lostHolds      int           // number of holds lost during the outage
}

func (o *outage) enter(state outageState, now clock.Instant) {
	if o.state != state {
		o.state = state
		o.since = now
	}
}

func addressOf(n *topology.Node) string {
	if n == nil {
		return noMaster
	}
	return n.Address()
}

// RecordRenewalResult records the result of renewals at the master of key. err is nil if all
// succeeded. holdKind is "locks" or "permits", and each kind gets one warning per outage.
func (a *Outages) RecordRenewals(key, holdKind string, failedHolds int, err error) {
	if err == nil || a.session.Life.Err() != nil {
		a.recordSuccess(key)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.warnUnrenewedLocked(a.requestFailedLocked(key, err), holdKind, failedHolds)
}

// RecordOverdueRenewals records renewals that have passed their timeout and still await their
// replies. Their connection delivers other replies, so the master needs no probe.
func (a *Outages) RecordOverdue(key, holdKind string, overdueHolds int, err error) {
	n := a.session.Servers.Master(key)
	if overdueHolds == 0 || n == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.warnUnrenewedLocked(a.failedLocked(n.Address(), err), holdKind, overdueHolds)
}

func (a *Outages) warnUnrenewedLocked(o *outage, holdKind string, failedHolds int) {
	if !slices.Contains(o.warnedKinds, holdKind) {
		o.warnedKinds = append(o.warnedKinds, holdKind)
		a.session.Log.Warn(holdKind+" could not be renewed; retrying until their leases expire",
			holdKind, failedHolds, "error", o.err)
	}
}

// recordAcquireResult records the result of an attempt to acquire key. err is nil after a normal
// reply.
func (a *Outages) recordAttempt(key string, err error) {
	// A server that grants nothing because it has just restarted (Config.RestartDelay) is reachable,
	// so it counts as working. Package topology logs that delay.
	if err == nil || conn.AsRestartDelay(err) != nil {
		a.recordSuccess(key)
		return
	}
	// A cancelled call or a permanent error is not an outage. Each caller gets such an error itself.
	if errors.Is(err, context.Canceled) || !fault.WaitingHelps(reqerr.Describe(err)) {
		return
	}
	// A broken connection is not an outage yet. Make keepMasterConnected reconnect, which will show
	// whether the server is down.
	if reqerr.ConnectionBroke(err) {
		if n := a.session.Servers.Master(key); n != nil {
			n.Server.RequestProbe()
		}
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	o := a.requestFailedLocked(key, err)
	o.failedAttempts++
}

// recordFailedRequestLocked records a failed request in the outage of key's master, and returns
// that outage. If the master did not reply, it also makes keepMasterConnected probe the master.
func (a *Outages) requestFailedLocked(key string, err error) *outage {
	n := a.session.Servers.Master(key)
	o := a.failedLocked(addressOf(n), err)
	o.key = key
	replied := reply.Of(err).IsReply() || errors.Is(err, fault.ErrNotReplicated)
	if n != nil && !replied && o.state != outageUnreachable {
		n.Server.RequestProbe()
	}
	return o
}

// recordFailureLocked records err in the outage of the server at address, and returns that outage.
// The first failure creates the outage, and logs its beginning.
func (a *Outages) failedLocked(address string, err error) *outage {
	o := a.byAddress[address]
	now := a.session.Now()
	err = reqerr.Describe(err)
	if o == nil {
		o = &outage{began: now, since: now, logged: now}
		a.byAddress[address] = o
		a.anyOutage.Store(true)
		a.session.Log.Warn("an outage has begun", "server", address, "error", err)
		chans.Notify(a.reviewNow)
	}
	o.err = err
	if o.state == outageRecovering {
		o.enter(outageFailing, now)
	}
	return o
}

// recordSuccess records a successful request to the master of key, which may end an outage.
func (a *Outages) recordSuccess(key string) {
	a.updateOutage(key, func(n *topology.Node, o *outage) {
		if o.state == outageUnreachable {
			// Wake keepMasterConnected, and let it change the outage's state. When it finds that an
			// unreachable master is back, it also verifies the holds on that master.
			n.Server.RequestProbe()
		} else {
			o.enter(outageRecovering, a.session.Now())
		}
	})
}

// RecordLostHold counts a lost hold in the outage of key's master. It does nothing unless cause is
// fault.ErrLost and the master has an outage.
func (a *Outages) RecordLoss(key string, cause error) {
	if errors.Is(cause, fault.ErrLost) {
		a.updateOutage(key, func(_ *topology.Node, o *outage) { o.lostHolds++ })
	}
}

// updateOutage calls updateLocked, with a.mu held, if the master of key has an outage.
func (a *Outages) updateOutage(key string, updateLocked func(*topology.Node, *outage)) {
	if !a.anyOutage.Load() {
		return
	}
	n := a.session.Servers.Master(key)
	a.mu.Lock()
	defer a.mu.Unlock()
	if o := a.byAddress[addressOf(n)]; o != nil {
		updateLocked(n, o)
	}
}

// recordProbeResult records the result of a PING to master n. It reports whether n was unreachable
// before and has now replied.
func (a *Outages) recordProbe(n *topology.Node, err error) (cameBack bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch o := a.byAddress[n.Address()]; {
	case err != nil:
		a.failedLocked(n.Address(), err).enter(outageUnreachable, a.session.Now())
	case o != nil && o.state == outageUnreachable:
		o.enter(outageRecovering, a.session.Now())
		return true
	}
	return false
}

// unreachableMasters returns the sorted addresses of the masters that have been unreachable for
// minDuration or longer.
func (a *Outages) unreachable(minDuration time.Duration) (addresses []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for address, o := range a.byAddress {
		if o.state == outageUnreachable && a.session.Now().Sub(o.since) >= minDuration {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// logProgressAndPrune logs and removes the outages that are over, and logs the summaries that are
// due. It reports whether any outage remains.
func (a *Outages) review() (anyOutageRemains bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.session
	now := s.Now()
	for address, o := range a.byAddress {
		replaced := a.masterReplaced(address, o)
		if replaced {
			o.enter(outageRecovering, now)
		}
		switch {
		case o.state == outageRecovering && now.Sub(o.since) >= recoveryPeriod:
			s.Log.Info("an outage is over", append(o.logAttrs(address, o.since), "replaced", replaced)...)
			delete(a.byAddress, address)
		case o.err != nil && now.Sub(o.logged) >= summaryEvery:
			s.Log.Warn(outageGoesOn, append(o.logAttrs(address, now), "error", o.err)...)
			o.logged = now
			o.err = nil
		}
	}
	a.anyOutage.Store(len(a.byAddress) > 0)
	return len(a.byAddress) > 0
}

// masterReplaced reports whether a different master now serves the keys that the outage affected.
func (a *Outages) masterReplaced(address string, o *outage) bool {
	servers := a.session.Servers
	if address == noMaster {
		return servers.Master(o.key) != nil
	}
	return !slices.ContainsFunc(servers.Masters(), func(n *topology.Node) bool { return n.Address() == address })
}

func (o *outage) logAttrs(address string, until clock.Instant) []any {
	lasted := until.Sub(o.began).Round(time.Millisecond)
	return []any{"server", address, "lasted", lasted, "lost_holds", o.lostHolds, "failed_attempts", o.failedAttempts}
}
