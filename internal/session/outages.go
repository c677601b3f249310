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
	outageSummaryInterval = 30 * time.Second
	// recoveryPeriod is how long a server must work without a failure before its outage is logged as
	// over. The delay merges intermittent failures into one outage. It also gives the client time to
	// find out which holds were lost, because the log line states their number.
	recoveryPeriod = 2 * time.Second

	ongoingOutageMessage = "an outage goes on"
	// noMasterAddress stands in for a server's address in the log if a key has no known master.
	noMasterAddress = "(no master)"
)

// OutageLog merges all failures at one master into one outage, to keep the log short. It logs each
// outage's beginning, a summary at intervals, and the outage's end. Its methods never block, and
// may be called with the client's mutex held.
type OutageLog struct {
	session        *Session
	wakeReviewLoop chan struct{} // wakes watchMasters when an outage or an overload begins; capacity one
	anyOutage      atomic.Bool   // true if outageByAddress is not empty; lets successful requests skip mu

	mu              sync.Mutex
	outageByAddress map[string]*outage // the current outages by server address; guarded by mu
}

type outageState uint8

const (
	outageFailing     outageState = iota // requests fail, but the server may still be reachable
	outageUnreachable                    // the latest probe of the server got no reply
	outageRecovering                     // the server works again or was replaced; no failure since
)

// outage records the current outage of one server. Its instants come from Session.Now.
type outage struct {
	state                   outageState
	stateChangedAt          clock.Instant // when the outage entered its current state
	beganAt                 clock.Instant // when the first failure was recorded
	lastLoggedAt            clock.Instant // when the outage was last logged
	lastErr                 error         // the latest failure; nil if nothing has failed since the last summary
	lastFailedKey           string        // the Redis key of the latest failed request
	kindsWithRenewalWarning []string      // the kinds ("locks", "permits") whose failed renewal was already logged
	failedAttempts          int           // number of failed attempts to acquire
	lostHolds               int           // number of holds lost during the outage
}

func (o *outage) enterState(state outageState, now clock.Instant) {
	if o.state != state {
		o.state = state
		o.stateChangedAt = now
	}
}

func addressOf(n *topology.Node) string {
	if n == nil {
		return noMasterAddress
	}
	return n.Address()
}

