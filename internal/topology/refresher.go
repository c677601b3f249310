package topology

import (
	"context"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/internal/conn"
)

const (
	// minGap keeps the follower from asking in a loop, however many requests meet trouble.
	minGap = 50 * time.Millisecond
	// maxGap is how long the pauses become while there is trouble, give or take a half. A new
	// master is found that much later.
	maxGap = 400 * time.Millisecond
	// troubleLasts is how long the follower keeps asking at short intervals after the last request
	// that met trouble: a failover takes its time, and waiters need the new master at once.
	troubleLasts = 20 * time.Second
	// retireAfter is how long a server that nobody names any more keeps its connections.
	retireAfter = 30 * time.Second
)

// RequestRefresh reports a failure that may lead to a failover. The follower then scans at short
// intervals for troubleLasts. RequestRefresh never blocks.
func (t *Topology) RequestRefresh() {
	t.failed.Store(true)
	t.requestOneRefresh()
}

// requestOneRefresh has the follower scan once, which is enough after MOVED: the slot already has
// its new master. If the scan misses that, the next MOVED requests another scan.
func (t *Topology) requestOneRefresh() {
	select {
	case t.refreshRequested <- struct{}{}:
	default:
	}
}

// dropMovedRequest is called just before a scan, which also serves the MOVED replies since the
// first one. A request because of a failure stays, so that the follower notes its time.
func (t *Topology) dropMovedRequest() {
	select {
	case <-t.refreshRequested:
	default:
	}
	if t.failed.Load() {
		t.requestOneRefresh()
	}
}

// awaitRefresh has the follower ask the servers, and waits until it has. It is false if ctx ends
// before, or stop is closed. It waits until half a Timeout after troubled at most, so that a
// release has time left after a hand-off.
func (t *Topology) awaitRefresh(ctx context.Context, troubled time.Time, stop <-chan struct{}) bool {
	// A derived context would read ctx from its timer's goroutine, maybe after the call is over.
	end := troubled.Add(t.cfg.Timeout / 2)
	limit := time.NewTimer(time.Until(end))
	defer limit.Stop()
	t.mu.Lock()
	if t.nextRefresh == nil {
		t.nextRefresh = make(chan struct{})
	}
	done := t.nextRefresh
	t.mu.Unlock()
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

// IsFormerMaster says whether a node at which a request has failed is no longer the master of its
// key; nil stands for none. If the layout still names it, it waits for a new layout first: for half
// a Timeout at most, and not after stop is closed.
func (t *Topology) IsFormerMaster(ctx context.Context, key string, n *Node, stop <-chan struct{}) bool {
	former := func() bool { now := t.Master(key); return now != nil && now != n }
	if t.discover != nil && !former() {
		t.awaitRefresh(ctx, time.Now(), stop)
	}
	return former()
}

// AwaitOtherMasters says whether the masters are others than before, now or after the follower has
// asked once more. It waits for half a Timeout at most.
func (t *Topology) AwaitOtherMasters(ctx context.Context, before []*Node) bool {
	if t.discover != nil && slices.Equal(before, t.Masters()) {
		t.awaitRefresh(ctx, time.Now(), nil)
	}
	return !slices.Equal(before, t.Masters())
}

// follow is the follower's goroutine. After a request met trouble it asks soon, and then again and
// again for a while. The intervals grow, so that an outage does not flood the healthy servers with
// questions.
func (t *Topology) follow() {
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
		case <-t.refreshRequested:
			failed := t.failed.Swap(false)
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
			t.dropMovedRequest()
		}
		changed, err := t.refresh(t.life)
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
