package topology

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// minGap keeps the refresher from asking in a loop, however many requests meet trouble.
	minGap = 50 * time.Millisecond
	// maxGap is how long the pauses become while there is trouble, give or take a half. A new
	// master is found that much later.
	maxGap = 400 * time.Millisecond
	// troubleLasts is how long the refresher keeps asking at short intervals after the last request
	// that met trouble: a failover takes its time, and waiters need the new master at once.
	troubleLasts = 20 * time.Second
	// retireAfter is how long a server that nobody names any more keeps its connections.
	retireAfter = 30 * time.Second
)

// refresher decides when the layout is scanned: every ScanInterval, and sooner on request.
type refresher struct {
	topology  *Topology
	requested chan struct{} // capacity one: the layout may be out of date
	failed    atomic.Bool   // a failure is among the reasons for the pending request

	mu   sync.Mutex    // guards next
	next chan struct{} // closed when the next scan to begin has ended; nil if nobody waits for it
}

// RequestRefresh reports a failure that may lead to a failover. The refresher then scans at short
// intervals for troubleLasts. RequestRefresh never blocks.
func (t *Topology) RequestRefresh() {
	t.refresher.failed.Store(true)
	t.refresher.requestOnce()
}

// requestOnce has the refresher scan once, which is enough after MOVED: the slot already has
// its new master. If the scan misses that, the next MOVED requests another scan.
func (r *refresher) requestOnce() {
	select {
	case r.requested <- struct{}{}:
	default:
	}
}

// dropMovedRequest is called just before a scan, which also serves the MOVED replies since the
// first one. A request because of a failure stays, so that the refresher notes its time.
func (r *refresher) dropMovedRequest() {
	select {
	case <-r.requested:
	default:
	}
	if r.failed.Load() {
		r.requestOnce()
	}
}

// await has the refresher ask the servers, and waits until it has. It is false if ctx ends
// before, or stop is closed. It waits until half a Timeout after troubled at most, so that a
// release has time left after a hand-off.
func (r *refresher) await(ctx context.Context, troubled time.Time, stop <-chan struct{}) bool {
	t := r.topology
	// A derived context would read ctx from its timer's goroutine, maybe after the call is over.
	end := troubled.Add(t.cfg.Timeout / 2)
	limit := time.NewTimer(time.Until(end))
	defer limit.Stop()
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
	case <-limit.C:
	case <-ctx.Done():
	case <-stop:
	case <-t.life.Done():
	}
	return false
}

// run is the refresher's goroutine. After a request met trouble it asks soon, and then again and
// again for a while. The intervals grow, so that an outage does not flood the healthy servers with
// questions.
func (r *refresher) run() {
	t := r.topology
	pace := backoff.NewExponentialBackOff(
		backoff.WithInitialInterval(minGap), backoff.WithMaxInterval(maxGap), backoff.WithMaxElapsedTime(0))
	timer := time.NewTimer(t.cfg.ScanInterval)
	defer timer.Stop()
	var requested, trouble time.Time // of the last request for a scan, and of the last failure
	var last error
	for gap := minGap; ; {
		select {
		case <-t.life.Done():
			return
		case <-timer.C:
		case <-r.requested:
			failed := r.failed.Swap(false)
			if time.Since(requested) > troubleLasts || failed && time.Since(trouble) > troubleLasts {
				pace.Reset()
				gap = minGap
			}
			requested = time.Now()
			if failed {
				trouble = requested
			}
			if !conn.Sleep(t.life, gap) {
				return
			}
			r.dropMovedRequest()
		}
		changed, err := r.refresh(t.life)
		if t.life.Err() != nil {
			return
		}
		switch {
		case err != nil && last == nil:
			t.log.Warn("cannot find out where the masters are; asked again and again", "error", err)
		case err == nil && last != nil:
			t.log.Info("found out again where the masters are")
		}
		last = err
		if changed {
			pace.Reset()
		}
		gap = pace.NextBackOff()
		next := t.cfg.ScanInterval
		if err != nil || time.Since(trouble) < troubleLasts {
			next = min(next, gap)
		}
		timer.Reset(next)
	}
}

// refresh asks the servers once and puts the layout in force that follows from their answers.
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
	next.sharded = t.pubSub.sharded(ctx, next.masters)
	t.routing.Lock()
	changed = t.installLocked(next)
	t.routing.Unlock()
	t.retire(d.Masters)
	if t.Clustered() {
		t.pubSub.probeOtherMode(ctx)
	}
	return changed, err
}