// RecordRenewalResult records the result of renewals at the master of key. err is nil if all
// succeeded. holdKind is "locks" or "permits", and each kind gets one warning per outage.
func (a *OutageLog) RecordRenewalResult(key, holdKind string, failedHolds int, err error) {
	if err == nil || a.session.LifetimeCtx.Err() != nil {
		a.recordSuccess(key)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.warnOfFailedRenewalsLocked(a.recordFailedRequestLocked(key, err), holdKind, failedHolds)
}

// RecordOverdueRenewals records renewals that have passed their timeout and still await their
// replies. Their connection delivers other replies, so the master needs no probe.
func (a *OutageLog) RecordOverdueRenewals(key, holdKind string, overdueHolds int, err error) {
	n := a.session.Servers.Master(key)
	if overdueHolds == 0 || n == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.warnOfFailedRenewalsLocked(a.recordFailureLocked(n.Address(), err), holdKind, overdueHolds)
}

func (a *OutageLog) warnOfFailedRenewalsLocked(o *outage, holdKind string, failedHolds int) {
	if !slices.Contains(o.kindsWithRenewalWarning, holdKind) {
		o.kindsWithRenewalWarning = append(o.kindsWithRenewalWarning, holdKind)
		a.session.Log.Warn(holdKind+" could not be renewed; retrying until their leases expire",
			holdKind, failedHolds, "error", o.lastErr)
	}
}

// recordAcquireResult records the result of an attempt to acquire key. err is nil after a normal
// reply.
func (a *OutageLog) recordAcquireResult(key string, err error) {
	// A server that grants nothing because it has just restarted (Config.RestartDelay) is reachable,
	// so it counts as working. Package topology logs that delay.
	if err == nil || conn.AsRestartDelay(err) != nil {
		a.recordSuccess(key)
		return
	}
	// A cancelled call or a permanent error is not an outage. Each caller gets such an error itself.
	if errors.Is(err, context.Canceled) || !fault.WaitingHelps(reqerr.ToCallerError(err)) {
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
	o := a.recordFailedRequestLocked(key, err)
	o.failedAttempts++
}

// recordFailedRequestLocked records a failed request in the outage of key's master, and returns
// that outage. If the master did not reply, it also makes keepMasterConnected probe the master.
func (a *OutageLog) recordFailedRequestLocked(key string, err error) *outage {
	n := a.session.Servers.Master(key)
	o := a.recordFailureLocked(addressOf(n), err)
	o.lastFailedKey = key
	replied := reply.FromError(err).IsReply() || errors.Is(err, fault.ErrNotReplicated)
	if n != nil && !replied && o.state != outageUnreachable {
		n.Server.RequestProbe()
	}
	return o
}

// recordFailureLocked records err in the outage of the server at address, and returns that outage.
// The first failure creates the outage, and logs its beginning.
func (a *OutageLog) recordFailureLocked(address string, err error) *outage {
	o := a.outageByAddress[address]
	now := a.session.Now()
	err = reqerr.ToCallerError(err)
	if o == nil {
		o = &outage{beganAt: now, stateChangedAt: now, lastLoggedAt: now}
		a.outageByAddress[address] = o
		a.anyOutage.Store(true)
		a.session.Log.Warn("an outage has begun", "server", address, "error", err)
		chans.Notify(a.wakeReviewLoop)
	}
	o.lastErr = err
	if o.state == outageRecovering {
		o.enterState(outageFailing, now)
	}
	return o
}

// recordSuccess records a successful request to the master of key, which may end an outage.
func (a *OutageLog) recordSuccess(key string) {
	a.updateOutage(key, func(n *topology.Node, o *outage) {
		if o.state == outageUnreachable {
			// Wake keepMasterConnected, and let it change the outage's state. When it finds that an
			// unreachable master is back, it also verifies the holds on that master.
			n.Server.RequestProbe()
		} else {
			o.enterState(outageRecovering, a.session.Now())
		}
	})
}

// RecordLostHold counts a lost hold in the outage of key's master. It does nothing unless cause is
// fault.ErrLost and the master has an outage.
func (a *OutageLog) RecordLostHold(key string, cause error) {
	if errors.Is(cause, fault.ErrLost) {
		a.updateOutage(key, func(_ *topology.Node, o *outage) { o.lostHolds++ })
	}
}

// updateOutage calls updateLocked, with a.mu held, if the master of key has an outage.
func (a *OutageLog) updateOutage(key string, updateLocked func(*topology.Node, *outage)) {
	if !a.anyOutage.Load() {
		return
	}
	n := a.session.Servers.Master(key)
	a.mu.Lock()
	defer a.mu.Unlock()
	if o := a.outageByAddress[addressOf(n)]; o != nil {
		updateLocked(n, o)
	}
}

// recordProbeResult records the result of a PING to master n. It reports whether n was unreachable
// before and has now replied.
func (a *OutageLog) recordProbeResult(n *topology.Node, err error) (cameBack bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch o := a.outageByAddress[n.Address()]; {
	case err != nil:
		a.recordFailureLocked(n.Address(), err).enterState(outageUnreachable, a.session.Now())
	case o != nil && o.state == outageUnreachable:
		o.enterState(outageRecovering, a.session.Now())
		return true
	}
	return false
}

// unreachableMasters returns the sorted addresses of the masters that have been unreachable for
// minDuration or longer.
func (a *OutageLog) unreachableMasters(minDuration time.Duration) (addresses []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for address, o := range a.outageByAddress {
		if o.state == outageUnreachable && a.session.Now().Sub(o.stateChangedAt) >= minDuration {
			addresses = append(addresses, address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// logProgressAndPrune logs and removes the outages that are over, and logs the summaries that are
// due. It reports whether any outage remains.
func (a *OutageLog) logProgressAndPrune() (anyOutageRemains bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.session
	now := s.Now()
	for address, o := range a.outageByAddress {
		replaced := a.masterReplaced(address, o)
		if replaced {
			o.enterState(outageRecovering, now)
		}
		switch {
		case o.state == outageRecovering && now.Sub(o.stateChangedAt) >= recoveryPeriod:
			s.Log.Info("an outage is over", append(o.logAttrs(address, o.stateChangedAt), "replaced", replaced)...)
			delete(a.outageByAddress, address)
		case o.lastErr != nil && now.Sub(o.lastLoggedAt) >= outageSummaryInterval:
			s.Log.Warn(ongoingOutageMessage, append(o.logAttrs(address, now), "error", o.lastErr)...)
			o.lastLoggedAt = now
			o.lastErr = nil
		}
	}
	a.anyOutage.Store(len(a.outageByAddress) > 0)
	return len(a.outageByAddress) > 0
}

// masterReplaced reports whether a different master now serves the keys that the outage affected.
func (a *OutageLog) masterReplaced(address string, o *outage) bool {
	servers := a.session.Servers
	if address == noMasterAddress {
		return servers.Master(o.lastFailedKey) != nil
	}
	return !slices.ContainsFunc(servers.Masters(), func(n *topology.Node) bool { return n.Address() == address })
}

func (o *outage) logAttrs(address string, until clock.Instant) []any {
	lasted := until.Sub(o.beganAt).Round(time.Millisecond)
	return []any{"server", address, "lasted", lasted, "lost_holds", o.lostHolds, "failed_attempts", o.failedAttempts}
}
