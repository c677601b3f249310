package engine

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/acquire"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/kinds"
	"github.com/redlatch/redlatch/internal/lease"
	"github.com/redlatch/redlatch/internal/ownership"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/topology"
)

// An entry in doubt can arrive after a release that leaves a hold, and shorten the lease of that
// hold. So the release must not restore the validity.
func TestReleaseIsNotBuiltUponAnEntryInDoubt(t *testing.T) {
	t.Parallel()
	e, _ := openStopped(t, config.Config{Servers: config.Single(redistest.Start(t).URL())})
	l := NewLock(e, "order:1001", plainKind, LockOptions{})
	var holds []*Hold
	for range 2 {
		hold, err := e.Acquire(context.Background(), l, acquire.Params{Owner: ownership.Owner{Thread: 1}})
		require.NoError(t, err)
		holds = append(holds, hold)
	}
	o := holds[0].ownerState
	entry := e.beginHoldChangeLocked(e.now(), o, l, 3, time.Second)
	e.addUnresolvedRequestLocked(o, unresolvedRequest{lock: l, requestNumber: entry.requestNumber}, nil)
	left, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, holds[1].Unlock(left), fault.ErrUnavailable, "not yet confirmed")
	require.LessOrEqual(t, o.leaseLedger.ValidUntil(lease.Exclusive), e.leaseValidityEnd(entry.sentAt, entry.lease))
	require.Len(t, o.unresolvedRequests.Load().requests, 2, "the resolver releases it")
}

// Close waits one command timeout, and the answer can take longer: for as long as replicas may.
func TestCallThatWaitsForARequestInDoubtEndsWithTheClient(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		e, _ := openEngine(t, config.Config{Servers: config.Single(server.URL()), Timeout: 100 * time.Millisecond})
		server.Stop(t)
		defer server.Cont(t)
		l, owner := NewLock(e, "order:1001", plainKind, LockOptions{}), int64(1)
		e.mu.Lock()
		o := e.retainOwnerStateLocked(l, ownership.Owner{Thread: owner})
		e.addUnresolvedRequestLocked(o, unresolvedRequest{lock: l, requestNumber: e.requestCounter.Add(1)}, nil)
		e.mu.Unlock()
		ended := make(chan error, 1)
		go func() {
			_, err := e.Acquire(context.Background(), l, acquire.Params{Owner: ownership.Owner{Thread: owner}, Wait: -1})
			ended <- err
		}()
		require.Eventually(t, func() bool {
			e.mu.Lock()
			defer e.mu.Unlock()
			return o.refCount == 2
		}, 10*time.Second, time.Millisecond, "the call waits")
		e.session.Close()
		select {
		case err := <-ended:
			require.ErrorIs(t, err, fault.ErrClosed)
		case <-time.After(10 * time.Second):
			require.Fail(t, "the call has not ended")
		}
	})
}

// A server can come back with a long lease after an outage that was shorter. If the resolver had
// given up by then, the lock would stay taken without a holder.
func TestRequestInDoubtIsSettledForAsLongAsTheLeaseThatItMayHaveSet(t *testing.T) {
	t.Parallel()
	lost := reqerr.MarkFailedRequest(reqerr.ErrNoAnswer)
	for _, mode := range []lease.HoldMode{lease.Exclusive, lease.Shared} {
		e := bare(config.Config{})
		e.session.Servers = new(topology.Topology)
		l := NewLock(e, "order:1001", likePlain(kinds.Kind{Name: "plain", Mode: mode}), LockOptions{})

		acquiring := e.retainOwnerStateLocked(l, ownership.Owner{Thread: 2})
		c := e.beginHoldChangeLocked(e.now(), acquiring, l, 1, time.Hour)
		c.recordOutcomeLocked(lost, false)
		require.GreaterOrEqual(t, acquiring.unresolvedRequests.Load().requests[0].leaseExpiredBy, c.sentAt.Add(time.Hour), mode)

		releasing := e.retainOwnerStateLocked(l, ownership.Owner{Thread: 1})
		c = e.beginHoldChangeLocked(e.now(), releasing, l, 1, time.Hour)
		c.recordOutcomeLocked(nil, true)
		release := e.beginHoldChangeLocked(e.now(), releasing, l, 0, time.Millisecond)
		release.recordOutcomeLocked(lost, false)
		require.GreaterOrEqual(t, releasing.unresolvedRequests.Load().requests[0].leaseExpiredBy, c.sentAt.Add(time.Hour), mode)
	}
}

// The release sets the short lease of the inner hold again. So no renewal can lengthen the
// validity until it is over.
func TestRenewalsDuringAReleaseHavePauses(t *testing.T) {
	t.Parallel()
	e, _ := openStopped(t, config.Config{Servers: config.Single(redistest.Start(t).URL()), LockWatchdogTimeout: time.Hour})
	l, owner := NewLock(e, "order:1001", plainKind, LockOptions{}), ownership.Owner{Thread: 1}
	_, err := e.Acquire(t.Context(), l, acquire.Params{Owner: owner})
	require.NoError(t, err)
	inner, err := e.Acquire(t.Context(), l, acquire.Params{Owner: owner, Lease: time.Minute})
	require.NoError(t, err)
	o, now := inner.ownerState, e.now()
	inner.markReleasedLocked()
	e.beginReleaseLocked(o, l)
	require.Len(t, e.collectDueWatchdogWork(now).ownersToRenew, 1)
	e.applyOwnerRenewalResultLocked(renewalSnapshot{ownerState: o, ledgerEpoch: o.leaseLedger.Epoch(), hasExclusiveHolds: true}, now, now, true, nil)
	require.Empty(t, e.collectDueWatchdogWork(now).ownersToRenew, "the next renewal is sent at once")
}
