package conn

import (
	"context"
	"slices"
	"sync"
	"time"
)

// checkInterval is how often a Watcher looks for requests that are still in flight.
const checkInterval = 5 * time.Millisecond

// Unwatched is the longest time for which the end of a request's context can go unnoticed.
const Unwatched = 2 * checkInterval

// Watcher notices when the context of a request ends. Watching a context costs more than all the
// client's other work for a request, and most replies arrive within a millisecond. So the Watcher
// watches only the requests that are still in flight after 5 to 10 ms.
type Watcher struct {
	// onEnd is called when a context ends during its request. It runs with mu held, so that the
	// next request can't begin first. It is set only for a synchronous connection.
	onEnd func()

	mu        sync.Mutex        // guards the rest
	unwatched []*WatchedContext // the contexts that were never watched, whether in use or idle
	idle      []*WatchedContext // the elements of unwatched that are free for reuse
	timer     *time.Timer
	active    bool // the timer will call check
}

// WatchedContext is the context that rueidis gets for a request. Its Done channel is closed at most
// Unwatched after the end of the request's own context.
type WatchedContext struct {
	watcher *Watcher
	done    chan struct{}

	// Guarded by watcher.mu.

	ctx     context.Context // the request's own context
	open    bool            // the request has not ended
	seen    time.Time       // when check first saw the request; zero until then
	watched bool            // ctx is being watched, or will be in a moment
	unwatch func() bool     // stops watching ctx
}

// Begin registers a request, and returns the context to use for it. The caller must call End on
// that context when the request has finished.
func (w *Watcher) Begin(ctx context.Context) *WatchedContext {
	w.mu.Lock()
	defer w.mu.Unlock()
	var r *WatchedContext
	if last := len(w.idle) - 1; last >= 0 {
		r, w.idle = w.idle[last], w.idle[:last]
	} else {
		r = &WatchedContext{watcher: w, done: make(chan struct{})}
		w.unwatched = append(w.unwatched, r)
	}
	r.ctx, r.open = ctx, true
	if !w.active {
		w.scheduleCheckLocked()
	}
	return r
}

// End marks the request as finished, and frees r for reuse by a later request. A context that was
// watched is never reused: its Done channel may be closed, and must stay closed, because a borrowed
// rueidis client can still read it.
func (r *WatchedContext) End() {
	w := r.watcher
	w.mu.Lock()
	r.open = false
	if !r.watched {
		r.ctx, r.seen = nil, time.Time{}
		w.idle = append(w.idle, r)
	}
	unwatch := r.unwatch
	w.mu.Unlock()
	if unwatch != nil {
		unwatch()
	}
}

// age returns how long the request has been in flight. The result can be up to checkInterval too
// short, because it counts from the first check. That saves each request from reading the clock.
func (r *WatchedContext) age() time.Duration {
	r.watcher.mu.Lock()
	defer r.watcher.mu.Unlock()
	if r.seen.IsZero() {
		return 0
	}
	return time.Since(r.seen)
}

// expire closes the Done channel when the request's own context has ended. It does nothing after
// End, so that it can't disturb the next request on the connection.
func (r *WatchedContext) expire() {
	w := r.watcher
	w.mu.Lock()
	defer w.mu.Unlock()
	if !r.open {
		return
	}
	close(r.done)
	if w.onEnd != nil {
		w.onEnd()
	}
}

// watch arranges for expire to run when the request's context ends. Call it in a separate
// goroutine: the user may have implemented the context, and if that code blocks, it must delay only
// this request.
func (r *WatchedContext) watch() {
	unwatch := context.AfterFunc(r.ctx, r.expire)
	r.watcher.mu.Lock()
	r.unwatch = unwatch
	open := r.open
	r.watcher.mu.Unlock()
	if !open {
		unwatch()
	}
}

// Deadline returns the request's deadline on a synchronous connection, and otherwise no deadline.
//
// With a deadline, rueidis reads the reply in the calling goroutine, and closes the connection
// after a timeout. That must not happen on a shared connection. Without a deadline, rueidis reads
// in the background from the first request on. Its option AlwaysPipelining is not enough, because a
// ping can start reading before the background reader does, and take the replies of other requests.
func (r *WatchedContext) Deadline() (time.Time, bool) {
	if r.watcher.onEnd != nil {
		return r.ctx.Deadline()
	}
	return time.Time{}, false
}

// Done returns a channel that is closed shortly after the request's own context has ended.
func (r *WatchedContext) Done() <-chan struct{} { return r.done }

// Value returns nil, because rueidis needs no value of the request's own context.
func (*WatchedContext) Value(any) any { return nil }

// Err returns nil until Done is closed, and then the error of the request's own context.
func (r *WatchedContext) Err() error {
	select {
	case <-r.done:
		return r.ctx.Err()
	default:
		return nil
	}
}

func (w *Watcher) scheduleCheckLocked() {
	w.active = true
	if w.timer == nil {
		w.timer = time.AfterFunc(checkInterval, w.check)
	} else {
		w.timer.Reset(checkInterval)
	}
}

// check starts watching the context of each request that has been in flight for a whole interval.
func (w *Watcher) check() {
	var old []*WatchedContext
	now := time.Now()
	w.mu.Lock()
	w.active = false
	more := false
	w.unwatched = slices.DeleteFunc(w.unwatched, func(r *WatchedContext) bool {
		switch {
		case !r.open:
			return false
		case r.seen.IsZero():
			r.seen, more = now, true
			return false
		}
		r.watched = true
		old = append(old, r)
		return true
	})
	if more {
		w.scheduleCheckLocked()
	}
	w.mu.Unlock()
	for _, r := range old {
		go r.watch()
	}
}
