package topology

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/internal/chans"
	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// minBackoff is the initial delay before a requested scan or address check. It limits the rate
	// of queries, however many requests fail.
	minBackoff = 50 * time.Millisecond
	// maxBackoff caps the delay between scans after a failure, before a jitter of 50%. So it also
	// bounds how late the client notices a new master.
	maxBackoff = 400 * time.Millisecond
	// fastScanPeriod is how long the refresher keeps scanning at short intervals after the last
	// failed request. A failover takes a while, and waiters need the new master as soon as it
	// exists.
	fastScanPeriod = 20 * time.Second
)

// refresher keeps the layout up to date. It scans every ScanInterval, and sooner on request.
type refresher struct {
	topology  *Topology
	requested chan struct{} // holds at most one pending scan request
	failed    atomic.Bool   // the pending scan request is due to a failure, not only to MOVED

	mu   sync.Mutex    // guards next
	next chan struct{} // closed after the next scan; nil if no caller is waiting
}

// RequestRefresh reports a failure that may lead to a failover. The refresher then scans at short
// intervals for fastScanPeriod. RequestRefresh never blocks.
func (t *Topology) RequestRefresh() {
	t.refresher.failed.Store(true)
	t.refresher.requestOnce()
}

// requestOnce requests a single scan. One scan is enough after MOVED, because the slot already has
// its new master. If the scan misses the change, the next MOVED requests another scan.
func (r *refresher) requestOnce() { chans.Notify(r.requested) }

// dropMovedRequest discards a pending scan request that only MOVED replies have caused, because the
// scan that is about to start covers them. A request caused by a failure stays pending, so that run
// records the time of that failure.
func (r *refresher) dropMovedRequest() {
	select {
	case <-r.requested:
	default:
	}
	if r.failed.Load() {
		r.requestOnce()
	}
}

// await requests a scan, and reports whether the scan has finished in time. It returns false if ctx
// ends or stop is closed first. It also gives up half a command timeout after failedAt, so that an
// Unlock whose hand-off has failed still has time to release the lock.
func (r *refresher) await(ctx context.Context, failedAt time.Time, stop <-chan struct{}) bool {
	t := r.topology
	// Use a timer, because a derived context could read ctx from another goroutine after the caller
	// has returned.
	end := failedAt.Add(t.cfg.Timeout / 2)
	limit := time.After(time.Until(end))
	r.mu.Lock()
	if r.next == nil {
		r.next = make(chan struct{})
	}
	done := r.next
	r.mu.Unlock()
	t.RequestRefresh()
	select {
	case <-done:
		return ctx.Err() == nil && time.Now().Before(end)
	case <-limit:
	case <-ctx.Done():
	case <-stop:
	case <-t.life.Done():
	}
	return false
}

// run scans until the topology is closed. After a failure it scans soon, and keeps scanning at
// short intervals for fastScanPeriod. The intervals grow, so that an outage does not flood the
// healthy servers with queries.
func (r *refresher) run() {
	t := r.topology
	delays := backoff.NewExponentialBackOff(
		backoff.WithInitialInterval(minBackoff), backoff.WithMaxInterval(maxBackoff), backoff.WithMaxElapsedTime(0))
	timer := time.NewTimer(t.cfg.ScanInterval)
	defer timer.Stop()
	var lastRequest, lastFailure time.Time
	var lastErr error
	for delay := minBackoff; ; {
		select {
		case <-t.life.Done():
			return
		case <-timer.C:
		case <-r.requested:
			failed := r.failed.Swap(false)
			if time.Since(lastRequest) > fastScanPeriod || failed && time.Since(lastFailure) > fastScanPeriod {
				delays.Reset()
				delay = minBackoff
			}
			lastRequest = time.Now()
			if failed {
				lastFailure = lastRequest
			}
			if !conn.Sleep(t.life, delay) {
				return
			}
			r.dropMovedRequest()
		}
		changed, err := r.refresh(t.life)
		if t.life.Err() != nil {
			return
		}
		r.logChange(lastErr, err)
		lastErr = err
		if changed {
			delays.Reset()
		}
		delay = delays.NextBackOff()
		next := t.cfg.ScanInterval
		if err != nil || time.Since(lastFailure) < fastScanPeriod {
			next = min(next, delay)
		}
		timer.Reset(next)
	}
}

// logChange logs when scans start to fail, and when they succeed again.
func (r *refresher) logChange(lastErr, err error) {
	switch {
	case err != nil && lastErr == nil:
		r.topology.log.Warn("cannot locate the masters; retrying", "error", err)
	case err == nil && lastErr != nil:
		r.topology.log.Info("located the masters again")
	}
}

// refresh runs one scan, installs the resulting layout, and reports whether the layout has changed.
func (r *refresher) refresh(ctx context.Context) (changed bool, err error) {
	t := r.topology
	ctx, cancel := context.WithTimeout(ctx, t.cfg.ConnectTimeout)
	defer cancel()
	r.mu.Lock()
	if r.next != nil {
		defer close(r.next)
		r.next = nil
	}
	r.mu.Unlock()
	d, err := t.discovery.scan(ctx)
	if d.Masters == nil && d.Slots == nil {
		return false, err
	}
	next := routes{slots: d.Slots}
	for _, address := range d.Masters {
		next.masters = append(next.masters, t.node(address, asDataServer))
	}
	if len(t.Masters()) == 0 {
		for _, n := range next.masters {
			t.startDialForGrants(n)
		}
	}
	next.sharded = t.pubSub.sharded(ctx, next.masters)
	t.routingMu.Lock()
	changed = t.installLocked(next)
	t.routingMu.Unlock()
	t.retire(d.Masters)
	t.otherMode.start(ctx)
	return changed, err
}
